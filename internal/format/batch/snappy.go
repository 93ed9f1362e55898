package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/klauspost/compress/snappy"
)

// Java's clients use the framing of the xerial library: a magic, a version and a lowest compatible version,
// then snappy blocks that are each preceded by an int32 length. Other clients send one block without framing.
// Kalda reads both forms and writes the framed one.
const (
	xerialMagic  = "\x82SNAPPY\x00"
	xerialHeader = "\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"
	xerialBlock  = 32 << 10
)

func compressSnappy(dst, src []byte) []byte {
	dst = append(dst, xerialHeader...)
	for len(src) > 0 {
		n := min(len(src), xerialBlock)
		at := len(dst)
		dst = slices.Grow(dst, 4+snappy.MaxEncodedLen(n))
		enc := snappy.Encode(dst[at+4:cap(dst)], src[:n])
		dst = dst[:at+4+len(enc)]
		binary.BigEndian.PutUint32(dst[at:], uint32(len(enc)))
		src = src[n:]
	}
	return dst
}

func decompressSnappy(dst, src []byte, limit int, mode strictness) ([]byte, error) {
	end := len(dst) + limit
	if !bytes.HasPrefix(src, []byte(xerialMagic)) {
		return decompressSnappyBlock(dst, src, end, mode)
	}
	start := len(dst)
	for len(src) > 0 {
		if bytes.HasPrefix(src, []byte(xerialMagic)) { // streams may be concatenated
			if len(src) < len(xerialHeader) {
				return dst[:start], fmt.Errorf("%w: truncated snappy header", ErrCorrupt)
			}
			src = src[len(xerialHeader):]
			continue
		}
		if len(src) < 4 {
			break // Java ignores padding that is too short to be a length
		}
		n := binary.BigEndian.Uint32(src)
		src = src[4:]
		if uint64(n) > uint64(len(src)) {
			return dst[:start], fmt.Errorf("%w: snappy block of %d bytes is truncated", ErrCorrupt, n)
		}
		var err error
		if dst, err = decompressSnappyBlock(dst, src[:n], end, mode); err != nil {
			return dst[:start], err
		}
		src = src[n:]
	}
	return dst, nil
}

// decompressSnappyBlock appends one decoded block. It returns ErrTooBig if dst would grow beyond end bytes.
func decompressSnappyBlock(dst, src []byte, end int, mode strictness) ([]byte, error) {
	n, err := snappy.DecodedLen(src)
	if err != nil {
		return dst, fmt.Errorf("%w: snappy: %w", ErrCorrupt, err)
	}
	if n > end-len(dst) {
		return dst, ErrTooBig
	}
	if n > snappyMaxDecodedLen(src) { // Do not allocate a size that must be wrong.
		return dst, fmt.Errorf("%w: snappy block of %d bytes declares an impossible size of %d", ErrCorrupt, len(src), n)
	}
	at := len(dst)
	dst = slices.Grow(dst, n)
	decode := snappy.Decode // also accepts the S2 extensions
	if mode == strict {
		decode = snappy.DecodeStrict
	}
	if _, err = decode(dst[at:at+n], src); err != nil {
		return dst[:at], fmt.Errorf("%w: snappy: %w", ErrCorrupt, err)
	}
	return dst[:at+n], nil
}

// snappyMaxDecodedLen bounds the size of a decoded block. Three bytes of input yield at most 64 of output.
func snappyMaxDecodedLen(block []byte) int { return 32*len(block) + 64 }
