package protobuf

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// decoder writes JSON straight from the wire, without building messages. Each member and element is followed
// by a comma, and the closing bracket replaces the last one. BenchmarkSearch compares it with protojson.
type decoder struct {
	types     typeTable
	out       []byte
	outLimit  int
	items     []item // a stack with the items of the open messages
	usedItems int    // its greatest height
	depth     int
	steps     int
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

// Decode writes Protobuf's standard JSON with the field names of the .proto file. Fields are sorted by number
// and maps by key. A field without presence appears even if it is zero, so that a search can find it.
// A time that is out of range, or an Any whose type the schema does not import, is an ordinary message.
func (s *parsed) Decode(dst, payload []byte) ([]byte, error) {
	found, data, err := s.splitPayload(payload)
	if err != nil {
		return dst, err
	}
	d := decoders.Get().(*decoder)
	defer d.release()
	d.types, d.out, d.outLimit = s.types(), dst, len(dst)+s.maxDecodedSize
	if err := d.message(d.types[found.descriptor.FullName()], data); err != nil {
		return dst, err
	}
	return d.out, nil
}

func (d *decoder) release() {
	const maxPooledItems = 4096
	if cap(d.items) <= maxPooledItems {
		clear(d.items[:max(d.usedItems, len(d.items))])
		*d = decoder{items: d.items[:0]}
		decoders.Put(d)
	}
}

func (d *decoder) close(bracket byte) {
	if last := len(d.out) - 1; d.out[last] == ',' {
		d.out = d.out[:last]
	}
	d.out = append(d.out, bracket)
}

func (d *decoder) message(m *message, data []byte) *schema.Mismatch {
	if d.depth == maxDepth {
		return overLimit(maxDepth, "levels of messages")
	}
	base := len(d.items)
	items, err := d.scan(m, data)
	if err != nil {
		return err
	}
	d.depth++
	if m.form == objectForm {
		err = d.object(m, items)
	} else {
		err = d.wellKnown(m, items)
	}
	d.depth--
	d.items = d.items[:base]
	return err
}

func (d *decoder) object(m *message, items []item) *schema.Mismatch {
	d.out = append(d.out, '{')
	for _, f := range m.fields {
		var own []item
		own, items = cutField(items, f.index)
		if len(own) == 0 && f.isRequired {
			return schema.Mismatchf("the required field %s is missing", f.name)
		}
		if len(own) == 0 && (f.hasPresence || f.descriptor.IsExtension()) {
			continue
		}
		d.out = append(d.out, f.key...)
		if err := d.field(f, own); err != nil {
			return err.Under(f.name)
		}
		d.out = append(d.out, ',')
	}
	d.close('}')
	return nil
}

func (d *decoder) field(f *field, items []item) *schema.Mismatch {
	switch {
	case f.isMap:
		return d.entries(f.message, items)
	case !f.isRepeated:
		return d.value(f, combine(f, items))
	}
	d.out = append(d.out, '[')
	for i := range items {
		it := &items[i]
		if it.isPacked {
			if err := d.packed(f, it.data); err != nil {
				return err
			}
			continue
		}
		if err := d.value(f, it); err != nil {
			return err.Under(fmt.Sprintf("[%d]", i))
		}
		d.out = append(d.out, ',')
	}
	d.close(']')
	return nil
}

func (d *decoder) packed(f *field, data []byte) *schema.Mismatch {
	for len(data) > 0 {
		var it item
		size := it.read(f.number, f.wireType, data)
		if size < 0 {
			return schema.Mismatchf("an element is cut off or invalid")
		}
		if err := d.value(f, &it); err != nil {
			return err
		}
		d.out = append(d.out, ',')
		data = data[size:]
	}
	return nil
}

// span is the place of a map's entry in the output, including its comma.
type span struct{ start, keyEnd, end int }

func (d *decoder) entries(entry *message, items []item) *schema.Mismatch {
	d.out = append(d.out, '{')
	spans := make([]span, 0, 8)
	for _, it := range items {
		base := len(d.items)
		parts, err := d.scan(entry, it.data)
		if err != nil {
			return err
		}
		key, value := pair(entry, parts)
		start := len(d.out)
		d.out = appendScalar(d.out, entry.fields[0], key)
		if d.out[start] != '"' {
			d.out = append(slices.Insert(d.out, start, '"'), '"')
		}
		keyEnd := len(d.out)
		d.out = append(d.out, ':')
		if err := d.value(entry.fields[1], value); err != nil {
			return err.Under(string(d.out[start+1 : keyEnd-1]))
		}
		d.out = append(d.out, ',')
		d.items = d.items[:base]
		spans = append(spans, span{start, keyEnd, len(d.out)})
	}
	if len(spans) > 1 {
		d.sortEntries(spans)
	}
	d.close('}')
	return nil
}

// sortEntries rewrites the entries at the end of the output in the order of their keys' texts. Of entries
// with the same key, the last one counts.
func (d *decoder) sortEntries(spans []span) {
	start, end := spans[0].start, len(d.out)
	compare := func(a, b span) int { return bytes.Compare(d.out[a.start:a.keyEnd], d.out[b.start:b.keyEnd]) }
	slices.SortStableFunc(spans, compare)
	for i, s := range spans {
		if i == len(spans)-1 || compare(s, spans[i+1]) != 0 {
			d.out = append(d.out, d.out[s.start:s.end]...)
		}
	}
	d.out = append(d.out[:start], d.out[end:]...)
}

func (d *decoder) value(f *field, it *item) *schema.Mismatch {
	if it.isCopy { // Each level of a message can need its own copy, so copies count as output.
		d.outLimit -= len(it.data)
	}
	if len(d.out)+len(it.data) > d.outLimit {
		return schema.Mismatchf("%w: the value is too large as JSON", schema.ErrLimit)
	}
	if f.message != nil {
		return d.message(f.message, it.data)
	}
	d.out = appendScalar(d.out, f, it)
	return nil
}

func appendScalar(dst []byte, f *field, it *item) []byte {
	switch v := it.number; f.kind {
	case protoreflect.StringKind:
		return jsontree.AppendString(dst, it.data)
	case protoreflect.BytesKind:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), it.data), '"')
	case protoreflect.BoolKind:
		return strconv.AppendBool(dst, v != 0)
	case protoreflect.EnumKind:
		return f.enum.appendName(dst, int32(v))
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return strconv.AppendInt(dst, int64(int32(v)), 10)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return strconv.AppendUint(dst, v&math.MaxUint32, 10)
	case protoreflect.Sint32Kind:
		return strconv.AppendInt(dst, protowire.DecodeZigZag(v&math.MaxUint32), 10)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return append(strconv.AppendInt(append(dst, '"'), int64(v), 10), '"')
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return append(strconv.AppendUint(append(dst, '"'), v, 10), '"')
	case protoreflect.Sint64Kind:
		return append(strconv.AppendInt(append(dst, '"'), protowire.DecodeZigZag(v), 10), '"')
	case protoreflect.FloatKind:
		return jsontree.AppendFloat(dst, float64(math.Float32frombits(uint32(v))), 32)
	default:
		return jsontree.AppendFloat(dst, math.Float64frombits(v), 64)
	}
}

func (e *enum) appendName(dst []byte, number int32) []byte {
	switch name, ok := e.names[number]; {
	case !ok:
		return strconv.AppendInt(dst, int64(number), 10)
	case e.isNull:
		return append(dst, "null"...)
	default:
		dst = append(append(dst, '"'), name...)
		return append(dst, '"')
	}
}
