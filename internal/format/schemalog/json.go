package schemalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"unicode/utf8"
)

var errNoObject = errors.New("the value is not a JSON object with fields")

// eachField calls visit with each name and value of an object, as they are written. visit must validate the
// value. Package json would scan every schema's text three times, which is most of the time of a load.
func eachField(object []byte, visit func(name, value []byte) error) error {
	const space = " \t\r\n"
	rest, ok := bytes.CutPrefix(bytes.Trim(object, space), []byte("{"))
	for ok {
		name, colon, afterName := cutItem(rest)
		value, end, afterValue := cutItem(afterName)
		name = bytes.Trim(name, space)
		if colon != ':' || !json.Valid(name) || name[0] != '"' {
			break
		}
		if err := visit(name[1:len(name)-1], bytes.Trim(value, space)); err != nil {
			return err
		}
		if end == '}' && len(afterValue) == 0 {
			return nil
		}
		rest, ok = afterValue, end == ','
	}
	return errNoObject
}

// cutItem splits text around the delimiter after its first name or value. That is 0 if there is none.
func cutItem(text []byte) (item []byte, delimiter byte, rest []byte) {
	for i, depth := 0, 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			i = closingQuote(text, i)
		case c == '{' || c == '[':
			depth++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
		case depth == 0 && (c == ':' || c == ',' || c == '}'):
			return text[:i], c, text[i+1:]
		}
	}
	return text, 0, nil
}

// unescaped maps the second byte of a common escape to its meaning.
var unescaped = [256]byte{'"': '"', '\\': '\\', 'n': '\n', 't': '\t'}

// decodeString is json.Unmarshal, in one pass and without garbage if the string has only common escapes.
func decodeString(raw []byte, to *string) error {
	last := len(raw) - 1
	if last < 1 || raw[0] != '"' || raw[last] != '"' || !utf8.Valid(raw) {
		return json.Unmarshal(raw, to)
	}
	text := make([]byte, 0, 4096) // Most fit on the stack.
	for i := 1; i < last; i++ {
		c := raw[i]
		common := c >= ' ' && c != '"'
		if c == '\\' {
			i++
			c = unescaped[raw[i]]
			common = c != 0 && i < last
		}
		if !common {
			return json.Unmarshal(raw, to)
		}
		text = append(text, c)
	}
	*to = string(text)
	return nil
}

func decodeInt(raw []byte, to *int32) error {
	n, err := strconv.ParseInt(string(raw), 10, 32)
	*to = int32(n)
	return err
}

// canonicalJSON sorts keys, and drops white space and null fields. It returns nil for null.
func canonicalJSON(raw []byte) []byte {
	if raw == nil {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil || value == nil {
		return nil
	}
	dropNulls(value)
	return Marshal(value)
}

func dropNulls(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			dropNulls(item)
		}
	case map[string]any:
		for name, field := range value {
			if field == nil {
				delete(value, name)
			}
			dropNulls(field)
		}
	}
}

// Measure returns how many values a JSON text has at most, and how deeply they nest. It allocates nothing, so
// it can precede decoding, where a value of two bytes may take hundreds.
func Measure(text []byte) (values, depth int) {
	values = 1
	for i, level := 0, 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = closingQuote(text, i)
		case '{', '[':
			values++
			level++
			depth = max(depth, level)
		case '}', ']':
			level--
		case ',':
			values++
		}
	}
	return values, depth
}

// closingQuote returns where the string that opens at start ends, or a position beyond the text.
func closingQuote(text []byte, start int) int {
	i := start + 1
	for ; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}
