package jsonschema

import (
	"cmp"
	"fmt"
	"reflect"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

type operator uint8

const (
	keywords operator = iota // no operator: a schema's own keywords, for at most one type
	allOf
	anyOf
	oneOf
	anyType // a list in "type"
)

// term is a schema in the form in which it is compared: either a combination of terms, or plain keywords. For
// example, {"type": ["string", "null"], "oneOf": [A, B]} is allOf(anyType(string, null), oneOf(A, B)).
type term struct {
	operator operator
	parts    []*term
	schema   *validator.Schema // for keywords
	typeName string            // for keywords; empty for all types
}

var (
	trueTerm  = &term{schema: anything}
	falseTerm = &term{schema: nothing}
)

func (t *term) isChoice() bool { return t.operator != keywords && t.operator != allOf }

func (t *term) allows(typeName string) bool { return t.typeName == "" || t.typeName == typeName }

// lookup returns the term of a subschema, or nil if it has none yet.
func (c *compiled) lookup(s *validator.Schema) *term {
	switch s = cmp.Or(s, anything); {
	case s.Bool == nil:
		return c.terms[s]
	case *s.Bool:
		return trueTerm
	}
	return falseTerm
}

// termOf builds the term of a subschema, unless it has one.
func (c *compiled) termOf(s *validator.Schema) (*term, error) {
	if t := c.lookup(s); t != nil {
		return t, nil
	}
	if _, begun := c.terms[s]; begun {
		return nil, fmt.Errorf("%.200q refers to itself without descending into the value", withoutBase(s.Location))
	}
	c.terms[s] = nil
	for _, sub := range inPlaceSubschemas(s) {
		if _, err := c.termOf(sub); err != nil {
			return nil, err
		}
	}
	c.terms[s] = c.combine(s)
	return c.terms[s], nil
}

// combine requires the terms of the schema's in-place subschemas.
func (c *compiled) combine(s *validator.Schema) *term {
	if s.Ref != nil && s.DraftVersion < 2019 {
		return c.lookup(s.Ref) // These drafts ignore the keywords beside a $ref.
	}
	termsOf := func(schemas []*validator.Schema) (terms []*term) {
		for _, sub := range schemas {
			terms = append(terms, c.lookup(sub))
		}
		return terms
	}
	var parts []*term
	if hasOwnKeywords(s) {
		parts = append(parts, splitByType(s))
	}
	parts = append(parts, termsOf(append(references(s), s.AllOf...))...)
	if len(s.AnyOf) > 0 {
		parts = append(parts, &term{operator: anyOf, parts: termsOf(s.AnyOf)})
	}
	if len(s.OneOf) > 0 {
		parts = append(parts, &term{operator: oneOf, parts: termsOf(s.OneOf)})
	}
	return join(allOf, parts)
}

func join(op operator, parts []*term) *term {
	switch len(parts) {
	case 0:
		return trueTerm
	case 1:
		return parts[0]
	}
	return &term{operator: op, parts: parts}
}

func splitByType(s *validator.Schema) *term {
	if s.Types == nil {
		return &term{schema: s}
	}
	var parts []*term
	for _, name := range s.Types.ToStrings() {
		parts = append(parts, &term{schema: s, typeName: name})
	}
	return join(anyType, parts)
}

// hasOwnKeywords reports whether s has more than annotations, references and combinations.
func hasOwnKeywords(s *validator.Schema) bool {
	for _, keyword := range []any{
		s.Types, s.Enum, s.Const, s.Not, s.If, s.MinLength, s.MaxLength, s.Pattern,
		s.Minimum, s.Maximum, s.ExclusiveMinimum, s.ExclusiveMaximum, s.MultipleOf,
		s.MinItems, s.MaxItems, s.UniqueItems, s.MinProperties, s.MaxProperties,
		len(s.Required), len(s.Dependencies), len(s.DependentRequired), len(s.DependentSchemas),
	} {
		if keyword != nil && !reflect.ValueOf(keyword).IsZero() {
			return true
		}
	}
	return len(childSubschemas(s)) > 0
}
