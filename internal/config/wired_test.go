package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestKeysThatActAreRead holds the table to its word: a key of the broker that is said to act must be read
// by name somewhere, or give topics or groups a default. (That their keys act is for tests of what they do.)
func TestKeysThatActAreRead(t *testing.T) {
	// The rules in limits.go and load.go only hold keys against each other.
	text := sources(t, "../..", "limits.go", "load.go")
	used, read := usedSettings(text), map[string]bool{}
	for _, d := range declarations(t, "setting") {
		read[d.key] = used["setting."+d.variable]
	}
	gives := map[string]bool{}
	for _, k := range append(slices.Clone(topicKeys), groupKeys...) {
		for _, s := range k.Synonyms {
			gives[s.Name] = gives[s.Name] || k.Status == Acts
		}
	}
	for _, table := range brokerTables {
		for i := range *table {
			k := &(*table)[i]
			if k.Status == Acts && !gives[k.Name] && !read[k.Name] && !strings.Contains(text, `"`+k.Name+`"`) {
				t.Errorf("%s is said to act and nobody reads it", k.Name)
			}
		}
	}
}

// sources is all Go code but tests, the key tables, the declared settings, and files of the given names.
func sources(t *testing.T, root string, except ...string) string {
	t.Helper()
	var b strings.Builder
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		name := d.Name()
		switch {
		case err != nil:
			return err
		case d.IsDir() && (strings.HasPrefix(name, ".") && len(name) > 2 || name == "testdata" || name == "dist"):
			return filepath.SkipDir
		case d.IsDir(), !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"),
			strings.HasPrefix(name, "keys_"), filepath.Base(filepath.Dir(path)) == "setting",
			slices.Contains(except, name):
			return nil
		}
		text, err := os.ReadFile(path)
		b.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}
