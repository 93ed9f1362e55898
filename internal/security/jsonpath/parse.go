// Package jsonpath evaluates paths and filters on a token's claims, in the dialect of Jayway's JsonPath 2.9.
// Strimzi's OAuth options are written in it, and it differs from RFC 9535 in syntax and in results.
//
// A filter decides who may log in, so this package never guesses. It does not parse what it does not
// implement: wildcards, scans, slices, nested filters and functions. Documents must be decoded with
// json.Number. The tests of the package strimzi compare the results with Jayway's.
package jsonpath

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/security/javaregex"
)

// maxLength bounds an expression, and with it the depth of recursion.
const maxLength = 16 << 10

type pattern func() *regexp.Regexp

func atStart(expr string) pattern {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:` + expr + `)`) })
}

var (
	memberToken   = atStart(`\.([\pL\pN_:/-]+)|\.?\[ *'([^'\\,]+)' *\]|\.?\[ *"([^"\\,]+)" *\]`)
	indexToken    = atStart(`\.?\[(\d{1,6})\]`)
	operatorToken = atStart(` *([<>=~!]+)| +([a-zA-Z]+) `)
	stringToken   = atStart(`'((?:[^'\\]|\\[^u])*)'|"((?:[^"\\]|\\[^u])*)"`)
	numberToken   = atStart(`(-?(?:0|[1-9]\d{0,17})(?:\.\d{1,15})?)`)
	regexToken    = atStart(`/((?:[^/\\]|\\.)+)/`)
	flagsToken    = atStart(`([ims]+)`)
)

// parser keeps its first error, and consumes nothing after it. As in Jayway, only a space is white space.
type parser struct {
	text, rest string
	err        error
}

func newParser(text string) *parser {
	p := &parser{text: text, rest: text}
	if len(text) > maxLength {
		p.fail("an expression of at most 16 KiB")
	}
	return p
}

// fail does not quote the text, which is part of a JAAS entry.
func (p *parser) fail(expected string) {
	if p.err == nil {
		p.err = fmt.Errorf("invalid or unsupported JsonPath: expected %s after %d bytes",
			expected, len(p.text)-len(p.rest))
	}
	p.rest = ""
}

func (p *parser) skipSpaces() { p.rest = strings.TrimLeft(p.rest, " ") }

func (p *parser) accept(symbol string) (found bool) {
	p.skipSpaces()
	p.rest, found = strings.CutPrefix(p.rest, symbol)
	return found
}

func (p *parser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail(symbol)
	}
}

// scan consumes a token, and returns the text of its capturing group.
func (p *parser) scan(token pattern) (text string, found bool) {
	groups := token().FindStringSubmatch(p.rest)
	if groups == nil {
		return "", false
	}
	p.rest = p.rest[len(groups[0]):]
	return strings.Join(groups[1:], ""), true
}

func (p *parser) finish() error {
	p.skipSpaces()
	if p.rest != "" {
		p.fail("the end")
	}
	return p.err
}

// ParsePath parses the path to one value, such as $.user.name or ['user.info'].['emails'][0].
func ParsePath(text string) (Path, error) {
	p := newParser(text)
	if !p.accept("$") && !strings.HasPrefix(p.rest, "[") {
		p.rest = "." + p.rest
	}
	path := p.members()
	for {
		digits, found := p.scan(indexToken)
		if !found {
			break
		}
		index, _ := strconv.Atoi(digits)
		path = append(path, index)
		path = append(path, p.members()...)
	}
	if len(path) == 0 {
		p.fail("a claim's name")
	}
	return path, p.finish()
}

func (p *parser) members() (path Path) {
	for {
		name, found := p.scan(memberToken)
		if !found {
			return path
		}
		path = append(path, name)
	}
}

// ParseFilter parses a condition, such as @.tenant == 'a' && 'kafka' in @.roles.
func ParseFilter(text string) (*Filter, error) {
	p := newParser(text)
	root := p.disjunction()
	if err := p.finish(); err != nil {
		return nil, err
	}
	return &Filter{root}, nil
}

func (p *parser) disjunction() condition {
	left := p.conjunction()
	if !p.accept("||") {
		return left
	}
	right := p.disjunction()
	return func(e *evaluation) bool { return left(e) || right(e) }
}

func (p *parser) conjunction() condition {
	left := p.term()
	if !p.accept("&&") {
		return left
	}
	right := p.conjunction()
	return func(e *evaluation) bool { return left(e) && right(e) }
}

func (p *parser) term() condition {
	if p.accept("(") {
		inner := p.disjunction()
		p.expect(")")
		return inner
	}
	if !p.accept("!") {
		return p.comparison()
	}
	var negated condition
	if p.accept("@") {
		negated = exists(p.claim()) // No operator may follow: Jayway ignores the "!" of !@.a == 1.
	} else {
		negated = p.term()
	}
	return func(e *evaluation) bool { return !negated(e) }
}

// claim reads the path after an "@". Jayway takes any other character that follows, even "&", as part of it.
func (p *parser) claim() Path {
	path := p.members()
	if len(path) == 0 || p.rest != "" && !strings.Contains(" <>=~!)", p.rest[:1]) {
		p.fail("a claim's name, and then a space or an operator")
	}
	return path
}

func (p *parser) comparison() condition {
	left := p.operand()
	name, found := p.scan(operatorToken)
	if path, isPath := left.(Path); isPath && !found {
		return exists(path)
	}
	if name == "=~" {
		regex := p.regex()
		return func(e *evaluation) bool { return e.matches(e.resolve(left), regex) }
	}
	compare := operatorNamed(strings.ToLower(name))
	if compare == nil {
		p.fail("one of == != < <= > >= =~ in nin subsetof anyof noneof contains size empty")
	}
	if _, isList := left.([]any); isList && (name == "==" || name == "!=") {
		p.fail("the list on the right side") // For Jayway, a list on the left equals nothing.
	}
	right := p.operand()
	return func(e *evaluation) bool { return compare(e, e.resolve(left), e.resolve(right)) }
}

// operand returns a Path or a JSON value.
func (p *parser) operand() any {
	if p.accept("@") {
		return p.claim()
	}
	if !p.accept("[") {
		return p.scalar()
	}
	list := []any{}
	for p.err == nil && !p.accept("]") {
		if len(list) > 0 {
			p.expect(",")
		}
		before := p.rest
		list = append(list, p.scalar())
		if strings.Contains(strings.TrimSuffix(before, p.rest), `\`) {
			p.fail("a list without backslashes") // Jayway has other escapes in lists.
		}
	}
	return list
}

func (p *parser) scalar() any {
	switch {
	case p.accept("true"):
		return true
	case p.accept("false"):
		return false
	case p.accept("null"):
		return nil
	}
	if text, found := p.scan(stringToken); found {
		return unescape(text)
	}
	digits, found := p.scan(numberToken)
	if !found {
		p.fail("a claim such as @.name, a quoted string, a number or a list")
	}
	return json.Number(digits)
}

func (p *parser) regex() *javaregex.Pattern {
	p.skipSpaces()
	expr, found := p.scan(regexToken)
	if flags, hasFlags := p.scan(flagsToken); hasFlags {
		expr = "(?" + flags + ")" + expr
	}
	regex, err := javaregex.CompileRule(expr)
	if !found || err != nil {
		p.fail("a regular expression between slashes")
	}
	return regex
}

// unescape decodes control characters such as \n, and drops the backslash before any other character.
func unescape(text string) string {
	var decoded strings.Builder
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '\\' && i+1 < len(text) {
			i++
			c = text[i]
			if control := strings.IndexByte("bfnrt", c); control >= 0 {
				c = "\b\f\n\r\t"[control]
			}
		}
		decoded.WriteByte(c)
	}
	return decoded.String()
}
