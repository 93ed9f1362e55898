package jsonschema

import (
	"slices"
	"strings"
)

// adaptDialect prepares a document for the library, which would try to load an unknown $schema, and which is
// stricter than other registries about draft 4's habits in a schema that names no draft.
func adaptDialect(document any) {
	root, _ := document.(map[string]any)
	declared, _ := root["$schema"].(string)
	_, address, _ := strings.Cut(strings.TrimSuffix(declared, "#"), "://json-schema.org/")
	switch address {
	case "draft-04/schema", "draft-06/schema", "draft-07/schema", "draft/2019-09/schema", "draft/2020-12/schema":
		return
	}
	delete(root, "$schema")
	if hasBooleanBound(root) {
		root["$schema"] = "http://json-schema.org/draft-04/schema#"
	}
}

// hasBooleanBound looks for "exclusiveMinimum": true and the like, which only draft 4 allows.
func hasBooleanBound(value any) bool {
	if items, ok := value.([]any); ok {
		return slices.ContainsFunc(items, hasBooleanBound)
	}
	members, _ := value.(map[string]any)
	for key, member := range members {
		_, isBoolean := member.(bool)
		isBound := key == "exclusiveMinimum" || key == "exclusiveMaximum"
		if isBound && isBoolean || hasBooleanBound(member) {
			return true
		}
	}
	return false
}
