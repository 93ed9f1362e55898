package jsonschema

import (
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// CheckReadsLeniently implements schema.Lenient.
func (s *parsed) CheckReadsLeniently(writer schema.Schema) ([]string, error) {
	return s.checkReads(writer, true)
}

// excuses reports whether the lenient policy passes over properties that at most one side names. It assumes
// that a writer sends none that it does not describe, and that a closed reader ignores those it does not.
func (k *keywordCheck) excuses(c child) bool {
	if !k.lenient {
		return false
	}
	constrains := func(s *validator.Schema) bool { return k.term(s) != trueTerm }
	allows := func(s *validator.Schema) bool { return k.term(s) != falseTerm }
	return !slices.ContainsFunc(k.written(c), constrains) || !slices.ContainsFunc(k.demanded(c), allows)
}
