package batch

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/kalda/kalda/internal/format/snappystream"
)

// A stored batch can decompress to more than a node may hold, if it was accepted under a higher limit.
// Compaction then decides by the batch's outline: its records with empty values and no headers. The values
// only pass through, as a stream.

// KeyReader reads the Spans of a batch whose values may exceed the Decompressor's limit.
type KeyReader struct {
	Reader
	batch     View
	limit     int
	isOutline bool
}

// Keys is like Records, for compaction. It returns ErrTooBig only if the outline exceeds d's limit too, or
// the codec needs more than twice that limit in one piece.
func (v View) Keys(d *Decompressor) (KeyReader, error) {
	r, err := v.Records(d)
	if !errors.Is(err, ErrTooBig) {
		return KeyReader{Reader: r, batch: v}, err
	}
	k := KeyReader{
		batch: v, limit: cmp.Or(d, &defaultDecompressor).limit(), isOutline: true,
		remaining: v.Count(),
	}
	var head []byte
	err = k.stream(func(rec *streamedRecord) error {
		head = rec.appendHead(head[:0], rec.timestampDelta, min(rec.valueSize, 0))
		head = append(head, 0) // no headers
		k.b = append(binary.AppendVarint(k.b, int64(len(head))), head...)
		if len(k.b) > k.limit {
			return ErrTooBig
		}
		return nil
	})
	return k, err
}

// AppendRetained is View.AppendRetained for Spans of this reader.
func (k *KeyReader) AppendRetained(dst []byte, kept []Span, horizon int64) ([]byte, error) {
	start := len(dst)
	dst, err := k.batch.AppendRetained(dst, k.Bytes(), kept, horizon)
	if err != nil || !k.isOutline {
		return dst, err
	}
	// The header is right. The outline after it is replaced with the whole records.
	out := appender{dst[:start+HeaderSize]}
	if err := k.writeRetained(&out, kept, View(dst[start:]).BaseTimestamp()); err != nil {
		return dst[:start], err
	}
	v := View(out.b[start:])
	binary.BigEndian.PutUint32(v[posLength:], uint32(len(v)-LogOverhead))
	v.SetCRC()
	return out.b, nil
}

// writeRetained compresses the kept records, with timestamps that are relative to baseTimestamp.
func (k *KeyReader) writeRetained(out io.Writer, kept []Span, baseTimestamp int64) error {
	m := k.batch.Meta()
	w, err := newStreamWriter(out, m.Codec)
	if err != nil {
		return err
	}
	var head []byte
	buffer := make([]byte, initialBufferSize)
	err = k.stream(func(rec *streamedRecord) error {
		if len(kept) == 0 || int64(kept[0].OffsetDelta) != rec.offsetDelta {
			return nil
		}
		kept = kept[1:]
		timestamp := k.batch.BaseTimestamp() + rec.timestampDelta
		if m.LogAppendTime {
			timestamp = k.batch.MaxTimestamp()
		}
		head = rec.appendHead(head[:0], timestamp-baseTimestamp, rec.valueSize)
		length := binary.AppendVarint(buffer[:0], int64(len(head))+rec.rest.N)
		if _, err := w.Write(append(length, head...)); err != nil {
			return err
		}
		// The wrapper hides the encoders' ReadFrom, which would end a block or the frame after each record.
		_, err := io.CopyBuffer(struct{ io.Writer }{w}, &rec.rest, buffer)
		return err
	})
	return errors.Join(err, w.Close())
}

// stream calls fn for each record of the batch.
func (k *KeyReader) stream(fn func(*streamedRecord) error) error {
	// Rewriting a batch within the limit also takes twice the limit.
	decoder, err := newStreamReader(k.batch[HeaderSize:], k.batch.Codec(), 2*k.limit)
	if err != nil {
		return err
	}
	defer decoder.Close()
	rec := streamedRecord{from: bufio.NewReader(decoder)}
	for range k.batch.Count() {
		if err := rec.readHead(k.limit); err != nil {
			return streamError(err)
		}
		if err := fn(&rec); err != nil {
			return err
		}
		if _, err := rec.from.Discard(int(rec.rest.N)); err != nil {
			return streamError(err)
		}
	}
	return nil
}

// streamError converts a decoder's error. It hides io.EOF, which callers would take for a regular end.
func streamError(err error) error {
	switch {
	case errors.Is(err, ErrTooBig), errors.Is(err, zstd.ErrWindowSizeExceeded),
		errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return ErrTooBig
	default:
		return fmt.Errorf("%w: %s", ErrCorrupt, err.Error())
	}
}

// streamedRecord is a record that has been read up to its value.
type streamedRecord struct {
	from                        *bufio.Reader
	timestampDelta, offsetDelta int64
	keySize, valueSize          int64 // -1 for null
	key                         bytes.Buffer
	rest                        io.LimitedReader // the value and the headers
}

// ReadByte reads within the record.
func (r *streamedRecord) ReadByte() (byte, error) {
	if r.rest.N <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	r.rest.N--
	return r.from.ReadByte()
}

// readHead reads the next record up to its value.
func (r *streamedRecord) readHead(maxKeySize int) error {
	length, err := binary.ReadVarint(r.from)
	if err != nil {
		return err
	}
	r.rest = io.LimitedReader{R: r.from, N: length}
	if _, err := r.ReadByte(); err != nil { // attributes, unused
		return err
	}
	for _, field := range []*int64{&r.timestampDelta, &r.offsetDelta, &r.keySize} {
		if *field, err = binary.ReadVarint(r); err != nil {
			return err
		}
	}
	if r.keySize > int64(maxKeySize) {
		return ErrTooBig
	}
	r.key.Reset()
	if _, err := io.CopyN(&r.key, &r.rest, max(r.keySize, 0)); err != nil {
		return err
	}
	r.valueSize, err = binary.ReadVarint(r)
	if err == nil && r.valueSize > r.rest.N {
		return io.ErrUnexpectedEOF
	}
	return err
}

// appendHead encodes the fields between the record's length and its value.
func (r *streamedRecord) appendHead(dst []byte, timestampDelta, valueSize int64) []byte {
	dst = append(dst, 0)
	dst = binary.AppendVarint(dst, timestampDelta)
	dst = binary.AppendVarint(dst, r.offsetDelta)
	dst = binary.AppendVarint(dst, r.keySize)
	dst = append(dst, r.key.Bytes()...)
	return binary.AppendVarint(dst, valueSize)
}

// newStreamReader decompresses src. maxBytes bounds a zstd window, and snappy without framing.
func newStreamReader(src []byte, c Codec, maxBytes int) (io.ReadCloser, error) {
	in := bytes.NewReader(src)
	switch {
	case c == Gzip:
		return gzip.NewReader(in)
	case c == LZ4:
		return io.NopCloser(lz4.NewReader(in)), nil
	case c == Zstd:
		const usualWindow = 8 << 20 // up to level 19
		z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxMemory(uint64(max(maxBytes, usualWindow))))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	case bytes.HasPrefix(src, []byte(xerialMagic)):
		return io.NopCloser(snappystream.NewReader(in)), nil
	}
	block, err := decompressSnappyBlock(nil, src, maxBytes, lenient)
	return io.NopCloser(bytes.NewReader(block)), err
}

func newStreamWriter(out io.Writer, c Codec) (io.WriteCloser, error) {
	switch c {
	case Gzip:
		return gzip.NewWriter(out), nil
	case LZ4:
		w := lz4.NewWriter(out)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))
	case Zstd:
		return zstd.NewWriter(out, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true),
			zstd.WithWindowSize(2<<20))
	}
	return snappystream.NewWriter(out), nil
}
