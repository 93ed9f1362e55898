// Package serde converts between JSON and the keys and values that Confluent's serializers write.
//
// Such a key or value starts with byte 0 and a schema's id, or with byte 1 and its guid. That prefix,
// together with Protobuf's index path, may be in a header of the record instead.
package serde

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/schema"
)

// The names of the headers that can hold the prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

const (
	idMagic, idPrefixSize     = 0, 1 + 4
	guidMagic, guidPrefixSize = 1, 1 + 16
)

var (
	// ErrNoSchema means that the bytes do not name a schema.
	ErrNoSchema = errors.New("no schema id")
	// ErrUnknownSchema means that the registry lacks the schema. Binary data can look like a prefix by chance.
	ErrUnknownSchema = errors.New("unknown schema")
	// ErrUnavailable means that the registry failed, did not answer, or refused the login.
	ErrUnavailable = errors.New("schemas are unavailable")
)

// Registry is the part of client.Client that this package uses.
type Registry interface {
	ByID(ctx context.Context, id int32, subject string) (client.Schema, error)
	ByGUID(ctx context.Context, guid, subject string) (client.Schema, error)
	Version(ctx context.Context, subject string, version int32) (client.Schema, error)
}

// Input is a record's key or value.
type Input struct {
	Data    []byte
	Header  []byte // the value of the record's last KeyHeader or ValueHeader, if any
	Subject string // TOPIC-key or TOPIC-value; optional
	// Fields, if any, are the only members of the outermost JSON object that the caller needs.
	Fields []string
}

// Info describes the schema of an Input, as far as it is known, and how the Input was decoded.
type Info struct {
	Partial bool // the JSON form may lack the members that are not among Input.Fields
	ID      int32
	GUID    string
	Type    schema.Type
}

// schemaKey is how an Input names its schema. It has the subject because each context has its own ids.
type schemaKey struct {
	subject string
	id      int32 // 0 if the guid applies
	guid    [16]byte
}

func (k schemaKey) String() string {
	if k.id != 0 {
		return fmt.Sprint(k.id)
	}
	g := k.guid
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

func (k schemaKey) info() Info {
	if k.id != 0 {
		return Info{ID: k.id}
	}
	return Info{GUID: k.String()}
}

// split separates the name of the schema from the payload.
func (in *Input) split() (key schemaKey, payload []byte, ok bool) {
	if len(in.Header) == 0 || in.Data == nil {
		return in.cutPrefix(in.Data)
	}
	key, indexPath, ok := in.cutPrefix(in.Header)
	switch {
	case !ok:
		return in.cutPrefix(in.Data)
	case len(indexPath) == 0:
		return key, in.Data, true
	}
	return key, slices.Concat(indexPath, in.Data), true
}

func (in *Input) cutPrefix(b []byte) (key schemaKey, rest []byte, ok bool) {
	key.subject = in.Subject
	switch {
	case len(b) >= idPrefixSize && b[0] == idMagic:
		key.id = int32(binary.BigEndian.Uint32(b[1:]))
		return key, b[idPrefixSize:], key.id > 0 // Ids start at 1, which rules out small 64-bit integers.
	case len(b) >= guidPrefixSize && b[0] == guidMagic:
		copy(key.guid[:], b[1:])
		return key, b[guidPrefixSize:], true
	}
	return key, nil, false
}
