// Package jsonschema parses, prints and compares JSON Schemas, and validates values. A schema is of draft 7
// unless its $schema names another. The library santhosh-tekuri/jsonschema resolves references and validates.
// It compiles its metaschemas in every start of the program, in about 6 ms, and cannot defer that.
package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// parsed implements schema.Schema.
type parsed struct {
	tree    *jsontree.Value
	compile func() (*compiled, error) // does its work once
}

// Parse parses a schema. A stored one only has to be JSON, since printing and decoding need no more. It is
// compiled when it is first compared, or a value is encoded.
func Parse(source schema.Source) (schema.Schema, error) {
	if len(source.Text) > maxSchemaSize && !source.Stored {
		return nil, tooLarge(maxSchemaSize, "bytes")
	}
	tree, err := jsontree.Parse(source.Text)
	if err != nil {
		return nil, err
	}
	s := &parsed{tree: tree}
	s.compile = sync.OnceValues(func() (*compiled, error) { return compile(source) })
	if !source.Stored {
		if _, err := s.compile(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *parsed) Canonical() string { return string(jsontree.Format{}.Append(nil, s.tree)) }

func (s *parsed) Normalized() string {
	return string(jsontree.Format{SortKeys: true}.Append(nil, s.tree))
}

// Decode removes white space. It does not validate, because an invalid record is one that users want to see.
func (s *parsed) Decode(dst, payload []byte) ([]byte, error) {
	if !utf8.Valid(payload) {
		return dst, errors.New("the payload is not UTF-8")
	}
	out := bytes.NewBuffer(dst)
	if err := json.Compact(out, payload); err != nil {
		return dst, fmt.Errorf("the payload is not JSON: %w", err)
	}
	return out.Bytes(), nil
}

// Encode validates a value, and removes its white space.
func (s *parsed) Encode(dst, value []byte, _ string) ([]byte, error) {
	c, err := s.compile()
	if err != nil {
		return dst, fmt.Errorf("invalid schema: %w", err)
	}
	doc, err := parseDocument(string(value))
	if err != nil {
		return dst, err
	}
	if err := c.validate(doc); err != nil {
		return dst, err
	}
	return jsontree.Format{}.Append(dst, doc.tree), nil
}
