// Package avro parses, prints and compares Avro schemas as Apache Avro's Java library does, and converts
// between Avro's binary encoding and readable JSON. The suite in test/avro compares it with that library.
//
// It has its own parser because a registry must accept what Java accepts, and print properties in their
// order. The library twmb/avro does neither; the tests use it as a second implementation of the binary
// encoding. Numbers are printed with their shortest digits, where Java 17 sometimes prints more.
package avro

import (
	"cmp"
	"fmt"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	maxSchemaSize = 4 << 20  // bytes of a new schema and its imports
	maxNamesSize  = 16 << 20 // bytes of all uses of names, each with its namespace
	maxValueSize  = 64 << 20 // bytes of a decoded or encoded value
	maxDepth      = jsontree.MaxDepth
	maxSteps      = 5_000_000 // to check all defaults, to compare two schemas, or to encode a value
)

// parsed implements schema.Schema. Nothing in it changes after Parse.
type parsed struct {
	root           *node
	maxDecodedSize int
}

// Parse parses a schema. Errors name the line and column.
func Parse(source schema.Source) (schema.Schema, error) {
	size := len(source.Text)
	for _, imported := range source.Imports {
		size += len(imported.Text)
	}
	if size > maxSchemaSize && !source.Stored {
		return nil, fmt.Errorf("%w: the schema and its references have more than %d bytes",
			schema.ErrLimit, maxSchemaSize)
	}
	known := &scope{types: map[string]*node{}}
	for _, imported := range source.Imports {
		p := parser{scope: known, text: imported.Text, lenient: true, imported: true}
		if _, err := p.document(); err != nil {
			return nil, fmt.Errorf("reference %q: %w", imported.Name, err)
		}
	}
	p := parser{scope: known, text: source.Text, lenient: source.Stored}
	root, err := p.document()
	if err != nil {
		return nil, err
	}
	s := &parsed{root, cmp.Or(source.MaxDecodedSize, maxValueSize)}
	if !source.Stored {
		// Printing moves each definition to its first use, which can nest it too deeply to be read again.
		source.Text, source.Stored = s.Canonical(), true
		if _, err := Parse(source); err != nil {
			return nil, fmt.Errorf("in the schema's canonical form: %w", err)
		}
	}
	return s, nil
}

// omitsLength reports whether the whole schema is "bytes". Confluent's serializers write such a value as it
// is, although Avro's specification puts its length first.
func (s *parsed) omitsLength() bool { return s.root.kind == kindBytes }

// budget bounds a recursive walk. Once err is set, the walk's result means nothing.
type budget struct {
	steps int
	err   error
}

// spend counts steps that are taken at a depth, and reports whether the walk may go on.
func (b *budget) spend(steps, depth int) bool {
	b.steps += steps
	switch {
	case b.err != nil:
	case b.steps > maxSteps:
		b.err = fmt.Errorf("%w: more than %d steps", schema.ErrLimit, maxSteps)
	case depth > maxDepth:
		b.err = fmt.Errorf("%w: more than %d levels of nesting", schema.ErrLimit, maxDepth)
	}
	return b.err == nil
}
