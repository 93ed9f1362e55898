// Package jsontree reads and prints JSON as Java's Jackson does. Unlike encoding/json it keeps the order of
// keys, on which the identity of a schema depends, and the position of each value, for error messages.
package jsontree

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Kind is one of JSON's six types.
type Kind uint8

// The kinds of values.
const (
	Null Kind = iota
	Boolean
	Number
	String
	Array
	Object
)

// String returns the kind as a message names it.
func (k Kind) String() string {
	return [...]string{"null", "a boolean", "a number", "a string", "an array", "an object"}[k]
}

// Value is a JSON value.
type Value struct {
	Kind     Kind
	Offset   int      // of its first byte in the text
	Key      string   // if it is a member of an object
	Text     string   // the content of a string, or any other scalar as it was written
	Children []*Value // the items of an array or the members of an object

	index map[string]*Value // the members of a large object
}

// Is reports whether v exists and is of a kind.
func (v *Value) Is(kind Kind) bool { return v != nil && v.Kind == kind }

// Get returns a member of an object. It returns nil if there is none, or if v is no object.
func (v *Value) Get(key string) *Value {
	if !v.Is(Object) {
		return nil
	}
	if v.index != nil {
		return v.index[key]
	}
	for _, member := range v.Children {
		if member.Key == key {
			return member
		}
	}
	return nil
}

// set adds a member. A repeated key keeps its first place and takes its last value.
func (v *Value) set(member *Value) {
	const largeObject = 16
	if earlier := v.Get(member.Key); earlier != nil {
		*earlier = *member
		return
	}
	v.Children = append(v.Children, member)
	if len(v.Children) < largeObject {
		return
	}
	if v.index == nil {
		v.index = map[string]*Value{}
	}
	for _, m := range v.Children[len(v.index):] {
		v.index[m.Key] = m
	}
}

// ErrorAt returns an error that starts with the line and column of an offset in text.
func ErrorAt(text string, offset int, format string, args ...any) error {
	before := text[:offset]
	line := 1 + strings.Count(before, "\n")
	column := 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("line %d, column %d: %w", line, column, fmt.Errorf(format, args...))
}
