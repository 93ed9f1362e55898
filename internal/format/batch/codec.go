package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// DefaultLevel asks for a codec's default level. Levels count as Kafka's keys do (gzip 1-9, lz4 1-17, zstd
// -131072-22).
const DefaultLevel = -1 << 31

// DefaultMaxBytes bounds what one batch may decompress to unless told otherwise.
const DefaultMaxBytes = 128 << 20

// ErrTooBig says that a batch decompresses to more than the Decompressor's bound.
var ErrTooBig = fmt.Errorf("%w: decompresses to more than allowed", ErrCorrupt)

// Decompressor decodes batches within a bound. The zero value is ready, nil means a shared one; safe for
// concurrent use.
type Decompressor struct {
	MaxBytes int // of one decompressed batch; 0: DefaultMaxBytes. Set before use

	once             sync.Once
	zstd             *zstd.Decoder
	window           uint64 // the largest that the zstd decoder accepts
	windowDescriptor byte   // how a frame declares it
}

// strictness says which encodings to accept.
type strictness bool

const (
	lenient strictness = false // for stored data: whatever can be decoded
	strict  strictness = true  // for new data: only what Java's consumer can decode
)

var shared Decompressor

// A small batch may be a large one packed tightly: a megabyte of zstd can hold gigabytes. Who decodes to more
// than quickBytes waits for its turn, so that there is one large result at a time, however many clients send
// such batches.
const quickBytes = 16 << 20

var (
	quick = Decompressor{MaxBytes: quickBytes}
	turn  sync.Mutex
)

// unpacked are decoded records, to be freed once.
type unpacked struct {
	buf   *[]byte
	large bool // it has the turn
}

func (u unpacked) free() {
	putBuffer(u.buf)
	if u.large {
		turn.Unlock()
	}
}

// buffers holds *[]byte of decompressed records. Big ones are left to the garbage collector.
var buffers sync.Pool

const (
	minBuffer  = 64 << 10
	keepBuffer = 4 << 20
)

func getBuffer() *[]byte {
	if b, ok := buffers.Get().(*[]byte); ok {
		return b
	}
	b := make([]byte, 0, minBuffer)
	return &b
}

func putBuffer(b *[]byte) {
	if cap(*b) > keepBuffer {
		return
	}
	*b = (*b)[:0]
	buffers.Put(b)
}

// decompress decodes src into a pooled buffer, which the caller frees.
func (d *Decompressor) decompress(c Codec, src []byte, mode strictness) (unpacked, error) {
	if d == nil {
		d = &shared
	}
	u := unpacked{buf: getBuffer()}
	first := d
	if d.limit() > quickBytes {
		first = &quick
	}
	out, err := first.decode((*u.buf)[:0], c, src, mode)
	if errors.Is(err, ErrTooBig) && first != d {
		turn.Lock()
		u.large = true
		out, err = d.decode((*u.buf)[:0], c, src, mode)
	}
	if err != nil {
		u.free()
		return unpacked{}, err
	}
	*u.buf = out
	return u, nil
}

func (d *Decompressor) limit() int {
	if d.MaxBytes <= 0 {
		return DefaultMaxBytes
	}
	return d.MaxBytes
}

// Decompress appends src decoded to dst. ErrTooBig if that would add more than the bound.
func (d *Decompressor) Decompress(dst []byte, c Codec, src []byte) ([]byte, error) {
	if d == nil {
		d = &shared
	}
	return d.decode(dst, c, src, lenient)
}

func (d *Decompressor) decode(dst []byte, c Codec, src []byte, mode strictness) ([]byte, error) {
	limit := d.limit()
	switch c {
	case None:
		return append(dst, src...), nil
	case Gzip:
		return gunzip(dst, src, limit)
	case Snappy:
		return unsnappy(dst, src, limit, mode)
	case LZ4:
		return unlz4(dst, src, limit, mode)
	case Zstd:
		return d.unzstd(dst, src, limit, mode)
	}
	return dst, fmt.Errorf("%w: codec %d", ErrCorrupt, c)
}

// gzipIn is a pooled gzip decoder with the reader it is fed by.
type gzipIn struct {
	src bytes.Reader
	z   gzip.Reader
}

var gzipIns sync.Pool

func gunzip(dst, src []byte, limit int) ([]byte, error) {
	g, ok := gzipIns.Get().(*gzipIn)
	if !ok {
		g = new(gzipIn)
	}
	defer gzipIns.Put(g)
	g.src.Reset(src)
	defer g.src.Reset(nil)
	if err := g.z.Reset(&g.src); err != nil {
		return dst, fmt.Errorf("%w: gzip: %w", ErrCorrupt, err)
	}
	start := len(dst)
	for {
		if len(dst) == cap(dst) {
			dst = append(dst, 0)[:len(dst)]
		}
		g.z.Multistream(false)
		n, err := g.z.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		if len(dst)-start > limit {
			return dst[:start], ErrTooBig
		}
		if errors.Is(err, io.EOF) {
			// Like Java, read on if another member follows, and ignore anything else.
			if another := g.src.Len() > 0 && g.z.Reset(&g.src) == nil; another {
				continue
			}
			return dst, nil
		}
		if err != nil {
			return dst[:start], fmt.Errorf("%w: gzip: %w", ErrCorrupt, err)
		}
	}
}

// Compress appends src, encoded, to dst, with the framing that Kafka's clients read.
func Compress(dst []byte, c Codec, level int, src []byte) ([]byte, error) {
	switch c {
	case None:
		return append(dst, src...), nil
	case Gzip:
		return gzipTo(dst, level, src)
	case Snappy:
		return snappyTo(dst, src), nil
	case LZ4:
		return lz4To(dst, level, src)
	case Zstd:
		return zstdTo(dst, level, src), nil
	}
	return dst, fmt.Errorf("codec %d", c)
}

// gzipOut is a pooled gzip encoder with the slice it appends to.
type gzipOut struct {
	out appender
	z   *gzip.Writer
}

type appender struct{ b []byte }

func (a *appender) Write(p []byte) (int, error) {
	a.b = append(a.b, p...)
	return len(p), nil
}

var gzipOuts [10]sync.Pool // by level, 0 is the default

func gzipTo(dst []byte, level int, src []byte) ([]byte, error) {
	if level < 1 || level > 9 {
		level = 0
	}
	g, ok := gzipOuts[level].Get().(*gzipOut)
	if !ok {
		g = new(gzipOut)
		l := level
		if l == 0 {
			l = gzip.DefaultCompression
		}
		g.z, _ = gzip.NewWriterLevel(&g.out, l) // the level is in range
	}
	g.out.b = dst
	g.z.Reset(&g.out)
	_, err := g.z.Write(src)
	if err == nil {
		err = g.z.Close()
	}
	dst, g.out.b = g.out.b, nil
	gzipOuts[level].Put(g)
	return dst, err
}

// zstdOuts are encoders by the library's level; each serves any number of callers.
var zstdOuts [zstd.SpeedBestCompression + 1]struct {
	once sync.Once
	z    *zstd.Encoder
}

func zstdTo(dst []byte, level int, src []byte) []byte {
	l := zstd.SpeedDefault
	if level != DefaultLevel {
		l = zstd.EncoderLevelFromZstd(level)
	}
	e := &zstdOuts[l]
	e.once.Do(func() {
		e.z, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(l), zstd.WithLowerEncoderMem(true),
			zstd.WithEncoderCRC(false), zstd.WithEncoderConcurrency(2))
	})
	return e.z.EncodeAll(src, dst)
}
