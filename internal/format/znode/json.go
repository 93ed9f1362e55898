package znode

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/format/record"
)

// NodeID is a broker.id; -1 is none.
type NodeID = record.NodeID

// ErrMalformed reports a znode whose name or body does not follow Kafka's layout.
var ErrMalformed = errors.New("malformed znode")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}

// encodeJSON encodes one of this package's bodies. Like Apache, it does not escape the "<" of "<default>".
func encodeJSON(body any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(body); err != nil {
		panic(err) // Bodies consist of strings, integers, lists and maps.
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}

func decodeJSON(data []byte, body any) error {
	err := json.Unmarshal(data, body)
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return malformed("invalid JSON at byte %d of %d", e.Offset, len(data))
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && e.Field != "" {
		return malformed("%q has a value of the wrong type or range", e.Field)
	}
	return malformed("not the expected JSON object")
}

// nonNil makes an absent list encode as [], because Apache's parsers reject null.
func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
