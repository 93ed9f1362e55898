package jsonschema

import (
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// repairer rewrites a schema that fails its metaschema into one with the meaning that Confluent's registry
// gives it. That registry has no metaschema: its parser, everit, reads only the keywords that it needs. The
// rewritten schema is only compiled, never stored. The suite schema-formats compares it with everit.
type repairer struct {
	mentioned map[string]bool // at least the names through which some $ref leads
	ids       map[string]bool // those seen so far in the document
	draft     int
	// stored also excuses the faults without effect that everit refuses. A new schema must not have them,
	// because Java's clients could not load it.
	stored bool
}

// keywordsOfType lists the keywords that say nothing about values of other types.
var keywordsOfType = map[string][]string{
	"string": {"minLength", "maxLength", "pattern"},
	"number": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
	"array":  {"items", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains"},
	"object": {
		"properties", "patternProperties", "additionalProperties", "required", "minProperties", "maxProperties",
		"dependencies", "propertyNames",
	},
}

// pointerTokens returns at least the names through which a $ref in one of the texts leads.
func pointerTokens(texts map[string]string) map[string]bool {
	tokens := map[string]bool{}
	reference := regexp.MustCompile(`"\$\w*[rR]ef"\s*:\s*("(?:[^"\\]|\\.)*")`)
	unescaper := strings.NewReplacer("~1", "/", "~0", "~")
	for _, text := range texts {
		for _, match := range reference.FindAllStringSubmatch(text, maxSubschemas) {
			var target string
			_ = json.Unmarshal([]byte(match[1]), &target) // The loader refuses a text that is not JSON.
			target, _ = url.PathUnescape(target)
			for token := range strings.SplitSeq(target, "/") {
				tokens[unescaper.Replace(token)] = true
			}
		}
	}
	return tokens
}

func (r *repairer) repair(document any, stored bool) {
	root, ok := document.(map[string]any)
	if !ok {
		return
	}
	r.ids, r.draft, r.stored = map[string]bool{}, declaredDraft(root), stored
	r.schema(root)
	// Confluent's registry looks under "definitions" for a target that "$defs" lacks.
	if definitions, ok := root["definitions"].(map[string]any); ok && r.mentioned["$defs"] {
		merged := map[string]any{}
		for name := range definitions {
			merged[name] = map[string]any{"$ref": fragment([]string{"definitions", name})}
		}
		own, _ := root["$defs"].(map[string]any)
		maps.Copy(merged, own)
		root["$defs"] = merged
	}
}

// schema repairs a subschema, or a list of them. It changes objects in place.
func (r *repairer) schema(value any) any {
	if allows, ok := value.(bool); ok && r.draft == 4 { // Its metaschema has no boolean schemas.
		if allows {
			return map[string]any{}
		}
		return map[string]any{"not": map[string]any{}}
	}
	if list, ok := value.([]any); ok {
		for i, item := range list {
			list[i] = r.schema(item)
		}
	}
	s, ok := value.(map[string]any)
	if !ok {
		return value
	}
	r.dropIgnored(s)
	r.dropFaultyID(s)
	repairLists(s)
	repairBounds(s)
	for _, key := range sortedKeys(s) {
		switch key {
		case "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "contains",
			"propertyNames":
			s[key] = r.schema(s[key])
		case "additionalItems", "additionalProperties", "unevaluatedItems", "unevaluatedProperties":
			r.schema(s[key]) // These can be booleans in any draft.
		case "properties", "patternProperties", "dependencies", "dependentSchemas", "definitions", "$defs":
			members, _ := s[key].(map[string]any)
			for _, name := range sortedKeys(members) {
				members[name] = r.schema(members[name])
			}
		case "enum", "const", "default":
		default:
			if r.mentioned[key] { // such as OpenAPI's "components"
				r.schema(s[key])
			}
		}
	}
	return s
}

// dropIgnored removes what has no effect on any value, unless a $ref may lead into it.
func (r *repairer) dropIgnored(s map[string]any) {
	drop := func(members map[string]any, keys ...string) {
		for _, key := range keys {
			if !r.mayBeTarget(key, members[key]) {
				delete(members, key)
			}
		}
	}
	onlyRefCounts := is[string](s["$ref"]) && r.draft < 2019
	drop(s, "$comment", "examples", "deprecated", "contentEncoding", "contentMediaType", "definitions", "$defs")
	if r.stored || onlyRefCounts {
		drop(s, "title", "description", "readOnly", "writeOnly")
	}
	if (r.stored || onlyRefCounts) && !is[string](s["format"]) {
		drop(s, "format")
	}
	if declaredDraft(s) == 0 {
		drop(s, "$schema")
	}
	for _, key := range [...]string{"definitions", "$defs"} {
		definitions, _ := s[key].(map[string]any)
		drop(definitions, sortedKeys(definitions)...)
	}
	if onlyRefCounts {
		drop(s, "type", "enum", "allOf", "anyOf", "oneOf", "not")
	}
	for typeName, keywords := range keywordsOfType {
		if onlyRefCounts || r.stored && !allowsType(s["type"], typeName) {
			drop(s, keywords...)
		}
	}
}

func (r *repairer) mayBeTarget(key string, value any) (found bool) {
	if r.mentioned[key] || key == "definitions" && r.mentioned["$defs"] {
		return is[map[string]any](value) || is[[]any](value) || is[bool](value)
	}
	if key == "examples" {
		return false
	}
	forEachObject(value, func(members map[string]any) {
		for _, name := range [...]string{"$id", "id", "$anchor", "$dynamicAnchor"} {
			found = found || is[string](members[name])
		}
	})
	return found
}

// dropFaultyID removes an id that came before, or that only repeats its own path, as generators write it.
func (r *repairer) dropFaultyID(s map[string]any) {
	key := "$id"
	if r.draft == 4 {
		key = "id"
	}
	id, isText := s[key].(string)
	hasExcusedType := !isText && r.stored
	isDuplicate := isText && r.ids[id]
	repeatsPath := strings.HasPrefix(id, "#/")
	if hasExcusedType || isDuplicate || repeatsPath {
		delete(s, key)
	}
	r.ids[id] = true
}

func is[T any](value any) bool {
	_, ok := value.(T)
	return ok
}

func allowsType(declared any, typeName string) bool {
	switch declared := declared.(type) {
	case string:
		return declared == typeName || declared == "integer" && typeName == "number"
	case []any:
		return slices.ContainsFunc(declared, func(one any) bool { return allowsType(one, typeName) })
	}
	return true
}

// repairLists removes repeated elements and empty lists. An empty list of choices allows no value.
func repairLists(s map[string]any) {
	keys := [...]string{"allOf", "required", "items", "prefixItems", "type", "enum", "anyOf", "oneOf"}
	for _, key := range keys {
		list, isList := s[key].([]any)
		switch {
		case !isList:
		case len(list) == 0:
			dropEmptyList(s, key)
		case key == "required" || key == "type" || key == "enum":
			s[key] = distinct(list)
		}
	}
	for _, key := range [...]string{"dependencies", "dependentRequired"} {
		dependents, _ := s[key].(map[string]any)
		for name, entry := range dependents {
			if list, ok := entry.([]any); ok && len(list) == 0 {
				delete(dependents, name)
			} else if ok {
				dependents[name] = distinct(list)
			}
		}
	}
}

func dropEmptyList(s map[string]any, key string) {
	delete(s, key)
	switch key {
	case "type", "enum", "anyOf", "oneOf":
		exclude(s, map[string]any{})
	case "items": // Every item is then an additional one.
		if rest := s["additionalItems"]; rest == false {
			s["maxItems"] = json.Number("0")
		} else if is[map[string]any](rest) {
			s["items"] = rest
		}
		delete(s, "additionalItems")
	}
}

func distinct(values []any) []any {
	seen := map[string]bool{}
	return slices.DeleteFunc(values, func(value any) bool {
		identity := string(appendIdentity(nil, value))
		isRepeated := seen[identity]
		seen[identity] = true
		return isRepeated
	})
}

// exclude makes s refuse the values that another schema allows.
func exclude(s, other map[string]any) {
	parts, _ := s["allOf"].([]any)
	s["allOf"] = append(parts, map[string]any{"not": other})
}

// repairBounds handles negative sizes, divisors that are not positive, and draft 4's flags without a bound.
func repairBounds(s map[string]any) {
	number := func(key string) float64 {
		text, _ := s[key].(json.Number)
		value, _ := text.Float64()
		return value
	}
	for _, size := range [...][2]string{{"Length", "string"}, {"Items", "array"}, {"Properties", "object"}} {
		if number("min"+size[0]) < 0 {
			delete(s, "min"+size[0])
		}
		if number("max"+size[0]) < 0 {
			delete(s, "max"+size[0])
			exclude(s, map[string]any{"type": size[1]})
		}
	}
	if divisor, ok := s["multipleOf"].(json.Number); ok && number("multipleOf") == 0 {
		delete(s, "multipleOf")
	} else if ok {
		s["multipleOf"] = json.Number(strings.TrimPrefix(string(divisor), "-"))
	}
	for flag, bound := range map[string]string{"exclusiveMinimum": "minimum", "exclusiveMaximum": "maximum"} {
		if is[bool](s[flag]) && s[bound] == nil {
			delete(s, flag)
		}
	}
}
