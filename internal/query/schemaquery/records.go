package schemaquery

import (
	"context"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/registry/serde"
)

// A decoded key or value has at most maxDecoded bytes, and fewer under a memory limit: each of the console's
// requests in progress may hold one.
const (
	maxDecoded      = 64 << 20
	decodedPerShare = 8
)

// Ref names the schema of a decoded key or value. Its Type is empty if there is none.
type Ref struct {
	serde.Info
	Subject string // for which the id was looked up; it selects the context, and each has its own ids
}

func (r Ref) String() string {
	if r.ID == 0 {
		return Language(r.Type) + ", guid " + r.GUID
	}
	return fmt.Sprintf("%s, id %d", Language(r.Type), r.ID)
}

// Language returns the usual name of a type of schema.
func Language(t schema.Type) string {
	switch t {
	case schema.Avro:
		return "Avro"
	case schema.Protobuf:
		return "Protobuf"
	case schema.JSON:
		return "JSON Schema"
	}
	return string(t)
}

// Decoder decodes either the keys or the values of one topic.
type Decoder struct {
	serde           *serde.Decoder
	subject, header string
	json            []byte
}

// Decoders returns the two decoders of a topic.
func (r *Registry) Decoders(topic string) (keys, values *Decoder) {
	shared := serde.NewDecoder(r)
	shared.MaxSize = int(min(r.memory.Of(memory.Console)/decodedPerShare, maxDecoded))
	return &Decoder{serde: shared, subject: topic + "-key", header: serde.KeyHeader},
		&Decoder{serde: shared, subject: topic + "-value", header: serde.ValueHeader}
}

// Decode returns the JSON form of data, which is valid until the next call. It returns data itself if that
// names no schema, and with every error. If fields are given, the JSON form may lack the other members of its
// outermost object, and the Ref is then Partial.
func (d *Decoder) Decode(
	ctx context.Context, data []byte, headers batch.PackedHeaders, fields []string,
) ([]byte, Ref, error) {
	in := serde.Input{Data: data, Subject: d.subject, Fields: fields}
	for _, h := range headers.All() {
		if h.Key == d.header {
			in.Header = h.Value
		}
	}
	json, info, err := d.serde.Decode(ctx, d.json[:0], in)
	switch {
	case errors.Is(err, serde.ErrNoSchema):
		return data, Ref{}, nil
	case err != nil:
		return data, Ref{}, err
	}
	d.json = json
	return json, Ref{Info: info, Subject: d.subject}, nil
}

// Encode serializes JSON for a subject's latest version. message may name a type of Protobuf.
func (r *Registry) Encode(ctx context.Context, subject, message string, json []byte) ([]byte, error) {
	encoder, err := serde.NewEncoder(ctx, r, subject, client.Latest, message)
	if err != nil {
		return nil, err
	}
	return encoder.Encode(nil, json)
}
