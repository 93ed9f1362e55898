package jsonschema

import (
	"cmp"
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/mismatch"
)

func (k *keywordCheck) objects() {
	r, w := k.r, k.w
	for _, s := range [...]*validator.Schema{r, w} {
		k.spend(len(s.Properties) + len(s.PatternProperties) + len(s.Dependencies))
	}
	k.atLeast("minProperties", r.MinProperties, w.MinProperties)
	k.atMost("maxProperties", r.MaxProperties, w.MaxProperties)
	k.expect(k.accepts(r.PropertyNames, w.PropertyNames), "propertyNames")
	for _, name := range k.missing(r.Required, w.Required) {
		if !k.hasDefault(r.Properties[name]) {
			k.reasons.Merge(name, mismatch.One("only the reader requires the property, and it has no default"))
		}
	}
	for _, name := range sortedKeys(r.Properties) {
		k.reasons.Merge(name, k.property(name))
	}
	for _, name := range sortedKeys(w.Properties) {
		if r.Properties[name] == nil {
			k.reasons.Merge(name, k.property(name))
		}
	}
	k.unnamedProperties()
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

// additional returns the schema of the properties that s neither names nor matches.
func additional(s *validator.Schema) *validator.Schema {
	return cmp.Or(asSchema(s.AdditionalProperties), s.UnevaluatedProperties, anything)
}

// constraints returns the schemas that s applies to a property. There is at least one.
func (k *keywordCheck) constraints(s *validator.Schema, name string) []*validator.Schema {
	found := present(s.Properties[name])
	for p, sub := range s.PatternProperties {
		k.spend(1)
		if p, ok := p.(*pattern); ok && k.match(p, name) {
			found = append(found, sub)
		}
	}
	if len(found) == 0 {
		return present(additional(s))
	}
	return found
}

// property covers open, closed and partly open objects alike: each of the reader's constraints on a property
// must follow from one of the writer's.
func (k *keywordCheck) property(name string) (reasons mismatch.List) {
	accepted, written := k.constraints(k.r, name), k.constraints(k.w, name)
	for _, reader := range accepted {
		var candidates []pair
		for _, writer := range written {
			candidates = append(candidates, pair{k.term(reader), k.term(writer)})
		}
		reasons.Merge("", k.anyPair(candidates))
	}
	switch {
	case len(reasons) == 0:
	case written[0] == anything:
		return mismatch.One("only the reader defines the property, and the writer's object is open (additionalProperties is not false), so its data may hold any value there")
	case accepted[0] == nothing:
		return mismatch.One("only the writer defines the property, and the reader's object is closed (additionalProperties is false)")
	}
	return reasons
}

// unnamedProperties assumes that different patterns match different names.
func (k *keywordCheck) unnamedProperties() {
	byText := func(s *validator.Schema) map[string]*validator.Schema {
		schemas := map[string]*validator.Schema{}
		for p, sub := range s.PatternProperties {
			schemas[p.String()] = sub
		}
		return schemas
	}
	accepted, written := byText(k.r), byText(k.w)
	for _, text := range sortedKeys(accepted) {
		k.reasons.Merge("[/"+text+"/]", k.schemas(accepted[text], cmp.Or(written[text], additional(k.w))))
	}
	for _, text := range sortedKeys(written) {
		if accepted[text] == nil {
			k.reasons.Merge("[/"+text+"/]", k.schemas(additional(k.r), written[text]))
		}
	}
	reasons := k.schemas(additional(k.r), additional(k.w))
	if additional(k.r) == nothing {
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
			k.reasons.Merge(other, mismatch.One("only the reader requires the property along with %q", name))
		}
	}
	accepted, written := dependencies(r, r.DependentSchemas), dependencies(w, w.DependentSchemas)
	for _, name := range sortedKeys(accepted) {
		k.reasons.Merge("", k.schemas(accepted[name], written[name]))
	}
}
