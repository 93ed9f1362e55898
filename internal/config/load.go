package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/format/textfile"
)

// Warnings are remarks about a file that loads all the same, one line each.
type Warnings = []string

// Error is a property that can't be used. Line is 0 when it came from --override or is missing.
type Error = textfile.Error

// loader builds a Server.
type loader struct {
	*Server
	lines    map[string]int // of each key in the file
	warnings Warnings
	errs     []error
}

// Load reads a server.properties file, replaces properties by the overrides ("key=value"), and checks the
// whole. An error names the file, the line, the key, the value and the reason; all that are found are
// joined.
func Load(path string, overrides []string) (*Server, Warnings, error) {
	text, err := schema.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	return parse(path, string(text), overrides)
}

// Parse is Load for the text of a file.
func Parse(path, text string, overrides []string) (*Server, Warnings, error) {
	return parse(path, text, overrides)
}

// embeddedFile is what a node without a file runs with. 9404 is the port that Prometheus' JMX exporter made
// usual.
const embeddedFile = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:9093
offsets.topic.replication.factor=1
group.initial.rebalance.delay.ms=0
kalda.http.listener=:9404
kalda.console.contents=loopback
`

// Embedded is the configuration of a node started without a file: broker and controller in one, clients on
// 9092, controller on 9093, data in dataDir, metrics and health on 9404.
func Embedded(dataDir string, overrides []string) (*Server, Warnings, error) {
	overrides = append([]string{"log.dirs=" + dataDir}, overrides...)
	return parse("", embeddedFile, overrides)
}

func parse(path, text string, overrides []string) (*Server, Warnings, error) {
	list, err := textfile.ParseProperties([]byte(text))
	if err != nil {
		return nil, nil, textfile.InFile(path, err)
	}
	l := &loader{Server: &Server{Path: path}, lines: map[string]int{}}
	l.values = make(map[string]string, len(list)+len(overrides))
	entries := map[string]textfile.Property{}
	list, l.warnings = SecretFilter().Apply(path, list)
	for _, p := range list {
		first, twice := l.lines[p.Key]
		l.values[p.Key], l.lines[p.Key], entries[p.Key] = p.Value, p.Line, p
		if twice {
			l.warn(p.Key, fmt.Sprintf("%s is set again; line %d is ignored", p.Key, first))
		}
	}
	if path == "" {
		clear(l.lines) // the built-in text has no lines that a user could look at
	}
	for i, o := range overrides {
		written, value, ok := strings.Cut(o, "=")
		key := strings.TrimSpace(written)
		p := textfile.Property{Key: key, Value: value, HiddenFromJava: key != written}
		kept, warnings := SecretFilter().Apply("--override", []textfile.Property{p})
		l.warnings = append(l.warnings, warnings...)
		switch {
		case !ok && len(kept) == 0:
			return nil, nil, fmt.Errorf("--override number %d: property=value is expected", i+1)
		case !ok:
			return nil, nil, fmt.Errorf("--override %s: property=value is expected", o)
		case len(kept) == 0:
			continue
		}
		l.values[key], entries[key] = kept[0].Value, kept[0]
		delete(l.lines, key)
	}
	l.zooKeeper = isZooKeeperMode(l.values)
	if l.readValues(entries); len(l.errs) == 0 {
		l.checkValues()
	}
	if len(l.errs) == 0 {
		l.derive()
	}
	if len(l.errs) > 0 && l.IsSet(setting.ZooKeeperConnect) && !l.zooKeeper {
		l.errs = slices.Insert(l.errs, 0, errors.New(l.prefix("zookeeper.connect")+zooKeeperIgnored))
	}
	if len(l.errs) > 0 {
		return nil, nil, errors.Join(l.errs...)
	}
	return l.Server, l.warnings, nil
}

// keys returns the keys that are set, by their place in the file.
func (l *loader) keys() []string {
	keys := make([]string, 0, len(l.values))
	for k := range l.values {
		keys = append(keys, k)
	}
	sort.Slice(keys, func(i, j int) bool {
		a, b := l.lines[keys[i]], l.lines[keys[j]]
		return a < b || (a == b && keys[i] < keys[j])
	})
	return keys
}

func (l *loader) checkValues() {
	var later, nothing []string
	for _, name := range l.keys() {
		k := l.Key(name)
		if k == nil {
			l.unknown(name)
			continue
		}
		if k.Mode == DynamicOnly {
			l.warn(name, name+" can only be set while the node runs (kafka-configs); it is ignored here")
			continue
		}
		if err := k.Check(l.values[name]); err != nil {
			if l.isUnusedOverride(name) {
				l.warn(name, err.Error()+"; ignored, because there is no such listener")
			} else {
				l.fail(name, err.Error())
			}
			continue
		}
		if k.Canonical(l.values[name]) == k.Default {
			continue // asks for what happens anyway
		}
		switch k.Status {
		case Later:
			later = append(later, name)
		case Nothing:
			nothing = append(nothing, name)
		}
	}
	if len(later) > 0 {
		l.warnings = append(l.warnings, l.prefix("")+"not supported in this release, no effect: "+l.places(later))
	}
	if len(nothing) > 0 {
		l.warnings = append(l.warnings,
			l.prefix("")+"nothing to tune here, no effect (docs/configuration.md says why): "+l.places(nothing))
	}
}

// places lists keys with their lines.
func (l *loader) places(keys []string) string {
	var b strings.Builder
	for i, k := range keys {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(k)
		if n := l.lines[k]; n > 0 {
			fmt.Fprintf(&b, " (line %d)", n)
		}
	}
	return b.String()
}

// pluginPrefixes are of keys that plugins read, which no table can know.
var pluginPrefixes = [...]string{"rlmm.config.", "rsm.config.", "confluent."}

func (l *loader) unknown(name string) {
	if strings.HasPrefix(name, "config.providers.") || l.isTieringPluginKey(name) {
		return
	}
	for _, r := range removedKeys {
		if r.name == name {
			l.warn(name, name+" was removed in Kafka 4.0 and has no effect: "+r.advice)
			return
		}
	}
	if name == "zookeeper.connect" {
		l.warn(name, zooKeeperIgnored)
		return
	}
	if strings.HasPrefix(name, "zookeeper.") && !l.zooKeeper {
		l.warn(name, name+" has no effect: metadata is kept by controllers, not by ZooKeeper")
		return
	}
	for _, p := range pluginPrefixes {
		if strings.HasPrefix(name, p) {
			l.warn(name, name+" is for a plugin that is not supported in this release; no effect")
			return
		}
	}
	text := "unknown key " + name + "; no effect"
	if meant := Suggest(name); meant != "" && meant != name {
		text += ". Did you mean " + meant + "?"
	}
	l.warn(name, text)
}

// prefix is path:line: of a key.
func (l *loader) prefix(key string) string {
	e := Error{Path: l.Path, Line: l.lines[key]}
	return e.Error()
}

func (l *loader) warn(key, text string) { l.warnings = append(l.warnings, l.prefix(key)+text) }

// fail notes that a key can't be used as it is set.
func (l *loader) fail(key, reason string) {
	v, set := l.values[key]
	secret := l.Key(key).Type == Password
	switch {
	case set && !secret && !(strings.Contains(reason, v) && strings.Contains(reason, key)):
		reason = key + "=" + v + ": " + reason
	case !strings.Contains(reason, key):
		reason = key + ": " + reason
	}
	for _, other := range l.keys() {
		if !set && l.Key(other) == nil && nearest(other) == key {
			reason += " Is " + l.places([]string{other}) + " a misspelling of it?"
		}
	}
	path := l.Path
	if set && l.lines[key] == 0 && path != "" {
		path = "--override"
	}
	l.errs = append(l.errs, &Error{Path: path, Line: l.lines[key], Reason: reason})
}

// absolute makes a directory's name independent of where the process is.
func absolute(dir string) string {
	if a, err := filepath.Abs(dir); err == nil {
		return a
	}
	return dir
}

// IsKnown reports whether a key of server.properties has a meaning in the given mode, whether or not it has
// an effect here.
func IsKnown(key string, zooKeeperMode bool) bool {
	return Scope{zooKeeper: zooKeeperMode}.Key(key) != nil || strings.HasPrefix(key, "config.providers.")
}
