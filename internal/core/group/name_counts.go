package group

import (
	"maps"
	"slices"
)

// nameCounts holds how many members use each topic, regular expression, assignor or protocol. Groups update
// the counts whenever a member changes, so that a request about one member or one offset never has to iterate
// over all members.
type nameCounts map[string]int

// add changes the count of each name by delta. A name whose count falls to zero is removed.
func (c nameCounts) add(delta int, names ...string) {
	for _, name := range names {
		c[name] += delta
		if c[name] == 0 {
			delete(c, name)
		}
	}
}

// addProtocols changes the count of each of a member's protocols by delta. A protocol that is listed twice
// counts once.
func (c nameCounts) addProtocols(delta int, protocols []Protocol) {
	names := make([]string, len(protocols))
	for i, p := range protocols {
		names[i] = p.Name
	}
	slices.Sort(names)
	c.add(delta, slices.Compact(names)...)
}

func (c nameCounts) sortedNames() []string { return slices.Sorted(maps.Keys(c)) }
