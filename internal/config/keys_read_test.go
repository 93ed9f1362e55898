package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Every broker key that is marked as implemented must be read by name somewhere, or be the default of a topic
// or group key. Other tests check what the keys do.
func TestImplementedKeysAreRead(t *testing.T) {
	// The rules in limits.go and load.go only compare keys with each other, so they do not count as a use.
	text := readSources(t, "../..", "limits.go", "load.go")
	used, read := usedSettings(text), map[string]bool{}
	for _, d := range declarations(t, "setting") {
		read[d.key] = used["setting."+d.variable]
	}
	givesDefault := map[string]bool{}
	for _, k := range append(slices.Clone(topicKeys), groupKeys...) {
		for _, s := range k.Synonyms {
			givesDefault[s.Name] = givesDefault[s.Name] || k.Status == Implemented
		}
	}
	for _, table := range brokerTables {
		for i := range *table {
			k := &(*table)[i]
			if k.Status == Implemented && !givesDefault[k.Name] && !read[k.Name] && !strings.Contains(text, `"`+k.Name+`"`) {
				t.Errorf("%s is marked as implemented, but no code reads it", k.Name)
			}
		}
	}
}

// readSources returns all Go code except for tests, the key tables, package setting, and files with the given
// names.
func readSources(t *testing.T, root string, except ...string) string {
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
