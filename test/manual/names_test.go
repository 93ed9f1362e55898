package manual

import (
	"regexp"
	"strings"
	"testing"
)

func userPages(t *testing.T) []string {
	t.Helper()
	return today.glob(t, "README.md", "docs/*.md", "docs/how-to/*.md", "docs/reference/*.md")
}

// The key references are generated from the code, so a key that they lack is misspelt or gone.
func TestKeysExist(t *testing.T) {
	var reference strings.Builder
	for _, path := range today.glob(t, "docs/reference/*configuration.md") {
		reference.WriteString(readFile(t, path))
	}
	// Only servers have keys with these prefixes.
	key := regexp.MustCompile("`((?:kalda|log|controller|broker|replica|remote|unclean|offsets|min)\\.[a-z\\d.]*[a-z])[`=]")
	for _, path := range userPages(t) {
		for _, match := range key.FindAllStringSubmatch(readFile(t, path), -1) {
			isFile := strings.HasSuffix(match[1], ".log")
			if !isFile && !strings.Contains(reference.String(), "`"+match[1]+"`") {
				t.Errorf("%s names the unknown key %s", path, match[1])
			}
		}
	}
}

func TestMetricsExist(t *testing.T) {
	reference := readFile(t, root+"/docs/reference/metrics.md")
	metric := regexp.MustCompile(`\b(kafka|kalda)_[a-z]+_\w+`)
	for _, path := range userPages(t) {
		for _, name := range metric.FindAllString(readFile(t, path), -1) {
			if !strings.Contains(reference, "`"+name) {
				t.Errorf("%s names the unknown metric %s", path, name)
			}
		}
	}
}
