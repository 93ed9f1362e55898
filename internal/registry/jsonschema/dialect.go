package jsonschema

import (
	"strings"
)

// adaptDialect prepares a document for the library, which would try to load an unknown $schema, and would
// refuse draft 4's "exclusiveMinimum": true in a schema that names no draft.
func adaptDialect(document any) {
	root, _ := document.(map[string]any)
	if declaredDraft(root) != 0 {
		return
	}
	delete(root, "$schema")
	isDraft4 := false
	forEachObject(root, func(members map[string]any) {
		_, flagsMinimum := members["exclusiveMinimum"].(bool)
		_, flagsMaximum := members["exclusiveMaximum"].(bool)
		isDraft4 = isDraft4 || flagsMinimum || flagsMaximum
	})
	if isDraft4 {
		root["$schema"] = "http://json-schema.org/draft-04/schema#"
	}
}

// declaredDraft returns the draft that $schema names, or 0.
func declaredDraft(s map[string]any) int {
	declared, _ := s["$schema"].(string)
	_, address, _ := strings.Cut(strings.TrimSuffix(declared, "#"), "://json-schema.org/")
	return drafts[address]
}

var drafts = map[string]int{
	"draft-04/schema": 4, "draft-06/schema": 6, "draft-07/schema": 7,
	"draft/2019-09/schema": 2019, "draft/2020-12/schema": 2020,
}
