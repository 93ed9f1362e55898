package ensemble

import (
	"encoding/binary"
	"strconv"
	"sync"

	"github.com/kalda/kalda/internal/format/jute"
)

// Buffers are pooled, so that an idle connection holds none.
const (
	smallBuf   = 4 << 10
	largeBuf   = 64 << 10 // what a busy connection reads at once
	maxKeptBuf = 256 << 10
)

var writeBufs sync.Pool // of *[]byte

var sliceHeaders sync.Pool // of *[]byte that point to nil; reusing them saves an allocation for each Put

func getWriteBuf() []byte {
	if p, ok := writeBufs.Get().(*[]byte); ok {
		b := *p
		*p = nil
		sliceHeaders.Put(p)
		return b[:0]
	}
	return make([]byte, 0, smallBuf)
}

func putWriteBuf(b []byte) {
	if cap(b) < smallBuf || cap(b) > maxKeptBuf { // Small buffers may be shared between connections.
		return
	}
	p, ok := sliceHeaders.Get().(*[]byte)
	if !ok {
		p = new([]byte)
	}
	*p = b[:0]
	writeBufs.Put(p)
}

// appendOut appends b to unsent output, and takes a buffer from the pool if out is nil.
func appendOut(out, b []byte) []byte {
	if len(b) == 0 {
		return out
	}
	if out == nil {
		out = getWriteBuf()
	}
	return append(out, b...)
}

// moveBuf appends one buffer to another and leaves it nil.
func moveBuf(to, from *[]byte) {
	if *to == nil {
		*to = *from
	} else if *from != nil {
		*to = append(*to, *from...)
		putWriteBuf(*from)
	}
	*from = nil
}

// beginReply appends a placeholder for the frame's length, and a reply header. endFrame fills in the length.
func beginReply(dst []byte, xid int32, zxid jute.Zxid, code jute.Code) []byte {
	dst = jute.AppendInt(dst, 0)
	return (&jute.ReplyHeader{Xid: xid, Zxid: zxid, Err: code}).Append(dst)
}

func endFrame(dst []byte, at int) []byte {
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

var smallReadBufs, largeReadBufs sync.Pool // of *[]byte

func getReadBuf(n int) []byte {
	pool := &smallReadBufs
	if n >= largeBuf {
		pool, n = &largeReadBufs, largeBuf
	} else {
		n = smallBuf
	}
	if p, ok := pool.Get().(*[]byte); ok {
		b := *p
		*p = nil
		sliceHeaders.Put(p)
		return b
	}
	return make([]byte, n)
}

func putReadBuf(b []byte) {
	pool := &smallReadBufs
	switch cap(b) {
	case smallBuf:
	case largeBuf:
		pool = &largeReadBufs
	default:
		return
	}
	p, ok := sliceHeaders.Get().(*[]byte)
	if !ok {
		p = new([]byte)
	}
	*p = b[:cap(b)]
	pool.Put(p)
}

func itoa(n int) string { return strconv.Itoa(n) }
