package jsonschema

import (
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// "unevaluatedProperties" and "unevaluatedItems" apply to the children that neither their own schema nor a
// successful subschema for the same value has evaluated. Which those are can depend on the value. In doubt,
// the comparison takes the reader's keyword to apply and the writer's not to, so doubt never gives a pass.

// child is a property or an item, or a class of them.
type child struct {
	// constraints returns what the keywords of s apply to the child, other than the "unevaluated" one.
	constraints func(s *validator.Schema) []*validator.Schema
	isItem      bool
}

func (c child) unevaluated(s *validator.Schema) *validator.Schema {
	if c.isItem {
		return s.UnevaluatedItems
	}
	return s.UnevaluatedProperties
}

func (c child) isEvaluatedBy(s *validator.Schema) bool {
	return c.unevaluated(s) != nil || len(c.constraints(s)) > 0
}

// isSearchedBy reports whether "contains" evaluates the child if it matches.
func (c child) isSearchedBy(s *validator.Schema) bool {
	return c.isItem && s.Contains != nil && s.DraftVersion >= 2020
}

func (c child) mayBeEvaluatedBy(s *validator.Schema) bool {
	return c.isEvaluatedBy(s) || c.isSearchedBy(s)
}

// conjuncts returns the subschemas that every value of s meets too.
func conjuncts(s *validator.Schema) []*validator.Schema { return append(references(s), s.AllOf...) }

// evaluators returns the subschemas for the same value whose evaluations can count for s.
func evaluators(s *validator.Schema) []*validator.Schema {
	return slices.DeleteFunc(inPlaceSubschemas(s), func(sub *validator.Schema) bool { return sub == s.Not })
}

// below returns the subschemas to which one or more steps lead from s.
func (c *comparison) below(s *validator.Schema, step func(*validator.Schema) []*validator.Schema,
) (found []*validator.Schema) {
	seen := map[*validator.Schema]bool{}
	for queue := step(s); len(queue) > 0; queue = queue[1:] {
		c.spend(1)
		if sub := queue[0]; !seen[sub] {
			seen[sub] = true
			found = append(found, sub)
			queue = append(queue, step(sub)...)
		}
	}
	return found
}

// describers returns the schemas whose names, patterns and tuples tell the children of the value apart.
func (k *keywordCheck) describers() []*validator.Schema {
	all := []*validator.Schema{k.r, k.w}
	for _, s := range [...]*validator.Schema{k.r, k.w} {
		if s.UnevaluatedProperties != nil || s.UnevaluatedItems != nil {
			all = append(all, k.below(s, evaluators)...)
		}
	}
	return all
}

// written returns schemas that a child of the writer is sure to meet. There is at least one.
func (k *keywordCheck) written(c child) []*validator.Schema {
	found := c.constraints(k.w)
	if rest := c.unevaluated(k.w); rest != nil && len(found) == 0 {
		if !c.isSearchedBy(k.w) && !slices.ContainsFunc(k.below(k.w, evaluators), c.mayBeEvaluatedBy) {
			return present(rest)
		}
		for _, part := range k.below(k.w, conjuncts) {
			found = append(found, c.constraints(part)...)
		}
	}
	if len(found) == 0 {
		return present(anything)
	}
	return found
}

// demanded returns the schemas that the reader's own keywords may apply to a child.
func (k *keywordCheck) demanded(c child) []*validator.Schema {
	found, rest := c.constraints(k.r), c.unevaluated(k.r)
	if len(found) > 0 || rest == nil || slices.ContainsFunc(k.below(k.r, conjuncts), c.isEvaluatedBy) {
		return found
	}
	writersRest := c.unevaluated(k.w)
	mayBeLeft := writersRest != nil && len(c.constraints(k.w)) == 0
	if mayBeLeft && k.evaluatesBelow(c, k.r, k.w) && k.accepts(rest, writersRest) {
		return nil // Whenever the reader leaves the child unevaluated, so did the writer.
	}
	return present(rest)
}

// evaluates reports whether r evaluates a child whenever w does, in a value that both accept.
func (k *keywordCheck) evaluates(c child, r, w *validator.Schema) bool {
	if c.isEvaluatedBy(r) || slices.ContainsFunc(k.below(r, conjuncts), c.isEvaluatedBy) {
		return true
	}
	return !c.isEvaluatedBy(w) && k.evaluatesBelow(c, r, w)
}

// evaluatesBelow is the part of evaluates that is about "contains" and the subschemas of w.
func (k *keywordCheck) evaluatesBelow(c child, r, w *validator.Schema) bool {
	if c.isSearchedBy(w) && !(c.isSearchedBy(r) && k.accepts(r.Contains, w.Contains)) {
		return false
	}
	for _, sub := range evaluators(w) {
		k.spend(1)
		if !c.mayBeEvaluatedBy(sub) && !slices.ContainsFunc(k.below(sub, evaluators), c.mayBeEvaluatedBy) {
			continue
		}
		follows := func(other *validator.Schema) bool { return k.evaluates(c, other, sub) }
		if !slices.ContainsFunc(k.counterparts(r, w, sub), follows) {
			return false
		}
	}
	return true
}

// counterparts returns the subschemas of r that apply and succeed whenever w's subschema sub does.
func (k *keywordCheck) counterparts(r, w, sub *validator.Schema) []*validator.Schema {
	found := conjuncts(r)
	k.spend(len(found) + len(w.Dependencies) + len(w.DependentSchemas))
	for _, branch := range slices.Concat(r.AnyOf, r.OneOf, present(r.If)) {
		if k.accepts(branch, sub) {
			found = append(found, branch)
		}
	}
	if sub == w.Then && k.accepts(r.If, w.If) {
		found = append(found, r.Then)
	}
	if sub == w.Else && k.accepts(w.If, r.If) {
		found = append(found, r.Else)
	}
	for name, dependent := range dependencies(w, w.DependentSchemas) {
		if sub == dependent {
			found = append(found, dependencies(r, r.DependentSchemas)[name])
		}
	}
	return present(found...)
}
