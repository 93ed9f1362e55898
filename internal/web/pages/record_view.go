package pages

import (
	"context"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/query/schemaquery"
)

// recordView is one record at a time, as it is shown and searched. It decodes a key or a value only when
// that is asked for, and into the same memory each time.
type recordView struct {
	topic string
	raw   bool // decode nothing

	stored             *kafkaquery.Record
	keyPart, valuePart part
}

// part is a key or a value.
type part struct {
	data   []byte          // JSON if it was decoded, and else as stored
	schema schemaquery.Ref // with which it was decoded, if any
	err    error           // why it was not decoded, although it seems to name a schema

	decoder *schemaquery.Decoder // nil if no registry applies
	encoded []byte               // what the decoder reads
	pending bool                 // the decoder has not run yet, or has left fields out of data
}

func newRecordView(r *request, topic string) *recordView {
	v := &recordView{topic: topic, raw: r.Query.Has("raw")}
	if r.schemas != nil && !v.raw && !meta.IsInternalTopic(topic) {
		v.keyPart.decoder, v.valuePart.decoder = r.schemas.Decoders(topic)
	}
	return v
}

// load moves on to another record.
func (v *recordView) load(rec *kafkaquery.Record) {
	v.stored = rec
	if !v.raw {
		rec = decodeInternal(v.topic, rec)
	}
	v.keyPart.load(rec.Key, rec.Control)
	v.valuePart.load(rec.Value, rec.Control)
}

func (p *part) load(data []byte, isControl bool) {
	p.data, p.schema, p.err = data, schemaquery.Ref{}, nil
	p.encoded, p.pending = data, !isControl
}

func (v *recordView) key(ctx context.Context) *part   { return v.decode(ctx, &v.keyPart, nil) }
func (v *recordView) value(ctx context.Context) *part { return v.decode(ctx, &v.valuePart, nil) }

// decode decodes at least the given fields of a part, or all of it if there are none.
func (v *recordView) decode(ctx context.Context, p *part, fields []string) *part {
	if p.pending && p.decoder != nil {
		p.data, p.schema, p.err = p.decoder.Decode(ctx, p.encoded, v.stored.Headers, fields)
		p.pending = p.schema.Partial
	}
	return p
}

func (p *part) preview(limit int) value {
	v := preview(p.data, limit)
	v.Schema = p.schema
	if p.err != nil {
		v.Problem = displayName(p.err.Error())
	}
	return v
}

// json returns the text in which fields are looked for. JSON behind a schema's id needs no registry.
func (p *part) json() []byte {
	const frameSize = 5
	if len(p.data) > frameSize && p.data[0] == 0 {
		return p.data[frameSize:]
	}
	return p.data
}
