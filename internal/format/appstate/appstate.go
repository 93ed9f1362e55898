// Package appstate defines what a backup's manifest and a mirror's journal keep of applications beside their
// records: quotas, groups' settings, and the names of what cannot be copied. Both store it as JSON.
package appstate

import (
	"fmt"
	"slices"
	"strings"
)

// State is what has been read of one cluster.
type State struct {
	Settings []Setting `json:"settings,omitempty"`
	Notes    []Note    `json:"notes,omitempty"`
}

// TypeGroup is the Type of an entity that is a group. The others are those of quotas: user, client-id and ip.
const TypeGroup = "group"

// Component is a part of an Entity. A nil Name means the default for its type.
type Component struct {
	Type string  `json:"type"`
	Name *string `json:"name"`
}

// Entity is whom a setting applies to: a group, or the components of a quota, sorted by type.
type Entity []Component

// Group returns the name of an entity that is a group, or "".
func (e Entity) Group() string {
	if len(e) == 1 && e[0].Type == TypeGroup && e[0].Name != nil {
		return *e[0].Name
	}
	return ""
}

// IsDefault reports whether the entity names nobody, and so applies to all clients.
func (e Entity) IsDefault() bool {
	return !slices.ContainsFunc(e, func(c Component) bool { return c.Name != nil })
}

// String returns a text that differs for different entities.
func (e Entity) String() string {
	var parts []string
	for _, c := range e {
		if c.Name == nil {
			parts = append(parts, "default "+c.Type)
		} else {
			parts = append(parts, fmt.Sprintf("%s %q", c.Type, *c.Name))
		}
	}
	return strings.Join(parts, " with ")
}

// Setting is a quota, or a setting of a group.
type Setting struct {
	Entity Entity `json:"entity"`
	Key    string `json:"key"`
	Value  string `json:"value"`
}

// Name identifies the setting, whatever its value.
func (s Setting) Name() string { return s.Key + " of " + s.Entity.String() }

// Note returns the note that names the setting with its value.
func (s Setting) Note(what string) Note {
	return Note{What: what, Name: fmt.Sprintf("%s=%q of %s", s.Key, s.Value, s.Entity)}
}

// Note names something that a copy lacks.
type Note struct {
	// What says what kind of thing it is, and why it is missing. Notes with the same text are printed together.
	What string `json:"what"`
	// Name is ready for printing, with quotes around what clients have chosen. It may be empty.
	Name string `json:"name,omitempty"`
}

// Lines returns one sorted line for each kind of note, with all its names.
func Lines(notes []Note) (lines []string) {
	byKind := map[string][]string{}
	for _, n := range notes {
		byKind[n.What] = append(byKind[n.What], n.Name)
	}
	for what, names := range byKind {
		slices.Sort(names)
		lines = append(lines, strings.TrimSuffix(what+": "+strings.Join(slices.Compact(names), ", "), ": "))
	}
	slices.Sort(lines)
	return lines
}
