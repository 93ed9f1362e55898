// Package logconfig finds the log files in a configuration of Log4j 1, Log4j 2 or Logback, written as
// properties, XML, YAML or JSON. It reads no layouts, loggers' levels or schedules, and opens no file.
package logconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
)

// Root is the name of the root logger.
const Root = ""

// MaxSize is the size of the largest configuration that a caller should parse.
const MaxSize = 1 << 20

const (
	maxDepth      = 32      // of nested elements
	maxReferences = 64      // ${...} that one value may need
	maxValue      = 4 << 10 // bytes of an expanded value
	maxFiles      = 16      // of one logger
)

// Lookup holds what a configuration can refer to, besides its own variables.
type Lookup struct {
	Properties map[string]string // Java's system properties
	Getenv     func(string) string
}

// Appender is a destination of log lines.
type Appender struct {
	File      string // empty for another kind of destination
	Threshold string // the lowest level; empty for all
	Rotation
}

// Rotation has the limits of an appender that rolls by size. Zero means that a limit is not set.
type Rotation struct {
	MaxSize int64 // bytes
	Kept    int   // older files
}

// appenderOptions are those of an Appender, as they are written.
type appenderOptions struct{ file, threshold, maxSize, kept string }

// Config is a logging configuration. Its values still have their ${...} references.
type Config struct {
	lookup    Lookup
	isLog4j1  bool // system properties override the file's variables
	variables map[string]string
	appenders map[string]appenderOptions
	loggers   map[string][]string // each value lists names of appenders, with commas
}

// Parse reads a configuration. The file's name selects the syntax.
func Parse(name string, data []byte, lookup Lookup) (*Config, error) {
	c := &Config{
		lookup: lookup, variables: map[string]string{}, appenders: map[string]appenderOptions{},
		loggers: map[string][]string{},
	}
	var err error
	switch strings.ToLower(filepath.Ext(name)) {
	case ".xml":
		err = c.addDocument(data, parseXML)
	case ".yaml", ".yml", ".json":
		err = c.addDocument(data, parseYAML)
	default:
		err = c.addProperties(data)
	}
	if err != nil {
		return nil, err
	}
	if len(c.loggers) == 0 {
		return nil, errors.New("no logger has an appender")
	}
	return c, nil
}

func (c *Config) addProperties(data []byte) error {
	values, err := textfile.Properties(data)
	if err != nil {
		return err
	}
	for key, value := range values {
		values[key] = strings.TrimSpace(value)
		c.isLog4j1 = c.isLog4j1 || strings.HasPrefix(key, "log4j.appender.")
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if c.isLog4j1 {
			c.addLog4j1Property(key, values[key])
		} else {
			c.addLog4j2Property(key, values)
		}
	}
	return nil
}

// addLog4j1Property keeps a logger's level in the list of its appenders, where it matches none.
func (c *Config) addLog4j1Property(key, value string) {
	c.variables[key] = value
	kind, rest, _ := strings.Cut(strings.TrimPrefix(key, "log4j."), ".")
	switch kind {
	case "rootLogger", "rootCategory", "logger", "category":
		c.loggers[rest] = []string{value}
	case "appender":
		name, option, _ := strings.Cut(rest, ".")
		c.setOption(name, option, value)
	}
}

// addLog4j2Property reads keys such as appender.ID.fileName, where appender.ID.name has the appender's name.
func (c *Config) addLog4j2Property(key string, values map[string]string) {
	kind, rest, _ := strings.Cut(key, ".")
	id, option, _ := strings.Cut(rest, ".")
	name, value := values[kind+"."+id+".name"], values[key]
	isReference := strings.HasSuffix(key, ".ref")
	isThreshold := values[strings.TrimSuffix(key, "level")+"type"] == "ThresholdFilter"
	switch {
	case kind == "property":
		c.variables[rest] = value
	case kind == "appender" && isThreshold:
		c.setOption(name, "threshold", value)
	case kind == "appender":
		c.setOption(name, option, value)
	case kind == "rootLogger" && (rest == "" || isReference):
		c.loggers[Root] = append(c.loggers[Root], value)
	case kind == "logger" && (option == "" || isReference):
		c.loggers[name] = append(c.loggers[name], value)
	}
}

func (c *Config) setOption(appender, option, value string) {
	a := c.appenders[appender]
	switch strings.ToLower(option) {
	case "file", "filename", "rollingpolicy.activefilename":
		a.file = value
	case "threshold":
		a.threshold = value
	}
	switch strings.ToLower(option[strings.LastIndex(option, ".")+1:]) { // A policy's name may precede these.
	case "maxfilesize", "size":
		a.maxSize = value
	case "maxbackupindex", "maxindex", "maxhistory", "max":
		a.kept = value
	}
	c.appenders[appender] = a
}

// wrapperPrefix marks the entries of Config.loggers that are appenders which pass lines on to others, as
// asynchronous ones do.
const wrapperPrefix = "appender "

// FileAppenders returns the files that a logger names, without those that it inherits.
func (c *Config) FileAppenders(logger string) (files []Appender, err error) {
	seen := map[string]bool{}
	for lists := slices.Clone(c.loggers[logger]); len(lists) > 0; lists = lists[1:] {
		list, err := c.expand(lists[0])
		if err != nil {
			return nil, err
		}
		for name := range strings.SplitSeq(list, ",") {
			name = strings.TrimSpace(name)
			if seen[name] {
				continue
			}
			seen[name] = true
			lists = append(lists, c.loggers[wrapperPrefix+name]...)
			file, err := c.expand(c.appenders[name].file)
			if err != nil {
				return nil, err
			}
			threshold, _ := c.expand(c.appenders[name].threshold) // Without one, the file gets all lines.
			if file != "" {
				files = append(files, Appender{file, strings.ToUpper(threshold), c.rotation(c.appenders[name])})
			}
		}
		if len(files) > maxFiles {
			return nil, fmt.Errorf("a logger has more than %d files", maxFiles)
		}
	}
	return files, nil
}

// rotation leaves out a limit that it cannot read.
func (c *Config) rotation(a appenderOptions) (r Rotation) {
	kept, _ := c.expand(a.kept)
	r.Kept, _ = strconv.Atoi(kept)
	size, _ := c.expand(a.maxSize)
	parts := regexp.MustCompile(`^(\d{1,12}(?:\.\d+)?) *([KMG]?)B?$`).FindStringSubmatch(strings.ToUpper(size))
	if parts != nil {
		number, _ := strconv.ParseFloat(parts[1], 64)
		unit := map[string]float64{"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}[parts[2]]
		r.MaxSize = int64(min(number*unit, 1<<60))
	}
	return r
}

// expand replaces the ${...} references in a value, the innermost first.
func (c *Config) expand(value string) (string, error) {
	for range maxReferences {
		if len(value) > maxValue {
			break
		}
		start := strings.LastIndex(value, "${")
		if start < 0 {
			return value, nil
		}
		reference, after, _ := strings.Cut(value[start+2:], "}")
		name, fallback, hasFallback := strings.Cut(reference, ":-")
		text := cmp.Or(c.resolve(name), fallback)
		if text == "" && !hasFallback {
			return "", fmt.Errorf("${%s} has no value", name)
		}
		value = value[:start] + text + after
	}
	return "", errors.New("a value is too long, or refers to itself")
}

func (c *Config) resolve(reference string) string {
	source, name, _ := strings.Cut(reference, ":")
	switch {
	case source == "sys":
		return cmp.Or(c.lookup.Properties[name], c.variables[name])
	case source == "env":
		return cmp.Or(c.lookup.Getenv(name), c.variables[name])
	case c.isLog4j1:
		return cmp.Or(c.lookup.Properties[reference], c.variables[reference])
	}
	return cmp.Or(c.variables[reference], c.lookup.Properties[reference], c.lookup.Getenv(reference))
}
