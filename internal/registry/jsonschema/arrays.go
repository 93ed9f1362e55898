package jsonschema

import (
	"cmp"
	"strconv"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
)

// itemModel is what any draft says about the items of an array.
type itemModel struct {
	tuple []*validator.Schema
	rest  *validator.Schema
}

func itemsOf(s *validator.Schema) itemModel {
	if tuple, ok := s.Items.([]*validator.Schema); ok {
		return itemModel{tuple, cmp.Or(asSchema(s.AdditionalItems), s.UnevaluatedItems)}
	}
	return itemModel{s.PrefixItems, cmp.Or(asSchema(s.Items), s.Items2020, s.UnevaluatedItems)}
}

func (m itemModel) at(i int) *validator.Schema {
	if i < len(m.tuple) {
		return m.tuple[i]
	}
	return m.rest
}

func (k *keywordCheck) arrays() {
	r, w := k.r, k.w
	k.atLeast("minItems", r.MinItems, w.MinItems)
	k.atMost("maxItems", r.MaxItems, w.MaxItems)
	k.expect(!r.UniqueItems || w.UniqueItems, "uniqueItems")

	accepted, written := itemsOf(r), itemsOf(w)
	for i := range max(len(accepted.tuple), len(written.tuple)) {
		k.reasons.Merge("["+strconv.Itoa(i)+"]", k.schemas(accepted.at(i), written.at(i)))
	}
	k.reasons.Merge("[*]", k.schemas(accepted.rest, written.rest))

	if r.Contains == nil {
		return
	}
	k.expect(w.Contains != nil && k.accepts(r.Contains, w.Contains), "contains")
	k.expect(valueOr(r.MinContains, 1) <= valueOr(w.MinContains, 1), "minContains")
	k.atMost("maxContains", r.MaxContains, w.MaxContains)
	if r.MaxContains != nil { // A wider "contains" counts more items.
		k.expect(k.accepts(w.Contains, r.Contains), "contains")
	}
}
