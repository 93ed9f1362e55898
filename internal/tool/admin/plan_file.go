package admin

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/tool/cli"
)

// planFile is a JSON file that tells a tool which topics or partitions to act on. The methods that extract a
// value, such as asString and requiredField, do not return errors. On invalid input they record the first
// error in err and return a placeholder, so a caller checks err once at the end. The error has the text that
// Apache's tools print, prefixed with the file and line.
type planFile struct {
	path     string
	root     *textfile.JSON
	warnings io.Writer
	err      error
}

func readPlanFile(warnings io.Writer, path string) (*planFile, error) {
	data, err := cli.ReadInput(path)
	if err != nil {
		return nil, err
	}
	root, err := textfile.ParseJSON(data)
	if err != nil {
		return nil, fmt.Errorf("The input string is not a valid JSON: %w", textfile.InFile(path, err))
	}
	return &planFile{path: path, root: root, warnings: warnings}, nil
}

// fail records an error at the line of a JSON value, unless an error is already recorded.
func (p *planFile) fail(value *textfile.JSON, format string, args ...any) {
	if p.err == nil {
		p.err = &textfile.Error{Path: p.path, Line: value.Line, Reason: fmt.Sprintf(format, args...)}
	}
}

// checkVersion records an error if the file has a version other than 1. The version may be absent.
func (p *planFile) checkVersion() {
	if v := p.root.Fields["version"]; v != nil && p.asInt32(v) != 1 {
		p.fail(v, "Not supported version field value %s", v.Text)
	}
}

// entries returns the objects in the top-level array named list, or nil if there is no such array. It warns
// about any field of those objects that is not named in fields.
func (p *planFile) entries(list string, fields ...string) []*textfile.JSON {
	p.checkObject(p.root, []string{"version", list})
	if p.root.Fields[list] == nil {
		return nil
	}
	entries := p.asArray(p.root.Fields[list])
	for _, e := range entries {
		p.checkObject(e, fields)
	}
	return entries
}

// checkObject requires v to be an object, and warns of unknown fields, which Apache's tools skip silently.
func (p *planFile) checkObject(v *textfile.JSON, known []string) {
	if v.Fields == nil {
		p.fail(v, "Expected JSON object, received %.200s", v.Compact())
	}
	for _, name := range slices.Sorted(maps.Keys(v.Fields)) {
		if !slices.Contains(known, name) {
			fmt.Fprintf(p.warnings, "WARN %s:%d: ignoring the field %q; the known fields are %s\n",
				p.path, v.Fields[name].Line, name, strings.Join(known, ", "))
		}
	}
}

func (p *planFile) requiredField(object *textfile.JSON, name string) *textfile.JSON {
	if v := object.Fields[name]; v != nil {
		return v
	}
	p.fail(object, "No such field exists: `%s`", name)
	return &textfile.JSON{Text: "null"}
}

func (p *planFile) asArray(v *textfile.JSON) []*textfile.JSON {
	if v.Items == nil {
		p.fail(v, "Expected JSON array, received %.200s", v.Compact())
	}
	return v.Items
}

func (p *planFile) asString(v *textfile.JSON) string {
	s, ok := v.AsString()
	if !ok {
		p.fail(v, "Expected `String` value, received %.200s", v.Compact())
	}
	return s
}

func (p *planFile) asInt32(v *textfile.JSON) int32 { return int32(p.asNumber(v, "Integer", 32)) }

func (p *planFile) asInt64(v *textfile.JSON) int64 { return p.asNumber(v, "Long", 64) }

func (p *planFile) asNumber(v *textfile.JSON, javaType string, bits int) int64 {
	n, err := strconv.ParseInt(v.Text, 10, bits)
	if err != nil {
		p.fail(v, "Expected `%s` value, received %.200s", javaType, v.Compact())
	}
	return n
}

func (p *planFile) asPartition(entry *textfile.JSON) ident.TopicPartition {
	return ident.TopicPartition{Topic: p.asString(p.requiredField(entry, "topic")), Partition: p.asInt32(p.requiredField(entry, "partition"))}
}
