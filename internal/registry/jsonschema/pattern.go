package jsonschema

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dlclark/regexp2"
	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/security/javaregex"
)

const (
	maxPatternsSize = 64 << 10 // bytes of a schema's distinct patterns
	maxRepetitions  = 100_000
)

// pattern implements validator.Regexp.
type pattern struct {
	text string
	find func(text string) (bool, error) // fails only by a timeout
	work *budget
}

func (p *pattern) String() string               { return p.text }
func (p *pattern) MatchString(text string) bool { return p.work.match(p, text) }

// patternCompiler compiles the patterns of one schema, each once.
type patternCompiler struct {
	work  *budget
	known map[string]*pattern
	size  int
}

func (c *patternCompiler) compile(text string) (validator.Regexp, error) {
	if p := c.known[text]; p != nil {
		return p, nil
	}
	c.size += len(text)
	if c.size > maxPatternsSize {
		return nil, tooLarge(maxPatternsSize, "bytes of patterns")
	}
	if repeatsTooOften(text) {
		return nil, fmt.Errorf("%w: more than %d repetitions", schema.ErrLimit, maxRepetitions)
	}
	find, err := compileExpression(text)
	if err != nil {
		return nil, err
	}
	if c.known == nil {
		c.known = map[string]*pattern{}
	}
	c.known[text] = &pattern{text: text, find: find, work: c.work}
	return c.known[text], nil
}

// compileExpression tries ECMAScript's syntax, which the specification asks for, and then Java's.
func compileExpression(text string) (find func(string) (bool, error), err error) {
	ecma, err := regexp2.Compile(text, regexp2.ECMAScript|regexp2.Unicode)
	if err == nil {
		ecma.MatchTimeout = maxMatchTime
		return ecma.MatchString, nil
	}
	if _, javaErr := javaregex.CompileRule(text); javaErr != nil {
		return nil, err
	}
	anywhere, err := javaregex.CompileRule(`(?s:.*?)(?:` + text + `)(?s:.*)`)
	if err != nil {
		return nil, err
	}
	return anywhere.Matches, nil
}

// repeatsTooOften multiplies the minimum counts of nested repetitions. The engine takes memory for each, even
// if it matches no text, so "((){9999}){9999}" could take gigabytes before its time is up. Comments
// inside a pattern can hide the nesting from this estimate; then only the timeout applies.
func repeatsTooOften(text string) bool {
	var enclosing []int64
	largest, last := int64(1), int64(1) // in the current group, and for the last atom
	inClass := false
	for i := 0; i < len(text) && largest <= maxRepetitions; i++ {
		switch c := text[i]; {
		case c == '\\':
			i, last = i+1, 1
		case inClass || c == '[':
			inClass, last = c != ']', 1
		case c == '(':
			enclosing = append(enclosing, largest)
			largest, last = 1, 1
		case c == ')' && len(enclosing) > 0:
			top := len(enclosing) - 1
			last, largest, enclosing = largest, enclosing[top], enclosing[:top]
		case c == '{':
			end := len(text) - len(strings.TrimLeft(text[i+1:], "0123456789"))
			count, _ := strconv.ParseInt(text[i+1:end], 10, 32) // Out of range, it is the maximum.
			last *= max(count, 1)
		case c > ' ': // The flag x ignores white space.
			last = 1
		}
		largest = max(largest, last)
	}
	return largest > maxRepetitions
}
