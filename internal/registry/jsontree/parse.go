package jsontree

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The limits on one text. Those on depth and numbers are Jackson's too.
const (
	MaxDepth        = 1000
	maxValues       = 500_000
	maxNumberLength = 1000
)

// Parse reads a text that holds one value. Errors name the line and column.
func Parse(text string) (*Value, error) { return (&parser{text: text}).document() }

// ParseWithComments is Parse for a text that may hold both kinds of Java's comments, except at its end.
func ParseWithComments(text string) (*Value, error) {
	return (&parser{text: text, comments: true}).document()
}

type parser struct {
	text     string
	comments bool
	offset   int
	values   int
}

func (p *parser) document() (*Value, error) {
	v, err := p.value(0)
	if err != nil {
		return nil, err
	}
	p.comments = false
	p.skipSpace()
	if p.offset < len(p.text) {
		return nil, p.expected("the end of the text")
	}
	return v, nil
}

func (p *parser) expected(what string) error {
	if p.offset == len(p.text) {
		return ErrorAt(p.text, p.offset, "expected %s, but the text ends", what)
	}
	return ErrorAt(p.text, p.offset, "expected %s, found %.12q", what, p.text[p.offset:])
}

func (p *parser) exceeds(limit int, unit string) error {
	return ErrorAt(p.text, p.offset, "%w: more than %d %s", schema.ErrLimit, limit, unit)
}

func (p *parser) skipSpace() {
	for p.offset < len(p.text) {
		rest := p.text[p.offset:]
		length := 0
		switch {
		case rest[0] == ' ' || rest[0] == '\n' || rest[0] == '\t' || rest[0] == '\r':
			length = 1
		case p.comments && strings.HasPrefix(rest, "//"):
			length = strings.IndexAny(rest, "\r\n")
		case p.comments && strings.HasPrefix(rest, "/*"):
			if body, _, closed := strings.Cut(rest[2:], "*/"); closed {
				length = len(body) + len("/**/")
			}
		}
		if length <= 0 {
			return
		}
		p.offset += length
	}
}

// accept consumes c if it is the next token.
func (p *parser) accept(c byte) bool {
	p.skipSpace()
	if p.offset == len(p.text) || p.text[p.offset] != c {
		return false
	}
	p.offset++
	return true
}

func (p *parser) value(depth int) (v *Value, err error) {
	p.skipSpace()
	p.values++
	v = &Value{Offset: p.offset}
	switch {
	case depth > MaxDepth:
		err = p.exceeds(MaxDepth, "levels of nesting")
	case p.values > maxValues:
		err = p.exceeds(maxValues, "values")
	case p.accept('"'):
		v.Kind = String
		v.Text, err = p.restOfString()
	case p.accept('{'):
		v.Kind = Object
		err = p.members(v, depth+1)
	case p.accept('['):
		v.Kind = Array
		err = p.items(v, depth+1)
	default:
		err = p.literal(v)
	}
	return v, err
}

func (p *parser) items(array *Value, depth int) error {
	for !p.accept(']') {
		if len(array.Children) > 0 && !p.accept(',') {
			return p.expected("',' or ']'")
		}
		item, err := p.value(depth)
		if err != nil {
			return err
		}
		array.Children = append(array.Children, item)
	}
	return nil
}

func (p *parser) members(object *Value, depth int) error {
	for !p.accept('}') {
		if len(object.Children) > 0 && !p.accept(',') {
			return p.expected("',' or '}'")
		}
		if !p.accept('"') {
			return p.expected("a key in double quotes")
		}
		key, err := p.restOfString()
		if err != nil {
			return err
		}
		if !p.accept(':') {
			return p.expected("':'")
		}
		member, err := p.value(depth)
		if err != nil {
			return err
		}
		member.Key = key
		object.set(member)
	}
	return nil
}

// restOfString reads a string whose opening quote has been consumed.
func (p *parser) restOfString() (string, error) {
	start, verbatim := p.offset, true
	for ; p.offset < len(p.text) && p.text[p.offset] != '"'; p.offset++ {
		c := p.text[p.offset]
		if c < ' ' || c == '\\' || c >= utf8.RuneSelf {
			verbatim = false
		}
		if c == '\\' {
			p.offset++
		}
	}
	if p.offset >= len(p.text) {
		return "", ErrorAt(p.text, start-1, "the string has no closing quote")
	}
	p.offset++
	if verbatim {
		return p.text[start : p.offset-1], nil
	}
	quoted := []byte(p.text[start-1 : p.offset])
	if !utf8.Valid(quoted) {
		return "", ErrorAt(p.text, start-1, "the string is not UTF-8")
	}
	var content string
	if err := json.Unmarshal(quoted, &content); err != nil {
		return "", ErrorAt(p.text, start-1, "%w", err)
	}
	return content, nil
}

func (p *parser) literal(v *Value) error {
	v.Text = p.text[p.offset:]
	if end := strings.IndexAny(v.Text, ",:[]{}\"/ \t\r\n"); end >= 0 {
		v.Text = v.Text[:end]
	}
	switch {
	case v.Text == "null":
		v.Kind = Null
	case v.Text == "true" || v.Text == "false":
		v.Kind = Boolean
	case !json.Valid([]byte(v.Text)):
		return p.expected("a JSON value")
	case len(v.Text) > maxNumberLength:
		return p.exceeds(maxNumberLength, "characters in a number")
	default:
		v.Kind = Number
	}
	p.offset += len(v.Text)
	return nil
}
