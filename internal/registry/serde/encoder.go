package serde

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/kalda/kalda/internal/registry/schema"
)

// Encoder turns JSON into keys or values of one schema. It is safe for concurrent use.
type Encoder struct {
	id      int32
	schema  schema.Schema
	message string
}

// NewEncoder fetches a version of a subject, which may be client.Latest. For Protobuf, message names the
// type, and is empty for the first one in the file.
func NewEncoder(ctx context.Context, r Registry, subject string, version int32, message string,
) (*Encoder, error) {
	found, err := r.Version(ctx, subject, version)
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", subject, err)
	}
	if message != "" && found.Type != schema.Protobuf {
		return nil, fmt.Errorf("subject %s has the type %s, but only Protobuf has messages", subject, found.Type)
	}
	parsed, _, err := resolve(ctx, r, found, 0)
	if err != nil {
		return nil, fmt.Errorf("subject %s: %w", subject, err)
	}
	return &Encoder{id: found.ID, schema: parsed, message: message}, nil
}

// Encode appends the schema's id and the encoding of a JSON value to dst. With an error, it returns dst as
// it was.
func (e *Encoder) Encode(dst, value []byte) ([]byte, error) {
	out := binary.BigEndian.AppendUint32(append(dst, idMagic), uint32(e.id))
	out, err := e.schema.Encode(out, value, e.message)
	if err != nil {
		return dst, fmt.Errorf("does not fit schema %d: %w", e.id, err)
	}
	return out, nil
}
