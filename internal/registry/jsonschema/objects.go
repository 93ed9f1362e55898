package jsonschema

import (
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

func (k *keywordCheck) objects() {
	r, w := k.r, k.w
	names, patterns := map[string]bool{}, map[string]bool{}
	for _, s := range k.describers() {
		k.spend(len(s.Properties) + len(s.PatternProperties) + len(s.Dependencies))
		for name := range s.Properties {
			names[name] = true
		}
		for p := range s.PatternProperties {
			patterns[p.String()] = true
		}
	}
	required := slices.Clone(w.Required)
	for _, part := range k.below(w, conjuncts) {
		required = append(required, part.Required...)
	}
	k.atLeast("minProperties", r.MinProperties, w.MinProperties)
	k.atMost("maxProperties", r.MaxProperties, w.MaxProperties)
	k.expect(k.accepts(r.PropertyNames, w.PropertyNames), "propertyNames")
	for _, name := range k.missing(r.Required, required) {
		if !k.hasDefault(r.Properties[name]) {
			k.reasons.Merge(name, schema.OneMismatch("only the reader requires the property, and it has no default"))
		}
	}
	for _, name := range sortedKeys(names) {
		k.reasons.Merge(name, k.property(name))
	}
	for _, text := range sortedKeys(patterns) {
		if c := k.matching(text); !k.excuses(c) {
			k.reasons.Merge("[/"+text+"/]", k.compareChild(c))
		}
	}
	k.otherProperties()
	k.dependents()
}

// missing returns the names that are wanted but not given.
func (k *keywordCheck) missing(wanted, given []string) []string {
	k.spend(1 + len(wanted) + len(given))
	isGiven := map[string]bool{}
	for _, name := range given {
		isGiven[name] = true
	}
	return slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return isGiven[name] })
}

func (k *keywordCheck) hasDefault(s *validator.Schema) bool {
	for s != nil && s.Default == nil {
		k.spend(1)
		s = s.Ref
	}
	return s != nil
}

// additional returns the schema of the properties that s neither names nor matches, if it has one.
func additional(s *validator.Schema) []*validator.Schema {
	return present(asSchema(s.AdditionalProperties))
}

func (k *keywordCheck) named(name string) child {
	return child{constraints: func(s *validator.Schema) []*validator.Schema {
		found := present(s.Properties[name])
		for p, sub := range s.PatternProperties {
			k.spend(1)
			if p, ok := p.(*pattern); ok && k.match(p, name) {
				found = append(found, sub)
			}
		}
		if len(found) == 0 {
			return additional(s)
		}
		return found
	}}
}

// matching stands for the unnamed properties that match a pattern. It assumes that they match no other.
func (k *keywordCheck) matching(text string) child {
	return child{constraints: func(s *validator.Schema) []*validator.Schema {
		k.spend(len(s.PatternProperties))
		for p, sub := range s.PatternProperties {
			if p.String() == text {
				return present(sub)
			}
		}
		return additional(s)
	}}
}

// compareChild covers open, closed and partly open values alike: each of the reader's constraints on a child
// must follow from one of the writer's.
func (k *keywordCheck) compareChild(c child) (reasons schema.Mismatches) {
	for _, reader := range k.demanded(c) {
		var candidates []pair
		for _, writer := range k.written(c) {
			candidates = append(candidates, pair{k.term(reader), k.term(writer)})
		}
		reasons.Merge("", k.anyPair(candidates))
	}
	return reasons
}

func (k *keywordCheck) property(name string) schema.Mismatches {
	c := k.named(name)
	inBoth := k.r.Properties[name] != nil && k.w.Properties[name] != nil
	if !inBoth && k.excuses(c) {
		return nil
	}
	reasons := k.compareChild(c)
	switch {
	case len(reasons) == 0:
	case len(c.constraints(k.r)) == 0:
		return schema.OneMismatch(`the writer allows the property, and "unevaluatedProperties" may reject it`)
	case k.written(c)[0] == anything:
		return schema.OneMismatch("only the reader defines the property, and the writer's object is open (additionalProperties is not false), so its data may hold any value there")
	case c.constraints(k.r)[0] == nothing:
		return schema.OneMismatch("only the writer defines the property, and the reader's object is closed (additionalProperties is false)")
	}
	return reasons
}

func (k *keywordCheck) otherProperties() {
	c := child{constraints: additional}
	if k.excuses(c) {
		return
	}
	reasons := k.compareChild(c)
	if asSchema(k.r.AdditionalProperties) == nothing {
		k.expect(len(reasons) == 0, "additionalProperties")
	} else {
		k.reasons.Merge("*", reasons)
	}
}

func (k *keywordCheck) dependents() {
	r, w := k.r, k.w
	wanted, given := dependencies(r, r.DependentRequired), dependencies(w, w.DependentRequired)
	for _, name := range sortedKeys(wanted) {
		for _, other := range k.missing(wanted[name], given[name]) {
			k.reasons.Merge(other, schema.OneMismatch("only the reader requires the property along with %q", name))
		}
	}
	accepted, written := dependencies(r, r.DependentSchemas), dependencies(w, w.DependentSchemas)
	for _, name := range sortedKeys(accepted) {
		k.reasons.Merge("", k.schemas(accepted[name], written[name]))
	}
}
