package batch

import (
	"encoding/binary"
	"fmt"
)

// Span holds the fields of a record that compaction decides by, and the record's position in Reader.Bytes.
type Span struct {
	OffsetDelta    int32
	TimestampDelta int64
	Key            []byte // nil is null; aliases the records
	HasValue       bool

	start, afterTimestamp, end int // afterTimestamp is the position after the timestamp delta
}

// NextSpan is like Next, but only fills a Span. It does not check the record's headers.
func (r *Reader) NextSpan(s *Span) bool {
	if r.remaining <= 0 || r.err != nil {
		if r.remaining == 0 && r.err == nil && r.p != len(r.b) {
			r.err = fmt.Errorf("%w: %d bytes after the last record", ErrCorrupt, len(r.b)-r.p)
		}
		return false
	}
	n, p := varint(r.b, r.p)
	if p < 0 || n < 1 || n > int64(len(r.b)-p) {
		return r.fail("invalid record length")
	}
	s.start, s.end = r.p, p+int(n)
	b := r.b[:s.end]
	s.TimestampDelta, s.afterTimestamp = varint(b, p+1)
	offsetDelta, p := varint(b, s.afterTimestamp)
	if offsetDelta != int64(int32(offsetDelta)) {
		return r.fail("invalid offset delta")
	}
	s.OffsetDelta = int32(offsetDelta)
	s.Key, p = readBytes(b, p)
	size, p := varint(b, p)
	if p < 0 || size < -1 || size > int64(len(b)-p) {
		return r.fail("invalid record structure")
	}
	s.HasValue = size >= 0
	r.p = s.end
	r.remaining--
	return true
}

// NoHorizon means that a batch has no delete horizon.
const NoHorizon int64 = -1

// Horizon returns the delete horizon, the time after which compaction may remove the batch's tombstones or
// its transaction marker (KIP-534), or NoHorizon.
func (v View) Horizon() int64 {
	if v.HasDeleteHorizon() {
		return v.BaseTimestamp()
	}
	return NoHorizon
}

// AppendRetained appends to dst a copy of the batch that holds only the kept records, at least one, and has
// the given delete horizon. raw is the batch's Reader.Bytes. The offset range, leader epoch, producer,
// sequence and codec are unchanged. The result equals what Apache Kafka's cleaner writes, byte for byte:
// timestamp deltas are relative to the horizon or, without one, to the first record kept.
func (v View) AppendRetained(dst, raw []byte, kept []Span, horizon int64) ([]byte, error) {
	m := v.Meta()
	base := v.BaseTimestamp() + kept[0].TimestampDelta
	if m.LogAppendTime {
		base = v.MaxTimestamp()
	}
	if horizon >= 0 {
		base = horizon
	}
	shift := v.BaseTimestamp() - base
	newest := int64(-1)
	for i := range kept {
		newest = max(newest, v.BaseTimestamp()+kept[i].TimestampDelta)
	}
	if m.LogAppendTime {
		newest = v.MaxTimestamp()
	}
	start := len(dst)
	var header [HeaderSize]byte
	dst = append(dst, header[:]...)
	out := dst
	if m.Codec != None {
		scratch := getBuffer()
		defer putBuffer(scratch)
		out = (*scratch)[:0]
		defer func() { *scratch = out }()
	}
	switch {
	case m.LogAppendTime:
		out = appendWithTimestamps(out, raw, kept, func(*Span) int64 { return newest - base })
	case shift != 0:
		out = appendWithTimestamps(out, raw, kept, func(s *Span) int64 { return s.TimestampDelta + shift })
	default:
		out = appendUnchanged(out, raw, kept)
	}
	if m.Codec == None {
		dst = out
	} else {
		var err error
		if dst, err = Compress(dst, m.Codec, DefaultLevel, out); err != nil {
			return dst[:start], err
		}
	}
	m.BaseTimestamp = base
	n := View(dst[start:])
	n.putHeader(&m)
	if horizon >= 0 {
		binary.BigEndian.PutUint16(n[posAttributes:], uint16(n.Attributes()|attrDeleteHorizon))
	}
	n.putCounts(v.LastOffsetDelta(), int32(len(kept)))
	binary.BigEndian.PutUint64(n[posMaxTimestamp:], uint64(newest))
	n.SetCRC()
	return dst, nil
}

// appendUnchanged copies records as they are, with one copy for each run of adjacent records.
func appendUnchanged(out, raw []byte, kept []Span) []byte {
	for i := 0; i < len(kept); {
		start, end := kept[i].start, kept[i].end
		for i++; i < len(kept) && kept[i].start == end; i++ {
			end = kept[i].end
		}
		out = append(out, raw[start:end]...)
	}
	return out
}

// appendWithTimestamps copies records and replaces their timestamp deltas.
func appendWithTimestamps(out, raw []byte, kept []Span, delta func(*Span) int64) []byte {
	for i := range kept {
		s := &kept[i]
		d := delta(s)
		out = binary.AppendVarint(out, int64(1+varintLen(d)+s.end-s.afterTimestamp))
		out = append(out, 0)
		out = binary.AppendVarint(out, d)
		out = append(out, raw[s.afterTimestamp:s.end]...)
	}
	return out
}

// AppendEmpty appends to dst a copy of the batch without records. After compaction has removed them all, it
// preserves the offset range and the producer's last sequence number.
func (v View) AppendEmpty(dst []byte) []byte {
	m := v.Meta()
	m.Codec, m.BaseTimestamp = None, -1
	start := len(dst)
	var header [HeaderSize]byte
	dst = append(dst, header[:]...)
	n := View(dst[start:])
	n.putHeader(&m)
	n.putCounts(v.LastOffsetDelta(), 0)
	binary.BigEndian.PutUint64(n[posMaxTimestamp:], uint64(v.MaxTimestamp()))
	n.SetCRC()
	return dst
}
