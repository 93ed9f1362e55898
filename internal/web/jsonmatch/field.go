package jsonmatch

import (
	"bytes"
	"encoding/json"
	"time"
)

// maxDepth bounds how deep a field is looked for, and with that how often a text is read.
const maxDepth = 32

// Field is a condition on one field of a JSON text. It is not safe for concurrent use.
type Field struct {
	path            []step
	operator        string // empty if the field only has to exist
	operand         []byte
	quoted, numeric bool
	spelledOut      bool   // every match contains the operand, unless it has escapes
	number          number // the operand, if it is numeric
	isTime          bool
	time            time.Time // the operand, if it is a time with a zone

	// These are reused for each value.
	unescaped []byte
	found     number
}

// Member returns the name of the only member of an outermost object on which In depends. It returns false
// if the path does not begin with a name.
func (f *Field) Member() (name string, ok bool) {
	if len(f.path) == 0 || f.path[0].index != byName {
		return "", false
	}
	return f.path[0].name, true
}

// In reports whether data is JSON in which some value at the path meets the condition.
func (f *Field) In(data []byte) bool {
	if f.spelledOut && !bytes.Contains(data, f.operand) && bytes.IndexByte(data, '\\') < 0 {
		return false
	}
	// Most texts do not match, so only the others are validated.
	return f.search(bytes.TrimSpace(data), f.path, 0) && json.Valid(data)
}

func (f *Field) search(value []byte, path []step, depth int) bool {
	switch {
	case len(value) == 0 || depth > maxDepth:
		return false
	case len(path) == 0 && f.operator == "":
		return true
	case value[0] == '[':
		return f.searchArray(items{value[1:]}, path, depth+1)
	case len(path) == 0:
		return f.accepts(value)
	case value[0] == '{' && path[0].index == byName:
		return f.searchObject(items{value[1:]}, path, depth+1)
	}
	return false
}

func (f *Field) searchArray(elements items, path []step, depth int) bool {
	wanted := anyElement
	if len(path) > 0 && path[0].index != byName {
		wanted, path = path[0].index, path[1:]
	}
	for i := 0; ; i++ {
		element := elements.next()
		if element == nil {
			return false
		}
		if (wanted == anyElement || wanted == i) && f.search(element, path, depth) {
			return true
		}
	}
}

func (f *Field) searchObject(members items, path []step, depth int) bool {
	for name := members.next(); name != nil; name = members.next() {
		value := members.next()
		if string(f.textOf(name)) == path[0].name { // Of several members with one name, the first counts.
			return f.search(value, path[1:], depth)
		}
	}
	return false
}

// textOf returns the contents of a string, and any other value as it is. The result is valid until the next
// call.
func (f *Field) textOf(value []byte) []byte {
	if len(value) < 2 || value[0] != '"' {
		return value
	}
	value = value[1 : len(value)-1]
	if bytes.IndexByte(value, '\\') < 0 {
		return value
	}
	f.unescaped = appendUnescaped(f.unescaped[:0], value)
	return f.unescaped
}

// accepts applies the operator. A string that holds a number counts as that number, because Protobuf's JSON
// has 64-bit integers in quotes.
func (f *Field) accepts(value []byte) bool {
	text, isString := f.textOf(value), value[0] == '"'
	var order int
	var foundTime time.Time
	switch {
	case f.operator == "~":
		return bytes.Contains(text, f.operand)
	case f.numeric && f.found.parse(text):
		order = f.found.compare(&f.number)
	case f.isTime && foundTime.UnmarshalText(text) == nil:
		order = foundTime.Compare(f.time)
	case !f.numeric && isString:
		order = bytes.Compare(text, f.operand)
	case f.quoted || !bytes.Equal(text, f.operand): // Values of different types have no order.
		return f.operator == "!="
	}
	switch f.operator {
	case "!=":
		return order != 0
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	case ">=":
		return order >= 0
	}
	return order == 0
}
