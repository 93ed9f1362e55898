// Package schemalog reads and writes the records of _schemas, in the format of Confluent's schema registry.
// Keys and values are JSON objects, and a null value deletes its key.
package schemalog

import (
	"bytes"
	"encoding/json"
)

// Topic holds the registry's state in its only partition.
const Topic = "_schemas"

// A Produce request with this client id and these acks is a conditional append. It is like one with acks=all,
// but fails with OFFSET_OUT_OF_RANGE unless the batch's base offset is the end of the log, and its leader
// epoch the current one. A broker that does not know this appends nothing, and answers INVALID_REQUIRED_ACKS.
const (
	ClientID        = "kalda-schema-registry"
	ConditionalAcks = 0x4b01
)

// The values of Key.Type.
const (
	TypeSchema        = "SCHEMA"
	TypeConfig        = "CONFIG"
	TypeMode          = "MODE"
	TypeDeleteSubject = "DELETE_SUBJECT"
	TypeClearSubject  = "CLEAR_SUBJECT"
	TypeContext       = "CONTEXT"
	TypeNoop          = "NOOP"
)

// Record is a record of the topic. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// Key is the meaning of a record's key, which servers have spelled in several ways.
type Key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject,omitempty"` // empty for the global config and mode
	Version int32  `json:"version,omitempty"`
	Tenant  string `json:"tenant,omitempty"`
	Context string `json:"context,omitempty"`
	// HighestIDOf is Kalda's addition. It names a context in a NOOP record, which other registries skip. The
	// record's value is a HighestID.
	HighestIDOf string `json:"kaldaHighestId,omitempty"`
}

// DecodeKey reads a key in any spelling.
func DecodeKey(b []byte) (k Key, err error) {
	err = json.Unmarshal(b, &k)
	return k, err
}

// Encode returns the current spelling of the key.
func (k Key) Encode() []byte {
	spelled := struct {
		Key
		Magic int `json:"magic"`
	}{Key: k}
	if k.Type == TypeSchema {
		spelled.Magic = 1
	}
	return Marshal(spelled)
}

// HighestID remembers the highest id of a context after its schema is gone.
type HighestID struct {
	Format int   `json:"format"` // HighestIDFormat; later formats may only add fields
	ID     int32 `json:"id"`
}

// HighestIDFormat is the version of HighestID that this release writes.
const HighestIDFormat = 1

// DeleteSubject soft-deletes a subject's versions up to Version.
type DeleteSubject struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// ContextRecord returns the record from which Confluent's server lists a context.
func ContextRecord(context string) Record {
	key := Key{Type: TypeContext, Tenant: "default", Context: context}
	return Record{key.Encode(), Marshal(map[string]string{"tenant": key.Tenant, "context": context})}
}

// Settings is the value of a CONFIG or MODE record, with all of its fields, known or not.
type Settings map[string]json.RawMessage

// Text returns the value of a field that is a string, and else the field's JSON. It is empty for null.
func (s Settings) Text(name string) (text string) {
	raw := s[name]
	if raw != nil && json.Unmarshal(raw, &text) != nil {
		return string(raw)
	}
	return text
}

// Marshal returns the JSON form of a value that has one. Like Java's encoder, it does not escape HTML.
func Marshal(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic(err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
