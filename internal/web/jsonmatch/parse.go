package jsonmatch

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// operators has each operator before those that are its prefixes.
var operators = []string{"!=", "<=", ">=", "==", "=", "<", ">", "~"}

const operatorStarts = "!<>=~"

// The values of step.index that are no position.
const (
	byName     = -1
	anyElement = -2
)

// step leads to a member of an object or to an element of an array.
type step struct {
	name  string
	index int
}

// ParseField reads a condition: a path, and optionally an operator and an operand.
//
// A path is like customer.name, items[0].sku or labels."app.name". One that meets an array without an index
// goes on in every element. The operators are =, !=, <, <=, >, >= and ~ (contains). Without one, the field
// only has to exist. An operand in quotes matches only strings.
func ParseField(condition string) (*Field, error) {
	f := new(Field)
	rest := strings.TrimPrefix(strings.TrimSpace(condition), "$.")
	for rest != "" && !strings.Contains(operatorStarts, rest[:1]) {
		next, after, err := cutStep(strings.TrimPrefix(rest, "."))
		if err != nil {
			return nil, err
		}
		f.path, rest = append(f.path, next), strings.TrimSpace(after)
	}
	if len(f.path) > maxDepth {
		return nil, fmt.Errorf("the path has more than %d steps", maxDepth)
	}
	if rest == "" {
		return f, nil
	}
	for _, operator := range operators {
		if operand, found := strings.CutPrefix(rest, operator); found {
			f.operator = operator
			return f, f.setOperand(strings.TrimSpace(operand))
		}
	}
	return nil, errors.New("the operator is unknown")
}

var errQuotes = errors.New("a text in quotes must be a JSON string")

func cutStep(path string) (_ step, rest string, _ error) {
	switch {
	case strings.HasPrefix(path, `"`):
		s, end := step{index: byName}, stringLength([]byte(path))
		if json.Unmarshal([]byte(path[:end]), &s.name) != nil {
			return s, "", errQuotes
		}
		return s, path[end:], nil
	case strings.HasPrefix(path, "["):
		inside, after, closed := strings.Cut(path[1:], "]")
		if closed && (inside == "" || inside == "*") {
			return step{index: anyElement}, after, nil
		}
		index, err := strconv.Atoi(inside)
		if !closed || err != nil || index < 0 {
			return step{}, "", errors.New("an index must look like [0] or [*]")
		}
		return step{index: index}, after, nil
	}
	end := strings.IndexAny(path+".", ".["+operatorStarts)
	if end == 0 {
		return step{}, "", errors.New("a name is missing in the path")
	}
	return step{name: strings.TrimSpace(path[:end]), index: byName}, path[end:], nil
}

func (f *Field) setOperand(text string) error {
	f.quoted = strings.HasPrefix(text, `"`)
	if f.quoted && json.Unmarshal([]byte(text), &text) != nil {
		return errQuotes
	}
	if len(text) >= 2 && !f.quoted && strings.HasPrefix(text, "'") && strings.HasSuffix(text, "'") {
		text, f.quoted = text[1:len(text)-1], true
	}
	f.operand = []byte(text)
	f.numeric = !f.quoted && f.number.parse(f.operand)
	f.isTime = !f.quoted && f.time.UnmarshalText(f.operand) == nil
	isEquality := f.operator == "=" || f.operator == "=="
	f.spelledOut = f.operator == "~" || isEquality && !f.numeric && !f.isTime
	return nil
}
