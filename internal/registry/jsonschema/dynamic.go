package jsonschema

import (
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
)

// dynamicPlaces returns the dynamic anchors and references by location, if any such reference has a choice of
// targets. Otherwise each acts as a $ref, which is how the comparison follows it.
func dynamicPlaces(all []*validator.Schema) map[string]*validator.Schema {
	const recursive = "#" // stands for the nameless anchor of 2019-09
	places, anchors := map[string]*validator.Schema{}, map[string]int{}
	var used []string
	for _, s := range all {
		if s.DynamicAnchor != "" {
			anchors[s.DynamicAnchor]++
			places[s.Location+" anchor "+s.DynamicAnchor] = s
		}
		if s.RecursiveAnchor {
			anchors[recursive]++
			places[s.Location+" anchor"] = s
		}
		if s.DynamicRef != nil {
			used = append(used, s.DynamicRef.Anchor)
			places[s.Location+" reference "+s.DynamicRef.Anchor] = s
		}
		if s.RecursiveRef != nil {
			used = append(used, recursive)
			places[s.Location+" reference"] = s
		}
	}
	if !slices.ContainsFunc(used, func(name string) bool { return anchors[name] > 1 }) {
		return nil
	}
	return places
}

// dynamicTargets compares all that a dynamic reference may lead to.
func (c *comparison) dynamicTargets() (reasons schema.Mismatches) {
	places := sortedKeys(c.reader.dynamic)
	if !slices.Equal(places, sortedKeys(c.writer.dynamic)) {
		return schema.OneMismatch("the dynamic anchors or references differ, so the compatibility is unknown")
	}
	for _, place := range places {
		reasons.Merge("["+withoutBase(place)+"]", c.schemas(c.reader.dynamic[place], c.writer.dynamic[place]))
	}
	return reasons
}
