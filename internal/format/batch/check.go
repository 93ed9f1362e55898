package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/kalda/kalda/internal/format/kerr"
)

// Rules are the topic settings that a client's batch is validated against.
type Rules struct {
	MaxBytes      int    // max.message.bytes, of the batch as stored
	Compacted     bool   // cleanup.policy includes compact, so every record needs a key
	LogAppendTime bool   // message.timestamp.type
	BeforeMaxMs   int64  // message.timestamp.before.max.ms
	AfterMaxMs    int64  // message.timestamp.after.max.ms
	Target        *Codec // compression.type; nil keeps the producer's codec
	Level         int    // the compression level for Target, or DefaultLevel

	// MaxRecordBytes is max.decompressed.message.bytes, which limits each record of a compressed batch, without
	// its length field. 0 is no limit. The Decompressor limits the batch as a whole.
	MaxRecordBytes int
}

// Checked is a validated batch that is ready for Stamp and for appending to the log.
type Checked struct {
	Batch        View // the given batch with its timestamp and checksum updated, or a new one if Rebuilt
	MaxTimestamp int64
	Rebuilt      bool
}

// Reject describes why a client's batch is refused.
type Reject struct {
	Code    kerr.Code
	Message string
	Records []RecordError // the invalid records, if the error lies in individual records

	// These two are for metrics.
	InvalidMagic bool
	MissingKeys  int // how many records lack the key that a compacted topic requires
}

// RecordError describes why one record is invalid.
type RecordError struct {
	Index   int32
	Message string
}

// Error returns the message for the client.
func (r *Reject) Error() string { return r.Message }

func rejectf(code kerr.Code, format string, args ...any) *Reject {
	return &Reject{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Check validates a client's batch before the leader appends it: its structure, size and checksum, every
// record, and the timestamps. It rebuilds the batch if the topic requires another codec or the offsets are
// not consecutive. Otherwise it may update the maximum timestamp, the timestamp type and the checksum in
// place. A valid uncompressed batch costs one pass for the checksum, one pass over the records, and no
// allocation.
func Check(v View, now int64, r *Rules, d *Decompressor) (Checked, *Reject) {
	if rej := checkHeader(v, r); rej != nil {
		return Checked{}, rej
	}
	raw := v.RecordBytes()
	codec := v.Codec()
	if codec != None {
		u, err := d.decompress(codec, raw, strict)
		if err != nil {
			return Checked{}, rejectDecompression(err)
		}
		defer u.free()
		raw = *u.buf
		if rej := checkRecordSizes(raw, r.MaxRecordBytes); rej != nil {
			return Checked{}, rej
		}
	}
	lim := newRecordLimits(v, now, r)
	t, ok := lim.scan(raw, v.Count())
	if !ok {
		return Checked{}, rejectStructure(raw, v.Count())
	}
	if t.invalidRecords || v.LogAppendTime() {
		return Checked{}, lim.rejectInvalidRecords(v, raw, r, now)
	}
	c := Checked{Batch: v, MaxTimestamp: t.maxTimestamp}
	if r.LogAppendTime {
		c.MaxTimestamp = now
	}
	if !t.consecutive || r.Target != nil && *r.Target != codec {
		return rebuild(v, raw, c.MaxTimestamp, t.consecutive, r)
	}
	v.SetMaxTimestamp(c.MaxTimestamp, r.LogAppendTime)
	return c, nil
}

// checkHeader runs the checks that do not decode records. The checksum is computed after the cheap ones.
func checkHeader(v View, r *Rules) *Reject {
	if len(v) < HeaderSize || v.Size() != len(v) {
		return rejectf(kerr.CorruptMessage, "Record batch of %d bytes is shorter than a header or disagrees with its length field",
			len(v))
	}
	if v.Magic() != 2 {
		rej := rejectf(kerr.InvalidRecord, "Record batches of magic %d can't be written, only of magic 2", v.Magic())
		if v.Magic() < 0 || v.Magic() > 2 {
			rej = rejectf(kerr.CorruptMessage, "Invalid magic found in record: %d", v.Magic())
		}
		rej.InvalidMagic = true
		return rej
	}
	if v.BaseOffset() != 0 {
		return rejectf(kerr.InvalidRecord,
			"The baseOffset of the record batch in the append should be 0, but it is %d", v.BaseOffset())
	}
	if len(v) > r.MaxBytes {
		return rejectTooLarge(len(v), r)
	}
	if sum := v.ComputeCRC(); sum != v.CRC() {
		return rejectf(kerr.CorruptMessage, "Record is corrupt (stored crc = %d, computed crc = %d)", v.CRC(), sum)
	}
	count, last := v.Count(), v.LastOffsetDelta()
	switch {
	case last < 0 || last == math.MaxInt32:
		return rejectf(kerr.InvalidRecord, "Batch has an invalid offset range: [0, %d]", last)
	case count <= 0:
		return rejectf(kerr.InvalidRecord, "Invalid reported count for record batch: %d", count)
	case count != last+1:
		return rejectf(kerr.InvalidRecord, "Inconsistent batch offset range [0, %d] and count of records %d",
			last, count)
	case v.Control():
		return rejectf(kerr.InvalidRecord, "Clients are not allowed to write control records")
	case v.ProducerID() >= 0 && v.BaseSequence() < 0:
		return rejectf(kerr.InvalidRecord, "Invalid sequence number %d in record batch with producerId %d",
			v.BaseSequence(), v.ProducerID())
	case v.Codec() > Zstd:
		return rejectf(kerr.UnsupportedCompressionType, "Unknown compression type id: %d", v.Codec())
	}
	return nil
}

// checkRecordSizes refuses a record of more than limit bytes. It leaves invalid lengths to recordLimits.scan.
func checkRecordSizes(raw []byte, limit int) *Reject {
	for p := 0; limit > 0 && len(raw)-p > limit; {
		size, body := varint32(raw, p)
		if body < 0 || size < 0 {
			break
		}
		if size > int64(limit) {
			return rejectf(kerr.InvalidRecord,
				"Invalid record size: %d exceeds the configured maximum record size of %d.", size, limit)
		}
		p = body + int(size)
	}
	return nil
}

func rejectTooLarge(n int, r *Rules) *Reject {
	return rejectf(kerr.MessageTooLarge,
		"The record batch size in the append is %d bytes which exceeds the maximum configured value of %d",
		n, r.MaxBytes)
}

func rejectDecompression(err error) *Reject {
	if errors.Is(err, ErrTooBig) {
		return rejectf(kerr.MessageTooLarge, "The record batch decompresses to more than the broker allows")
	}
	return rejectf(kerr.CorruptMessage, "Failed to decompress record batch: %v", err)
}

// recordLimits are the Rules for single records, prepared for one batch.
type recordLimits struct {
	base        int64 // the batch's base timestamp
	low, high   int64 // the range of valid timestamps
	requireKeys bool
}

func newRecordLimits(v View, now int64, r *Rules) recordLimits {
	l := recordLimits{base: v.BaseTimestamp(), low: math.MinInt64, high: math.MaxInt64, requireKeys: r.Compacted}
	if r.LogAppendTime {
		return l
	}
	l.low = now - r.BeforeMaxMs
	if r.AfterMaxMs < math.MaxInt64-now {
		l.high = now + r.AfterMaxMs
	}
	return l
}

// scanResult is what one pass over the records finds.
type scanResult struct {
	maxTimestamp   int64
	consecutive    bool // offset deltas are 0, 1, 2, ...
	invalidRecords bool // a record breaks a rule; rejectInvalidRecords finds out which
}

// scan checks count records, which must fill b exactly. ok is false if their structure is invalid.
func (l *recordLimits) scan(b []byte, count int32) (t scanResult, ok bool) {
	t = scanResult{maxTimestamp: math.MinInt64, consecutive: true}
	p := 0
	for i := range int64(count) {
		n, q := varint32(b, p)
		if q < 0 || n < 6 || n > int64(len(b)-q) {
			return t, false
		}
		end := q + int(n)
		delta, q := varint(b[:end], q+1)
		offset, q := varint32(b[:end], q)
		key, q := varint32(b[:end], q)
		if q < 0 || key < -1 || key > n {
			return t, false
		}
		if key > 0 {
			q += int(key)
		}
		value, q := varint32(b[:end], q)
		if q < 0 || value < -1 || value > n {
			return t, false
		}
		if value > 0 {
			q += int(value)
		}
		headers, q := varint32(b[:end], q)
		if headers != 0 {
			q = skipHeaders(b[:end], q, headers)
		}
		if q != end {
			return t, false
		}
		ts := l.base + delta
		t.maxTimestamp = max(t.maxTimestamp, ts)
		if offset != i {
			if offset != int64(int32(offset)) {
				return t, false
			}
			t.consecutive = false
		}
		if l.refusesTimestamp(ts) || (key < 0 && l.requireKeys) {
			t.invalidRecords = true
		}
		p = end
	}
	return t, p == len(b)
}

// refusesTimestamp reports whether a record has a timestamp, and that is outside the limits.
func (l *recordLimits) refusesTimestamp(ts int64) bool {
	return (ts < l.low || ts > l.high) && ts != -1
}

// skipHeaders returns the position after n record headers, or -1 if b does not hold that many valid ones.
func skipHeaders(b []byte, p int, n int64) int {
	if p < 0 || n < 0 || n > int64(len(b)) {
		return -1
	}
	for range n {
		k, q := varint32(b, p)
		if q < 0 || k < 0 || k > int64(len(b)-q) {
			return -1
		}
		v, q := varint32(b, q+int(k))
		if q < 0 || v < -1 || v > int64(len(b)-q) {
			return -1
		}
		p = q + int(max(v, 0))
	}
	return p
}

// rejectStructure describes the structural error that scan found. It reads the records a second time, so that
// valid batches do not pay for the description.
func rejectStructure(raw []byte, count int32) *Reject {
	r := Reader{b: raw, remaining: count}
	var rec Record
	for r.Next(&rec) {
	}
	if r.Err() != nil {
		return rejectf(kerr.InvalidRecord, "Found invalid record structure in record batch: %v", r.Err())
	}
	return rejectf(kerr.InvalidRecord, "Found invalid record structure in record batch")
}

// rejectInvalidRecords returns a Reject that lists the records that break a rule.
func (l *recordLimits) rejectInvalidRecords(v View, raw []byte, r *Rules, now int64) *Reject {
	rej := &Reject{Code: kerr.InvalidRecord}
	rd := Reader{b: raw, remaining: v.Count()}
	var rec Record
	for i := int32(0); rd.Next(&rec); i++ {
		ts := l.base + rec.TimestampDelta
		switch {
		case l.requireKeys && rec.Key == nil:
			rej.MissingKeys++
			rej.addRecordError(i, "Compacted topic cannot accept message without key")
		case v.LogAppendTime():
			rej.Code = kerr.InvalidTimestamp
			rej.addRecordError(i, "Invalid timestamp type in message. Producer should not set timestamp type to LogAppendTime.")
		case ts != -1 && (ts < l.low || ts > l.high):
			rej.Code = kerr.InvalidTimestamp
			rej.addRecordError(i, fmt.Sprintf("Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]", ts, rec.OffsetDelta, l.low, l.high))
		}
	}
	if rej.Code == kerr.InvalidTimestamp {
		rej.Message = "One or more records have been rejected due to invalid timestamp"
	} else {
		rej.Message = fmt.Sprintf("One or more records have been rejected due to %d record errors in total",
			len(rej.Records))
	}
	return rej
}

func (r *Reject) addRecordError(i int32, message string) {
	r.Records = append(r.Records, RecordError{Index: i, Message: message})
}

// rebuild creates a new batch of v's records in the topic's codec, with consecutive offsets.
func rebuild(v View, raw []byte, maxTimestamp int64, consecutive bool, r *Rules) (Checked, *Reject) {
	if !consecutive {
		raw = renumber(raw, v.Count())
	}
	m := v.Meta()
	m.LogAppendTime = r.LogAppendTime
	level := DefaultLevel
	if r.Target != nil {
		m.Codec, level = *r.Target, r.Level
	}
	out := make([]byte, HeaderSize, HeaderSize+len(v))
	out, err := Compress(out, m.Codec, level, raw)
	if err != nil {
		return Checked{}, rejectf(kerr.UnsupportedCompressionType, "%v", err)
	}
	if len(out) > r.MaxBytes {
		return Checked{}, rejectTooLarge(len(out), r)
	}
	n := View(out)
	n.putHeader(&m)
	n.putCounts(v.Count()-1, v.Count())
	binary.BigEndian.PutUint64(n[posMaxTimestamp:], uint64(maxTimestamp))
	n.SetCRC()
	return Checked{Batch: n, MaxTimestamp: maxTimestamp, Rebuilt: true}, nil
}

// renumber encodes the records again with offset deltas 0, 1, 2, ... Their structure must have been checked.
func renumber(raw []byte, count int32) []byte {
	out := make([]byte, 0, len(raw)+8)
	rd := Reader{b: raw, remaining: count}
	var rec Record
	for i := int32(0); rd.Next(&rec); i++ {
		rec.OffsetDelta = i
		out = AppendRecord(out, &rec)
	}
	return out
}

// Stamp sets a checked batch's base offset and leader epoch. The checksum covers neither field.
func Stamp(v View, base Offset, e Epoch) {
	v.SetBaseOffset(base)
	v.SetLeaderEpoch(e)
}

// Verify checks a batch's size, magic byte, checksum and counts without decoding its records. Followers and
// log recovery use it.
func Verify(v View) error {
	if len(v) < HeaderSize || v.Size() != len(v) {
		return fmt.Errorf("%w: its %d bytes are fewer than a header or disagree with its length field", ErrCorrupt, len(v))
	}
	if v.Magic() != 2 {
		return fmt.Errorf("%w: unexpected magic %d in the batch at offset %d", ErrCorrupt, v.Magic(), v.BaseOffset())
	}
	if sum := v.ComputeCRC(); sum != v.CRC() {
		return fmt.Errorf("%w: stored checksum %08x of the batch at offset %d differs from the computed %08x", ErrCorrupt, v.CRC(), v.BaseOffset(), sum)
	}
	if v.LastOffsetDelta() < 0 || v.Count() < 0 {
		return fmt.Errorf("%w: negative record count (%d) or last offset delta (%d) in the batch at offset %d", ErrCorrupt,
			v.Count(), v.LastOffsetDelta(), v.BaseOffset())
	}
	return nil
}
