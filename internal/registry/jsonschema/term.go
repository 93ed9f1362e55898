package jsonschema

import (
	"cmp"
	"fmt"
	"reflect"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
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

// buildTerm gives a subschema its term, unless it has one. It records in heights the longest chain of
// subschemas that apply to the same value, through which the library recurses.
func (c *compiled) buildTerm(s *validator.Schema, heights map[*validator.Schema]int) error {
	if c.lookup(s) != nil {
		return nil
	}
	if heights[s] > 0 {
		return fmt.Errorf("%.200q refers to itself without descending into the value", withoutBase(s.Location))
	}
	heights[s] = 1
	for _, sub := range inPlaceSubschemas(s) {
		if err := c.buildTerm(sub, heights); err != nil {
			return err
		}
		heights[s] = max(heights[s], heights[sub]+1)
	}
	if heights[s] > maxChain {
		return fmt.Errorf("%.200q: %w: more than %d nested references and combinations",
			withoutBase(s.Location), schema.ErrLimit, maxChain)
	}
	c.terms[s] = c.combine(s)
	return nil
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
	parts = append(parts, termsOf(conjuncts(s))...)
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
