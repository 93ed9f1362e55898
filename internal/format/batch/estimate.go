package batch

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// guessedBytes is the limit of the first attempt at a batch whose headers say nothing useful. It is twice
// what producers put into a batch by default.
const guessedBytes = 2 << 20

// sizeEstimate says how to begin with a compressed batch. A wrong estimate costs time, but changes no result.
type sizeEstimate struct {
	limit  int // the size at which the first attempt gives up
	buffer int // the size to allocate in advance
	room   int // what the decoder needs for its blocks, however little they hold
}

// estimateSize reads the headers in src, and decompresses nothing. The estimate exceeds largestGuess only if
// src declares its size. For zstd, its limit is guessedBytes, largestGuess, or a size that src cannot exceed.
func estimateSize(c Codec, src []byte, largestGuess int) sizeEstimate {
	const usualRatio, plausibleRatio = 16, 64
	var size int64
	declared, room := true, 0
	switch c {
	case Gzip:
		size = gzipDeclaredSize(src)
	case Snappy:
		size = snappyDeclaredSize(src)
	case LZ4:
		size, declared = lz4SizeBound(src), false
		room = int(min(size, maxPooledBufferSize))
	case Zstd:
		size, declared = zstdSizeBound(src)
	default:
		size = int64(len(src))
	}
	if declared {
		n := int(min(size, math.MaxInt32))
		return sizeEstimate{limit: n, buffer: n}
	}
	// The bound takes every block for a full one. It is far too high if the producer flushed many short blocks.
	if size > max(guessedBytes, plausibleRatio*int64(len(src))) {
		size = guessedBytes
	}
	size = min(size, int64(largestGuess))
	return sizeEstimate{limit: int(size), buffer: int(min(size, usualRatio*int64(len(src)))), room: room}
}

// gzipDeclaredSize returns the size in the trailer. That is wrong if src has several members or padding.
func gzipDeclaredSize(src []byte) int64 {
	const highestRatio = 1032 // of deflate
	if len(src) < 4 {
		return 0
	}
	size := binary.LittleEndian.Uint32(src[len(src)-4:])
	return min(int64(size), highestRatio*int64(len(src)))
}

// snappyDeclaredSize adds up the sizes that the blocks declare, up to the first malformed one.
func snappyDeclaredSize(src []byte) (size int64) {
	if !bytes.HasPrefix(src, []byte(xerialMagic)) {
		return snappyBlockSize(src)
	}
	for len(src) >= 4 {
		if bytes.HasPrefix(src, []byte(xerialMagic)) {
			src = src[min(len(xerialHeader), len(src)):]
			continue
		}
		end := 4 + int64(binary.BigEndian.Uint32(src))
		if end > int64(len(src)) {
			break
		}
		size += snappyBlockSize(src[4:end])
		src = src[end:]
	}
	return size
}

func snappyBlockSize(block []byte) int64 {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return 0
	}
	return int64(min(n, snappyMaxDecodedLen(block)))
}

// lz4SizeBound returns the most that the blocks of the first frame can hold, up to the first malformed one.
func lz4SizeBound(src []byte) (size int64) {
	f, src, err := readLZ4Header(src, lenient)
	if err != nil {
		return 0
	}
	for len(src) >= 4 {
		word := binary.LittleEndian.Uint32(src)
		n := int64(word &^ lz4Raw)
		end := 4 + n
		if f.flags&lz4FlagBlockSum != 0 {
			end += 4
		}
		if word == 0 || end > int64(len(src)) {
			break
		}
		if word&lz4Raw == 0 {
			n = min(int64(f.maxBlockSize), lz4HighestRatio*n)
		}
		size += n
		src = src[end:]
	}
	return size
}

// zstdSizeBound returns the most memory that the frames can take, and whether all of them declare their
// size. It stops at a malformed frame, for which decompressZstd refuses src before it decodes anything.
func zstdSizeBound(src []byte) (size int64, declared bool) {
	declared = true
	for len(src) > 0 {
		var h zstd.Header
		if h.Decode(src) != nil {
			break
		}
		frameSize, content := zstdFrameSize(&h, src)
		if frameSize > int64(len(src)) {
			break
		}
		if h.HasFCS {
			// The decoder allocates this much, even if the blocks cannot fill it.
			const highestRatio = zstdMaxBlock / 4
			content = int64(min(h.FrameContentSize, highestRatio*uint64(len(src)), math.MaxInt32))
		} else if !h.Skippable {
			declared = false
		}
		size += content
		src = src[frameSize:]
	}
	return size, declared
}
