package jsonschema

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// keywordCheck compares the keywords of two schemas that have been freed of their combinations.
type keywordCheck struct {
	*comparison
	r, w    *validator.Schema // of the reader and the writer
	reasons schema.Mismatches
}

func (c *comparison) keywords(reader, writer *term) schema.Mismatches {
	writer = c.withInheritedType(writer)
	widens := reader.typeName == "number" && writer.typeName == "integer"
	if !reader.allows(writer.typeName) && !widens {
		return schema.OneMismatch("the reader requires the type %s, but the writer allows %s",
			reader.typeName, cmp.Or(writer.typeName, "any type"))
	}
	k := keywordCheck{comparison: c, r: reader.schema, w: writer.schema}
	k.values()
	k.conditions()
	if writer.allows("string") {
		k.strings()
	}
	if writer.allows("number") || writer.allows("integer") {
		k.numbers()
	}
	if writer.allows("array") {
		k.arrays()
	}
	if writer.allows("object") {
		k.objects()
	}
	return k.reasons
}

// withInheritedType gives a term without a type the one that a part of its "allOf" or its $ref requires.
func (c *comparison) withInheritedType(t *term) *term {
	if t.typeName != "" {
		return t
	}
	for _, part := range c.below(t.schema, conjuncts) {
		if part.Types != nil && len(part.Types.ToStrings()) == 1 {
			return &term{schema: t.schema, typeName: part.Types.ToStrings()[0]}
		}
	}
	return t
}

// expect adds a reason unless the reader's keyword is implied by the writer's.
func (k *keywordCheck) expect(implied bool, keyword string) {
	if !implied {
		k.reasons.Add("the reader's %q rejects values that the writer allows", keyword)
	}
}

func valueOr(number *int, absent int) int { return *cmp.Or(number, &absent) }

func (k *keywordCheck) atLeast(keyword string, reader, writer *int) {
	k.expect(valueOr(reader, 0) <= valueOr(writer, 0), keyword)
}

func (k *keywordCheck) atMost(keyword string, reader, writer *int) {
	k.expect(valueOr(reader, math.MaxInt) >= valueOr(writer, math.MaxInt), keyword)
}

func (k *keywordCheck) values() {
	accepted, readerLists := allowedValues(k.r)
	written, writerLists := allowedValues(k.w)
	if !readerLists {
		return
	}
	if !writerLists {
		k.reasons.Add("the reader allows only listed values, but the writer has no enum or const")
		return
	}
	k.spend(weight(accepted) + weight(written))
	known := map[string]bool{}
	for _, value := range accepted {
		known[string(appendIdentity(nil, value))] = true
	}
	for _, value := range written {
		if !known[string(appendIdentity(nil, value))] {
			k.reasons.Add("the reader's enum or const lacks the writer's value %v", cmp.Or(value, "null"))
		}
	}
}

// appendIdentity appends a text that is the same for equal values, such as 1 and 1.0.
func appendIdentity(dst []byte, value any) []byte {
	switch value := value.(type) {
	case json.Number:
		number, _ := new(big.Rat).SetString(string(value))
		return fmt.Appendf(dst, "%v,", number)
	case []any:
		dst = append(dst, '[')
		for _, item := range value {
			dst = appendIdentity(dst, item)
		}
		return append(dst, ']')
	case map[string]any:
		dst = append(dst, '{')
		for _, key := range sortedKeys(value) {
			dst = appendIdentity(strconv.AppendQuote(dst, key), value[key])
		}
		return append(dst, '}')
	}
	return fmt.Appendf(dst, "%#v,", value)
}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

func (k *keywordCheck) conditions() {
	r, w := k.r, k.w
	if r.Not != nil {
		k.expect(k.accepts(cmp.Or(w.Not, nothing), r.Not), "not")
	}
	if r.If == nil || r.Then == nil && r.Else == nil {
		return
	}
	sameCondition := w.If != nil && k.accepts(r.If, w.If) && k.accepts(w.If, r.If)
	k.expect(sameCondition, "if")
	if sameCondition {
		k.reasons.Merge("", k.schemas(r.Then, w.Then))
		k.reasons.Merge("", k.schemas(r.Else, w.Else))
	}
}

func (k *keywordCheck) strings() {
	r, w := k.r, k.w
	k.atLeast("minLength", r.MinLength, w.MinLength)
	k.atMost("maxLength", r.MaxLength, w.MaxLength)
	if r.Pattern != nil && (w.Pattern == nil || r.Pattern.String() != w.Pattern.String()) {
		k.reasons.Add("the reader has the pattern %q, and the writer does not", r.Pattern)
	}
}

func (k *keywordCheck) numbers() {
	r, w := k.r, k.w
	ordered := func(a, b *big.Rat) bool { return a != nil && b != nil && a.Cmp(b) <= 0 }
	less := func(a, b *big.Rat) bool { return a != nil && b != nil && a.Cmp(b) < 0 }
	if bound := r.Minimum; bound != nil {
		k.expect(ordered(bound, w.Minimum) || ordered(bound, w.ExclusiveMinimum), "minimum")
	}
	if bound := r.ExclusiveMinimum; bound != nil {
		k.expect(less(bound, w.Minimum) || ordered(bound, w.ExclusiveMinimum), "exclusiveMinimum")
	}
	if bound := r.Maximum; bound != nil {
		k.expect(ordered(w.Maximum, bound) || ordered(w.ExclusiveMaximum, bound), "maximum")
	}
	if bound := r.ExclusiveMaximum; bound != nil {
		k.expect(less(w.Maximum, bound) || ordered(w.ExclusiveMaximum, bound), "exclusiveMaximum")
	}
	if r.MultipleOf != nil {
		k.expect(w.MultipleOf != nil && new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt(), "multipleOf")
	}
}
