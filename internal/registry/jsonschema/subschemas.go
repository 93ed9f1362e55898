package jsonschema

import (
	"maps"
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// The schemas true and false. A nil schema, which is an absent keyword, also allows everything.
var (
	yes, no  = true, false
	anything = &validator.Schema{Bool: &yes}
	nothing  = &validator.Schema{Bool: &no}
)

// asSchema converts a keyword that the library keeps as a boolean, a schema or something else.
func asSchema(keyword any) *validator.Schema {
	switch keyword := keyword.(type) {
	case *validator.Schema:
		return keyword
	case bool:
		if keyword {
			return anything
		}
		return nothing
	}
	return nil
}

func present(schemas ...*validator.Schema) []*validator.Schema {
	return slices.DeleteFunc(schemas, func(s *validator.Schema) bool { return s == nil })
}

// references returns the targets of all three kinds of reference, as far as they are known without a value.
func references(s *validator.Schema) []*validator.Schema {
	if s.DynamicRef != nil {
		return present(s.Ref, s.RecursiveRef, s.DynamicRef.Ref)
	}
	return present(s.Ref, s.RecursiveRef)
}

// inPlaceSubschemas returns those that apply to the same value as s.
func inPlaceSubschemas(s *validator.Schema) []*validator.Schema {
	all := slices.Concat(references(s), s.AllOf, s.AnyOf, s.OneOf, present(s.Not, s.If, s.Then, s.Else))
	return slices.AppendSeq(all, maps.Values(dependencies(s, s.DependentSchemas)))
}

// childSubschemas returns those that apply to items, properties or their names.
func childSubschemas(s *validator.Schema) []*validator.Schema {
	tuple, _ := s.Items.([]*validator.Schema)
	all := slices.Concat(tuple, s.PrefixItems, present(
		asSchema(s.Items), asSchema(s.AdditionalItems), s.Items2020, s.UnevaluatedItems, s.Contains,
		asSchema(s.AdditionalProperties), s.UnevaluatedProperties, s.PropertyNames,
	))
	all = slices.AppendSeq(all, maps.Values(s.Properties))
	return slices.AppendSeq(all, maps.Values(s.PatternProperties))
}

// reachable returns the given schemas and all that they lead to, except for true and false.
func reachable(queue []*validator.Schema) (found []*validator.Schema) {
	seen := map[*validator.Schema]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; !seen[s] && s.Bool == nil {
			seen[s] = true
			found = append(found, s)
			queue = append(queue, inPlaceSubschemas(s)...)
			queue = append(queue, childSubschemas(s)...)
		}
	}
	return found
}

// dependencies joins "dependentRequired" or "dependentSchemas" with the like entries of the older
// "dependencies".
func dependencies[T any](s *validator.Schema, newer map[string]T) map[string]T {
	if len(s.Dependencies) == 0 {
		return newer
	}
	joined := map[string]T{}
	for name, entry := range s.Dependencies {
		if entry, ok := entry.(T); ok {
			joined[name] = entry
		}
	}
	maps.Copy(joined, newer)
	return joined
}

// allowedValues returns the values of "const" or "enum", and whether s has either.
func allowedValues(s *validator.Schema) ([]any, bool) {
	switch {
	case s.Const != nil:
		return []any{*s.Const}, true
	case s.Enum != nil:
		return s.Enum.Values, true
	}
	return nil, false
}
