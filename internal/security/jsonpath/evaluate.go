package jsonpath

import (
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/kalda/kalda/internal/security/javaregex"
)

// Path leads to one value. Each step is a member's name or an array's index.
type Path []any

// Lookup returns the value at the path.
func (p Path) Lookup(document any) (value any, found bool) {
	value = document
	for _, step := range p {
		switch step := step.(type) {
		case string:
			object, _ := value.(map[string]any)
			value, found = object[step]
		case int:
			array, _ := value.([]any)
			found = step < len(array)
			if found {
				value = array[step]
			}
		}
		if !found {
			return nil, false
		}
	}
	return value, true
}

// Text converts a value as Java does; it is empty for null, arrays and objects. It fails for numbers other
// than 64-bit integers, which Java rounds and formats in its own way.
func Text(value any) (text string, ok bool) {
	switch value := value.(type) {
	case string:
		return value, true
	case bool:
		return strconv.FormatBool(value), true
	case json.Number:
		n, err := value.Int64()
		return strconv.FormatInt(n, 10), err == nil
	}
	return "", true
}

// Filter is a condition on a JSON object.
type Filter struct{ root condition }

// Matches reports whether the object meets the condition.
func (f *Filter) Matches(object map[string]any) bool {
	e := &evaluation{object: object}
	matched := f.root(e)
	return matched && !e.failed
}

type evaluation struct {
	object map[string]any
	// failed makes the whole filter false, whatever negations surround the cause. It is set where Jayway throws
	// an exception, as for 'a' nin @.missing, and where Jayway's result is not known.
	failed bool
}

type (
	condition func(*evaluation) bool
	operator  func(e *evaluation, left, right any) bool
)

func (e *evaluation) require(ok bool) { e.failed = e.failed || !ok }

func exists(path Path) condition {
	return func(e *evaluation) bool {
		_, found := path.Lookup(e.object)
		return found
	}
}

// resolve returns an operand's value. A missing claim is null.
func (e *evaluation) resolve(operand any) any {
	if path, isPath := operand.(Path); isPath {
		operand, _ = path.Lookup(e.object)
	}
	return operand
}

func operatorNamed(name string) operator {
	return map[string]operator{
		"==": (*evaluation).equal, "!=": not((*evaluation).equal),
		"<": ordered(-1), "<=": ordered(-1, 0), ">": ordered(1), ">=": ordered(0, 1),
		"in": (*evaluation).in, "nin": not((*evaluation).in),
		"subsetof": overlap(func(shared, all int) bool { return shared == all }),
		"anyof":    overlap(func(shared, _ int) bool { return shared > 0 }),
		"noneof":   overlap(func(shared, _ int) bool { return shared == 0 }),
		"contains": (*evaluation).contains, "size": (*evaluation).hasSize, "empty": (*evaluation).isEmpty,
	}[name]
}

func not(op operator) operator {
	return func(e *evaluation, left, right any) bool { return !op(e, left, right) }
}

func (e *evaluation) text(value any) string {
	text, ok := Text(value)
	e.require(ok)
	return text
}

var decimal = atStart(`[+-]?(\p{Nd}+\.?\p{Nd}*|\.\p{Nd}+)([eE][+-]?\p{Nd}+)?$`)

// number returns nil unless the value is a number, or a string that holds one.
func (e *evaluation) number(value any) *big.Float {
	const precision, maxDigits = 256, 64
	text, _ := value.(string)
	if n, isNumber := value.(json.Number); isNumber {
		text = n.String()
	}
	if !decimal().MatchString(text) {
		return nil
	}
	n, _, err := big.ParseFloat(text[:min(len(text), maxDigits)], 10, precision, big.ToNearestEven)
	e.require(err == nil && len(text) <= maxDigits)
	return n
}

// equal converts between strings and numbers, to the type of the left side.
func (e *evaluation) equal(left, right any) bool {
	switch left := left.(type) {
	case json.Number:
		a, b := e.number(left), e.number(right)
		return a != nil && b != nil && a.Cmp(b) == 0
	case ambiguous:
		e.require(right != left && right != string(left))
	case string:
		e.require(right != ambiguous(left))
		if _, isNumber := right.(json.Number); isNumber {
			return left == e.text(right)
		}
	}
	return reflect.DeepEqual(left, right)
}

func javaChars(text string) []uint16 { return utf16.Encode([]rune(text)) }

// ordered returns an operator that holds if comparing two numbers or two strings has one of the results.
func ordered(results ...int) operator {
	return func(e *evaluation, left, right any) bool {
		if reflect.TypeOf(left) != reflect.TypeOf(right) {
			return false
		}
		if text, isString := left.(string); isString {
			return slices.Contains(results, slices.Compare(javaChars(text), javaChars(e.text(right))))
		}
		a, b := e.number(left), e.number(right)
		return a != nil && b != nil && slices.Contains(results, a.Cmp(b))
	}
}

// ambiguous is a string in an array that Jayway may take for a path or for JSON. An evaluation fails if its
// result depends on that.
type ambiguous string

var looksLikeSyntax = atStart(`(?s)[\x00- ]*([@$]([.\[].*)?|\[.*\]|\{.*\})[\x00- ]*$`)

// elements returns those of an array. An object merely is no array, whereas any other value is an error.
func (e *evaluation) elements(value any) (elements []any, isArray bool) {
	array, isArray := value.([]any)
	_, isObject := value.(map[string]any)
	e.require(isArray || isObject)
	for _, element := range array {
		switch element := element.(type) {
		case string:
			elements = append(elements, e.stringElement(element))
		case []any, map[string]any:
			e.failed = true
		default:
			elements = append(elements, element)
		}
	}
	return elements, isArray
}

// stringElement reads a string in an array as if it were written in the filter, which is what Jayway does.
func (e *evaluation) stringElement(text string) any {
	e.require(!strings.Contains(text, `\u`))
	if looksLikeSyntax().MatchString(text) {
		return ambiguous(unescape(text))
	}
	if last := len(text) - 1; last > 0 && text[0] == text[last] && strings.Contains(`'"`, text[:1]) {
		text = text[1:last]
	}
	return unescape(text)
}

func (e *evaluation) isAmong(value any, elements []any) bool {
	return slices.ContainsFunc(elements, func(element any) bool { return e.equal(value, element) })
}

func (e *evaluation) in(left, right any) bool {
	elements, _ := e.elements(right)
	return e.isAmong(left, elements)
}

// overlap returns an operator on two arrays. holds is told how many of the left elements are on the right.
func overlap(holds func(shared, all int) bool) operator {
	return func(e *evaluation, left, right any) bool {
		others, isArray := e.elements(right)
		if !isArray {
			return false
		}
		elements, isArray := e.elements(left)
		shared := 0
		for _, element := range elements {
			if e.isAmong(element, others) {
				shared++
			}
		}
		return isArray && holds(shared, len(elements))
	}
}

func (e *evaluation) contains(left, right any) bool {
	switch left := left.(type) {
	case string:
		part, isString := right.(string)
		return isString && strings.Contains(left, part)
	case []any:
		return e.in(right, left)
	}
	return false
}

// length returns -1 for an object, as Jayway does.
func length(value any) (n int, hasLength bool) {
	switch value := value.(type) {
	case string:
		return len(javaChars(value)), true
	case []any:
		return len(value), true
	case map[string]any:
		return -1, true
	}
	return 0, false
}

func (e *evaluation) hasSize(left, right any) bool {
	n, hasLength := length(left)
	_, isNumber := right.(json.Number)
	return hasLength && isNumber && strconv.Itoa(n) == e.text(right)
}

func (e *evaluation) isEmpty(left, right any) bool {
	n, hasLength := length(left)
	if !hasLength {
		return false
	}
	want, isBool := right.(bool)
	e.require(isBool && n >= 0)
	return (n == 0) == want
}

// matches reports whether the whole value, or any whole element of it, matches.
func (e *evaluation) matches(value any, regex *javaregex.Pattern) bool {
	switch value := value.(type) {
	case []any:
		elements, _ := e.elements(value)
		return slices.ContainsFunc(elements, func(element any) bool { return e.matches(element, regex) })
	case ambiguous:
		e.require(e.matches(string(value), regex) == e.matches("", regex))
	}
	matched, err := regex.Matches(e.text(value))
	e.require(err == nil)
	return matched
}
