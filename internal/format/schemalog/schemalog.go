// Package schemalog reads and writes the records of _schemas, in the format of Confluent's schema registry.
// Keys and values are JSON objects, and a null value deletes its key.
package schemalog

import (
	"bytes"
	"encoding/json"
	"io"
)

// Topic holds the registry's state in its only partition. The name is fixed, because mirrors, backups and
// brokers without a registry must recognize the topic too.
const Topic = "_schemas"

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
	// RetiredID is Kalda's addition. It names an id of Context in a NOOP record, which other registries skip.
	// The record's value is a Retired.
	RetiredID int32 `json:"kaldaRetiredId,omitempty"`
}

// DecodeKey reads a key in any spelling.
func DecodeKey(b []byte) (k Key, err error) {
	err = json.Unmarshal(b, &k)
	return k, err
}

// IsKnown reports whether the key has one of the types above.
func (k Key) IsKnown() bool {
	switch k.Type {
	case TypeSchema, TypeConfig, TypeMode, TypeDeleteSubject, TypeClearSubject, TypeContext, TypeNoop:
		return true
	}
	return false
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

// Retired remembers which schema an id has named, after a permanent deletion.
type Retired struct {
	Format int    `json:"format"` // later formats may only add fields
	Type   string `json:"schemaType,omitempty"`
	Digest string `json:"digest"`
}

// RetiredRecord returns the record that keeps a schema's id from going to another schema.
func RetiredRecord(context string, s *Schema) Record {
	key := Key{Type: TypeNoop, Context: context, RetiredID: s.ID}
	return Record{key.Encode(), Marshal(Retired{Format: 1, Type: s.Type, Digest: s.Digest().String()})}
}

// Matches reports whether b is the schema that was deleted.
func (r *Retired) Matches(b *Body) bool { return r.Type == b.Type && r.Digest == b.Digest().String() }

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

// Marshal returns the JSON form of a value that has one.
func Marshal(v any) []byte {
	var b bytes.Buffer
	if err := Write(&b, v); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// Write writes the JSON form of a value. Like Java's encoder, it does not escape HTML, or end the line.
func Write(w io.Writer, v any) error {
	encoder := json.NewEncoder(withoutNewline{w})
	encoder.SetEscapeHTML(false)
	return encoder.Encode(v)
}

type withoutNewline struct{ to io.Writer }

func (w withoutNewline) Write(p []byte) (int, error) {
	_, err := w.to.Write(bytes.TrimSuffix(p, []byte("\n")))
	return len(p), err
}
