package schemalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ruleLists are the fields of a rule set that hold rules.
var ruleLists = []string{"migrationRules", "domainRules", "encodingRules"}

// MergeMetadata combines layers of metadata, any of which may be nil. A later layer replaces the properties
// and tags of the same names, and adds to the sensitive names. The result is canonical.
func MergeMetadata(layers ...json.RawMessage) (json.RawMessage, error) {
	return mergeLayers(layers, func(name string, lower, upper json.RawMessage) (any, error) {
		switch name {
		case "properties", "tags":
			merged := Settings{} // Decoding adds to a map.
			err := errors.Join(decodeIfSet(lower, &merged), decodeIfSet(upper, &merged))
			return merged, err
		case "sensitive":
			var below, above []string
			err := errors.Join(decodeIfSet(lower, &below), decodeIfSet(upper, &above))
			names := slices.Concat(below, above)
			slices.Sort(names)
			return slices.Compact(names), err
		}
		return upper, nil
	})
}

// MergeRuleSets is like MergeMetadata. A later layer's rules come last, and displace those of the same names.
func MergeRuleSets(layers ...json.RawMessage) (json.RawMessage, error) {
	return mergeLayers(layers, func(name string, lower, upper json.RawMessage) (any, error) {
		if !slices.Contains(ruleLists, name) {
			return upper, nil
		}
		var below, above []Settings
		if err := errors.Join(decodeIfSet(lower, &below), decodeIfSet(upper, &above)); err != nil {
			return nil, err
		}
		displaced := map[string]bool{}
		for _, rule := range above {
			displaced[rule.Text("name")] = true
		}
		below = slices.DeleteFunc(below, func(rule Settings) bool { return displaced[rule.Text("name")] })
		return append(below, above...), nil
	})
}

// fieldMerger combines two values of a field. lower is nil if no earlier layer has the field.
type fieldMerger func(name string, lower, upper json.RawMessage) (any, error)

// mergeLayers leaves out empty fields, as Confluent's records do.
func mergeLayers(layers []json.RawMessage, merge fieldMerger) (json.RawMessage, error) {
	merged := Settings{}
	for _, layer := range layers {
		var fields Settings
		if decodeIfSet(canonicalJSON(layer), &fields) != nil {
			return nil, errNoObject
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if text := string(fields[name]); text == "{}" || text == "[]" {
				continue
			}
			value, err := merge(name, merged[name], fields[name])
			if err != nil {
				return nil, fmt.Errorf("the field %s has the wrong type", name)
			}
			merged[name] = Marshal(value)
		}
	}
	return Marshal(merged), nil
}

func decodeIfSet(raw json.RawMessage, into any) error {
	if raw == nil {
		return nil
	}
	return json.Unmarshal(raw, into)
}

// HasRule reports whether the body has a rule of a type, such as ENCRYPT.
func (b *Body) HasRule(ruleType string) bool {
	var lists Settings
	_ = decodeIfSet(b.RuleSet, &lists) // A rule set of another shape has no rules.
	for _, name := range ruleLists {
		var rules []Settings
		_ = decodeIfSet(lists[name], &rules)
		if slices.ContainsFunc(rules, func(rule Settings) bool { return rule.Text("type") == ruleType }) {
			return true
		}
	}
	return false
}
