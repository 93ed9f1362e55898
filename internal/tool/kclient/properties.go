package kclient

import (
	"fmt"
	"os"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Props are key=value settings in the order they were given; a later one wins.
type Props map[string]string

// LoadProps reads a Java properties file.
func LoadProps(path string) (Props, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	p, err := textfile.Properties(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// AddPairs adds key=value words as given to --command-property and its kin. A word without a value gets an
// empty one, as in Apache's tools.
func (p Props) AddPairs(pairs []string) {
	for _, pair := range pairs {
		k, v, _ := strings.Cut(pair, "=")
		p[k] = v
	}
}

// Get returns a value or a default.
func (p Props) Get(key, def string) string {
	if v, ok := p[key]; ok {
		return v
	}
	return def
}
