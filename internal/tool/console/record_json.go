package console

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/textfile"
)

// This file holds the format that `kalda consume --json` writes and `kalda produce --json` reads. Bytes that
// are not UTF-8 go into a field with another name, so that no reader can take them for text.

type jsonRecord struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Timestamp int64  `json:"timestamp"`
	jsonPair
	Headers []jsonPair `json:"headers"`
}

// jsonPair is the key and the value of a record or a header.
type jsonPair struct {
	Key         any    `json:"key,omitempty"`
	KeyBase64   []byte `json:"key_base64,omitempty"`
	Value       any    `json:"value,omitempty"`
	ValueBase64 []byte `json:"value_base64,omitempty"`
}

func encodePair(key, value []byte) (p jsonPair) {
	p.Key, p.KeyBase64 = textOrBinary(key)
	p.Value, p.ValueBase64 = textOrBinary(value)
	return p
}

func textOrBinary(data []byte) (text any, binary []byte) {
	switch {
	case data == nil:
		return json.RawMessage("null"), nil
	case utf8.Valid(data):
		return string(data), nil
	}
	return nil, data
}

// recordJSONFormatter prints each record as one line of JSON.
type recordJSONFormatter struct{}

func (recordJSONFormatter) write(w io.Writer, r *kgo.Record) error {
	record := jsonRecord{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(),
		jsonPair: encodePair(r.Key, r.Value), Headers: []jsonPair{},
	}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, encodePair([]byte(h.Key), h.Value))
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(record)
}

// maxJSONBytes limits a JSON value that spans several lines.
const maxJSONBytes = 256 << 20

// jsonRecordReader reads records, or arrays of them. Each begins on a new line, and may span several.
type jsonRecordReader struct {
	use func(*kgo.Record) error

	pending             []byte // the lines of an incomplete value
	firstLine, lastLine int    // of pending
	depth               int    // the brackets that are open in pending
}

// readJSONRecords calls use with each record as soon as it is complete. It stops at the first error.
func readJSONRecords(in io.Reader, use func(*kgo.Record) error) error {
	r := &jsonRecordReader{use: use}
	err := forEachJSONLine(in, r.addLine)
	if err == nil && len(r.pending) > 0 {
		return r.parsePending()
	}
	return err
}

func (r *jsonRecordReader) addLine(number int, line []byte) error {
	if !utf8.Valid(line) {
		return fmt.Errorf("line %d is not UTF-8; convert the file, or put binary data into value_base64", number)
	}
	if len(r.pending) == 0 {
		r.firstLine, r.lastLine = number, number
	}
	lineBreaks := number - r.lastLine
	if len(r.pending)+lineBreaks+len(line) > maxJSONBytes {
		return fmt.Errorf("line %d: the JSON does not end within %d MiB; write one record on each line",
			r.firstLine, maxJSONBytes>>20)
	}
	r.pending = append(r.pending, bytes.Repeat([]byte("\n"), lineBreaks)...)
	r.pending = append(r.pending, line...)
	r.lastLine = number
	opened, inString := countBrackets(line)
	r.depth += opened
	if r.depth > 0 && !inString { // An open string is an error, which need not wait for more input.
		return nil
	}
	return r.parsePending()
}

// countBrackets returns how many more brackets a line opens than it closes, and whether it ends in a string.
func countBrackets(line []byte) (opened int, inString bool) {
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			opened++
		case c == '}' || c == ']':
			opened--
		}
	}
	return opened, inString
}

func (r *jsonRecordReader) parsePending() error {
	value, err := textfile.ParseJSON(r.pending)
	if e, ok := errors.AsType[*textfile.Error](err); ok {
		return fmt.Errorf("line %d: invalid JSON: %s", r.firstLine+max(e.Line-1, 0), e.Reason)
	}
	if err != nil {
		return fmt.Errorf("line %d: %w", r.firstLine, err)
	}
	r.pending, r.depth = r.pending[:0], 0
	objects := value.Items
	if objects == nil {
		objects = []*textfile.JSON{value}
	}
	for _, object := range objects {
		record, err := decodeJSONRecord(object)
		if err == nil {
			err = r.use(record)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", r.firstLine+object.Line-1, err)
		}
	}
	return nil
}

// decodeJSONRecord ignores the fields that say where and when the original was written.
func decodeJSONRecord(object *textfile.JSON) (*kgo.Record, error) {
	key, value, err := decodePair(object, "headers", "topic", "partition", "offset", "timestamp")
	if err != nil {
		return nil, err
	}
	record := &kgo.Record{Key: key, Value: value}
	headers := object.Fields["headers"]
	if headers == nil || headers.Text == "null" {
		return record, nil
	}
	if headers.Items == nil {
		return nil, errors.New(`"headers" must be a list, such as [{"key": "trace", "value": "1"}]`)
	}
	for i, header := range headers.Items {
		key, value, err := decodePair(header)
		if err != nil {
			return nil, fmt.Errorf("header %d: %w", i+1, err)
		}
		if key == nil {
			return nil, fmt.Errorf("header %d has no key", i+1)
		}
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	return record, nil
}

// decodePair refuses a missing or misspelt value, because a null deletes its key from a compacted topic.
func decodePair(object *textfile.JSON, otherFields ...string) (key, value []byte, err error) {
	if object.Fields == nil {
		return nil, nil, errors.New(`expected an object, such as {"key": "k", "value": "v"}`)
	}
	known := append([]string{"key", "key_base64", "value", "value_base64"}, otherFields...)
	for _, name := range slices.Sorted(maps.Keys(object.Fields)) {
		if !slices.Contains(known, name) {
			return nil, nil, fmt.Errorf("unknown field %.40q; the fields are %s", name, strings.Join(known, ", "))
		}
	}
	if object.Fields["value"] == nil && object.Fields["value_base64"] == nil {
		return nil, nil, errors.New(`the field "value" is missing; for a null, write "value": null`)
	}
	if key, err = decodeBytes(object, "key"); err != nil {
		return nil, nil, err
	}
	value, err = decodeBytes(object, "value")
	return key, value, err
}

// decodeBytes returns nil for a field that is null or absent. A number, object or list stands for its text.
func decodeBytes(object *textfile.JSON, name string) ([]byte, error) {
	plain, encoded := object.Fields[name], object.Fields[name+"_base64"]
	hasPlain := plain != nil && plain.Text != "null"
	hasEncoded := encoded != nil && encoded.Text != "null"
	switch {
	case hasPlain && hasEncoded:
		return nil, fmt.Errorf("both %[1]s and %[1]s_base64 are set", name)
	case hasEncoded:
		text, isString := encoded.AsString()
		data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\n"))
		if err != nil || !isString {
			return nil, fmt.Errorf("%s_base64 is not a string in standard Base64", name)
		}
		return data, nil
	case !hasPlain:
		return nil, nil
	}
	text, isString := plain.AsString()
	if !isString {
		return []byte(plain.Compact()), nil
	}
	if strings.ContainsRune(text, utf8.RuneError) && hasLoneSurrogate(plain.Text) {
		return nil, fmt.Errorf("the %[1]s has half of a surrogate pair; put binary data into %[1]s_base64", name)
	}
	return []byte(text), nil
}

// wellFormedString matches the JSON strings in which surrogates are escaped only in pairs.
var wellFormedString = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^([^\\]|\\[^u]|\\u([^d]|d[0-7]|d[89ab]..\\ud[c-f]))*$`)
})

// hasLoneSurrogate reports whether encoding/json would silently replace an escape by U+FFFD.
func hasLoneSurrogate(quoted string) bool { return !wellFormedString().MatchString(quoted) }
