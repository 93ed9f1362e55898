package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// JSON is a value of a JSON file, with its place, so that a caller's errors can name the line.
type JSON struct {
	Line   int
	Text   string           // as written
	Fields map[string]*JSON // non-nil for an object
	Items  []*JSON          // non-nil for an array
}

// ParseJSON parses a file that holds one value. A repeated field or a second value is an error, because
// ignoring either would drop part of the file.
func ParseJSON(data []byte) (*JSON, error) {
	text, err := Decode(data)
	if err != nil {
		return nil, err
	}
	if Trim(text) == "" {
		return nil, &Error{Reason: "the file is empty"}
	}
	// This also bounds the depth of the recursion below.
	if e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		return nil, explainSyntax(text, e)
	}
	p := jsonParser{text: text, decoder: json.NewDecoder(strings.NewReader(text)), line: 1}
	p.decoder.UseNumber()
	return p.value()
}

// explainSyntax names the usual mistakes of a file that was typed or pasted.
func explainSyntax(text string, e *json.SyntaxError) error {
	r, size := utf8.DecodeLastRuneInString(text[:e.Offset]) // The offset follows the wrong character.
	at, reason := int(e.Offset)-size, e.Error()
	before := strings.TrimRight(text[:at], " \t\n")
	switch {
	case strings.HasPrefix(reason, "unexpected end"):
		reason = "the file ends before all brackets are closed"
	case (r == ']' || r == '}') && strings.HasSuffix(before, ","):
		at, reason = len(before), fmt.Sprintf("trailing comma before %q", r)
	case r == '#' || r == '/':
		reason = "JSON does not allow comments"
	case strings.ContainsRune("'“”„‘’", r):
		reason = fmt.Sprintf("found %c; JSON needs straight double quotes", r)
	case r >= utf8.RuneSelf:
		reason = fmt.Sprintf("unexpected character %#U", r)
	}
	return &Error{Line: lineAt(text, at), Reason: reason}
}

type jsonParser struct {
	text         string
	decoder      *json.Decoder
	line, offset int // where the latest value starts
}

func (p *jsonParser) value() (*JSON, error) {
	start := len(p.text) - len(strings.TrimLeft(p.text[p.decoder.InputOffset():], " \t\n,:"))
	p.line, p.offset = p.line+strings.Count(p.text[p.offset:start], "\n"), start
	v := &JSON{Line: p.line}
	token, err := p.decoder.Token()
	switch token {
	case json.Delim('{'):
		v.Fields = map[string]*JSON{}
		err = p.members(v)
	case json.Delim('['):
		v.Items = []*JSON{}
		err = p.members(v)
	}
	if err != nil {
		return nil, err
	}
	v.Text = p.text[start:p.decoder.InputOffset()]
	return v, nil
}

// members reads the rest of an object or an array.
func (p *jsonParser) members(parent *JSON) error {
	for p.decoder.More() {
		v, err := p.value()
		if err != nil {
			return err
		}
		if parent.Items != nil {
			parent.Items = append(parent.Items, v)
			continue
		}
		name, _ := v.AsString()
		if earlier := parent.Fields[name]; earlier != nil {
			return &Error{Line: v.Line, Reason: fmt.Sprintf("field %q is already set on line %d", name, earlier.Line)}
		}
		if parent.Fields[name], err = p.value(); err != nil {
			return err
		}
	}
	_, err := p.decoder.Token()
	return err
}

// AsString returns the value if it is a string.
func (v *JSON) AsString() (s string, ok bool) {
	ok = v.Text[0] == '"' && json.Unmarshal([]byte(v.Text), &s) == nil
	return s, ok
}

// Compact returns the value's text on one line.
func (v *JSON) Compact() string {
	var b bytes.Buffer
	_ = json.Compact(&b, []byte(v.Text)) // it has been parsed
	return b.String()
}
