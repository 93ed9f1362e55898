package schemalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"
)

// eachField calls visit with each name and value of an object, as they are written. Package json keeps
// unknown fields only by decoding into a map, which would scan and copy every schema's text twice more.
func eachField(object []byte, visit func(name, value []byte) error) error {
	object = bytes.TrimSpace(object)
	if !json.Valid(object) || object[0] != '{' {
		return errors.New("the value is not a JSON object")
	}
	var name []byte // with its quotes
	depth, start := 0, 1
	for i := 1; i < len(object); i++ {
		switch c := object[i]; {
		case c == '"':
			for i++; object[i] != '"'; i++ {
				if object[i] == '\\' {
					i++
				}
			}
		case c == '{' || c == '[':
			depth++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
		case depth == 0 && c == ':':
			name, start = bytes.TrimSpace(object[start:i]), i+1
		case depth == 0 && name != nil && (c == ',' || c == '}'):
			if err := visit(name[1:len(name)-1], bytes.TrimSpace(object[start:i])); err != nil {
				return err
			}
			start = i + 1
		}
	}
	return nil
}

// decodeString is json.Unmarshal for valid JSON, without garbage if the string has only common escapes.
func decodeString(raw []byte, to *string) error {
	if raw[0] != '"' || !utf8.Valid(raw) {
		return json.Unmarshal(raw, to)
	}
	text := make([]byte, 0, 4096) // Most fit on the stack.
	for i := 1; i < len(raw)-1; i++ {
		c := raw[i]
		if c == '\\' {
			i++
			escape := strings.IndexByte(`"\nt`, raw[i])
			if escape < 0 {
				return json.Unmarshal(raw, to)
			}
			c = "\"\\\n\t"[escape]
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
