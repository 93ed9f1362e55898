package schemagen

// JSONSchema returns a valid schema of draft 7 or 2020-12. It avoids what lets a compatible reader reject
// data: defaults, formats, "unevaluated" keywords, and branches of "oneOf" or patterns of properties that
// overlap.
func JSONSchema(seed, variant uint64) string {
	d, g := dice{seed, variant}, jsonGenerator{modern: seed%2 == 0}
	draft := `"http://json-schema.org/draft-07/schema#"`
	if g.modern {
		draft = `"https://json-schema.org/draft/2020-12/schema"`
	}
	return d.object(append(g.members(d, 0), member("$schema", draft))...)
}

// UnevaluatedJSONSchema returns a schema of 2020-12 that has the "unevaluated" keywords beside combinations.
func UnevaluatedJSONSchema(seed, variant uint64) string { return evaluating(dice{seed, variant}, 0) }

func evaluating(d dice, depth int) string {
	leaves := []string{"true", "false", `{"type": "number"}`, `{"type": "string"}`}
	members := []string{
		d.maybe(2, "properties", d.object(d.maybe(2, "a", leaves...), d.maybe(2, "b", leaves...))),
		d.maybe(5, "patternProperties", d.object(d.maybe(2, "^x", leaves...))),
		d.maybe(4, "prefixItems", "[true]", "[true, true]", `[{"type": "number"}]`),
		d.maybe(9, "additionalProperties", leaves...), d.maybe(9, "items", leaves...),
		d.maybe(9, "contains", leaves...), d.maybe(9, "required", `["a"]`, `["b"]`),
		d.maybe(1+8*depth, "unevaluatedProperties", leaves[1:]...),
		d.maybe(1+8*depth, "unevaluatedItems", leaves[1:]...),
	}
	if depth == 0 {
		members = append(members, member("$schema", `"https://json-schema.org/draft/2020-12/schema"`))
	}
	sub := func(i int) string { return evaluating(d.nth(i), depth+1) }
	switch shape := d.pick("shape", "allOf", "anyOf", "if", "dependentSchemas"); {
	case depth == 2 || depth == 1 && !d.oneIn("nested", 4):
	case shape == "if":
		members = append(members, member(shape, sub(0)), d.maybe(2, "then", sub(1)), d.maybe(2, "else", sub(2)))
	case shape == "dependentSchemas":
		members = append(members, member(shape, d.object(member(d.pick("key", "a", "b"), sub(0)))))
	default:
		members = append(members, member(shape, array(sub(0), sub(1))))
	}
	return d.object(members...)
}

type jsonGenerator struct{ modern bool }

func (g jsonGenerator) schema(d dice, depth int) string { return d.object(g.members(d, depth)...) }

// child returns a schema for an item or a property, which may be recursive.
func (g jsonGenerator) child(d dice, depth int) string {
	if d.oneIn("simple", 3) {
		return d.pick("child", "true", "false", `{"$ref": "#"}`, `{"title": "anything"}`)
	}
	return g.schema(d, depth+1)
}

func (g jsonGenerator) members(d dice, depth int) []string {
	shapes := []string{"string", "number", "enum", "object", "object", "array", "anyOf", "allOf", "oneOf", "if"}
	if depth >= 2 {
		shapes = shapes[:3]
	}
	sub := func(i int) string { return g.schema(d.nth(i), depth+1) }
	switch shape := d.pick("shape", shapes...); shape {
	case "enum":
		return []string{member("enum", array(append(d.some("1", "2.0", `"a"`, "[]"), "null")...))}
	case "anyOf", "allOf":
		branches := []string{sub(0), sub(1), sub(2)}[:1+d.roll("branches", 3)]
		return []string{member(shape, array(branches...)), d.maybe(4, "type", `"object"`, `"number"`)}
	case "oneOf":
		branches := []string{`{"type": "null"}`}
		for _, name := range d.some("string", "number", "object") {
			branches = append(branches, d.object(append(g.keywords(d, name, depth), member("type", quote(name)))...))
		}
		return []string{member(shape, array(branches...))}
	case "if":
		return []string{
			d.maybe(2, "not", sub(0)), member("if", sub(1)), d.maybe(2, "then", sub(2)), d.maybe(2, "else", sub(3)),
		}
	default:
		name := quote(shape)
		if shape == "number" {
			name = d.pick("whole", name, `"integer"`)
		}
		types := d.pick("type", "", member("type", name), member("type", array(name, `"null"`)))
		return append(g.keywords(d, shape, depth), types)
	}
}

func (g jsonGenerator) keywords(d dice, typeName string, depth int) []string {
	bound := func(key string) string { return d.maybe(4, key, "1", "2", "3") }
	child := func(key string) string { return d.maybe(2, key, "false", g.child(d.at(key), depth)) }
	switch typeName {
	case "string":
		return []string{bound("minLength"), bound("maxLength"), d.maybe(4, "pattern", `"^a"`, `"^(?!ab)"`)}
	case "number":
		return []string{
			bound("minimum"), bound("maximum"), bound("exclusiveMinimum"), bound("exclusiveMaximum"),
			bound("multipleOf"),
		}
	case "array":
		tupleKey, restKey := "items", "additionalItems"
		if g.modern {
			tupleKey, restKey = "prefixItems", "items"
		}
		first, second := g.child(d.nth(0), depth), g.child(d.nth(1), depth)
		return []string{
			d.maybe(2, tupleKey, array(first), array(first, second)), child(restKey),
			bound("minItems"), bound("maxItems"), d.maybe(4, "uniqueItems", "true"),
			d.maybe(4, "contains", second), bound("minContains"), bound("maxContains"),
		}
	}
	return []string{
		member("properties", d.object(child("a"), child("b"), child("x"))),
		d.maybe(3, "patternProperties", d.object(child("^x"), child("^y"))),
		child("additionalProperties"), bound("minProperties"), bound("maxProperties"),
		d.maybe(3, "required", `["a"]`, `["a", "b"]`),
		d.maybe(5, "dependencies", `{"a": ["b"]}`, `{"a": ["b", "x"]}`, `{"b": {"maxProperties": 1}}`),
		d.maybe(6, "propertyNames", `{"maxLength": 1}`, `{"pattern": "^[ab]"}`),
	}
}

// JSONValue returns a value with the names and numbers that the schemas of JSONSchema mention.
func JSONValue(seed uint64) string { return jsonValue(dice{place: seed}, 0) }

func jsonValue(d dice, depth int) string {
	var children []string
	switch d.roll("kind", 3+8*depth) {
	case 0:
		for i := range d.roll("length", 5) {
			children = append(children, jsonValue(d.nth(i), depth+1))
		}
		return array(children...)
	case 1:
		for _, key := range []string{"a", "b", "x", "xx", "y", "z"} {
			if d.oneIn("has "+key, 3) {
				children = append(children, member(key, jsonValue(d.at(key), depth+1)))
			}
		}
		return d.object(children...)
	}
	return d.pick("scalar",
		"null", "true", "0", "1", "1.5", "2", "3", "4", `""`, `"a"`, `"ab"`, `"bcd"`, `"acde"`)
}
