package container

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
)

// propertiesText returns settings as the text of a properties file, in ASCII and sorted by key.
func propertiesText(settings map[string]string) string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&text, "%s=%s\n", textfile.Escape(key), textfile.Escape(settings[key]))
	}
	return text.String()
}

// addVariableNames extends an error about a generated file: for each key that the error mentions, it adds the
// variable that set the key. sources maps keys to variables.
func addVariableNames(err error, sources map[string]string) error {
	words := regexp.MustCompile(`[\w-]+(\.[\w-]+)*`).FindAllString(err.Error(), -1)
	origins := describeSources(sources, func(key string) bool { return slices.Contains(words, key) })
	if origins == "" {
		return err
	}
	return fmt.Errorf("%w\n%s", err, origins)
}

// describeSources says which variable set each of the wanted keys.
func describeSources(sources map[string]string, wanted func(key string) bool) string {
	var origins []string
	for _, key := range slices.Sorted(maps.Keys(sources)) {
		if wanted(key) {
			origins = append(origins, key+" comes from "+sources[key])
		}
	}
	return strings.Join(origins, "; ")
}
