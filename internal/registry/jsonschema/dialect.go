package jsonschema

import (
	"strings"
)

// adaptDialect prepares a document for the library, which would try to load an unknown $schema, and would
// refuse draft 4's "exclusiveMinimum": true in a schema that names no draft.
func adaptDialect(document any) {
	root, _ := document.(map[string]any)
	declared, _ := root["$schema"].(string)
	_, address, _ := strings.Cut(strings.TrimSuffix(declared, "#"), "://json-schema.org/")
	switch address {
	case "draft-04/schema", "draft-06/schema", "draft-07/schema", "draft/2019-09/schema", "draft/2020-12/schema":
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
