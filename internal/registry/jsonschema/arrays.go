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
		return itemModel{tuple, asSchema(s.AdditionalItems)}
	}
	return itemModel{s.PrefixItems, cmp.Or(asSchema(s.Items), s.Items2020)}
}

func (m itemModel) at(i int) *validator.Schema {
	if i < len(m.tuple) {
		return m.tuple[i]
	}
	return m.rest
}

func item(i int) child {
	return child{isItem: true, constraints: func(s *validator.Schema) []*validator.Schema {
		return present(itemsOf(s).at(i))
	}}
}

func (k *keywordCheck) arrays() {
	r, w := k.r, k.w
	k.atLeast("minItems", r.MinItems, w.MinItems)
	k.atMost("maxItems", r.MaxItems, w.MaxItems)
	k.expect(!r.UniqueItems || w.UniqueItems, "uniqueItems")

	longest := 0
	for _, s := range k.describers() {
		longest = max(longest, len(itemsOf(s).tuple))
	}
	for i := range longest {
		k.reasons.Merge("["+strconv.Itoa(i)+"]", k.compareChild(item(i)))
	}
	k.reasons.Merge("[*]", k.compareChild(item(longest)))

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
