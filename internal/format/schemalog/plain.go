package schemalog

import (
	"encoding/json"
	"maps"
	"slices"
)

// Confluent's registry does not store metadata and rules as they were sent. It sorts sets, leaves out empty
// fields, and writes out a rule's defaults. The plain form is the same for all these spellings, and serves
// only for comparisons. A value of an unexpected shape is its own plain form.

// VersionProperty is the property of the metadata that Confluent's registry keeps at the version's number.
const VersionProperty = "confluent:version"

var ruleDefaults = map[string]string{"kind": `"TRANSFORM"`, "mode": `"WRITEREAD"`, "disabled": "false"}

// PlainMetadata returns the plain form of canonical metadata, which lacks VersionProperty.
func PlainMetadata(metadata json.RawMessage) json.RawMessage {
	return editObject(metadata, func(fields Settings) {
		fields["sensitive"] = sortedSet(fields["sensitive"])
		fields["properties"] = editObject(fields["properties"], func(properties Settings) {
			delete(properties, VersionProperty)
		})
		fields["tags"] = editObject(fields["tags"], func(tags Settings) {
			for path, set := range tags {
				tags[path] = sortedSet(set)
			}
		})
		maps.DeleteFunc(fields, isEmptyField)
	})
}

// PlainRuleSet returns the plain form of a canonical rule set.
func PlainRuleSet(ruleSet json.RawMessage) json.RawMessage {
	return editObject(ruleSet, func(lists Settings) {
		for _, name := range ruleLists {
			var rules []json.RawMessage
			if json.Unmarshal(lists[name], &rules) != nil {
				continue
			}
			for i, rule := range rules {
				rules[i] = editObject(rule, simplifyRule)
			}
			lists[name] = Marshal(rules)
		}
		maps.DeleteFunc(lists, isEmptyField)
	})
}

func simplifyRule(rule Settings) {
	rule["tags"] = sortedSet(rule["tags"])
	maps.DeleteFunc(rule, func(name string, value json.RawMessage) bool {
		return isEmptyField(name, value) || string(value) == ruleDefaults[name]
	})
}

func isEmptyField(_ string, value json.RawMessage) bool {
	return slices.Contains([]string{"", `""`, "[]", "{}"}, string(value))
}

func editObject(object json.RawMessage, edit func(Settings)) json.RawMessage {
	var fields Settings
	if json.Unmarshal(object, &fields) != nil || fields == nil {
		return object
	}
	edit(fields)
	return Marshal(fields)
}

func sortedSet(list json.RawMessage) json.RawMessage {
	var names []string
	if json.Unmarshal(list, &names) != nil {
		return list
	}
	slices.Sort(names)
	return Marshal(slices.Compact(names))
}
