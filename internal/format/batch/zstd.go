package batch

import (
	"errors"
	"fmt"
	"slices"

	"github.com/klauspost/compress/zstd"
)

const (
	// zstdMaxWindow is the largest window that libzstd, and so Java's consumer, accepts by default. Level 22
	// declares it for any input.
	zstdMaxWindow = 128 << 20
	zstdMaxBlock  = 128 << 10
	zstdWindowPos = 5 // of the window descriptor in a frame
)

// zstdWindow returns the smallest window of at least n bytes that a frame can declare (RFC 8878, 3.1.1.1.2).
func zstdWindow(n int) (descriptor byte, size uint64) {
	for descriptor = 7 << 3; ; descriptor++ { // from zstdMaxBlock up
		base := uint64(1) << (10 + descriptor>>3)
		size = base + base/8*uint64(descriptor&7)
		if size >= uint64(n) || descriptor == 0xff {
			return descriptor, size
		}
	}
}

func (d *Decompressor) decompressZstd(dst, src []byte, limit int, mode strictness) ([]byte, error) {
	d.once.Do(func() {
		// The library checks the size after each block, so the block that passes the limit must decode too.
		// Otherwise a long match in it would make a batch that is too big look corrupt.
		d.windowDescriptor, d.window = zstdWindow(d.limit() + zstdMaxBlock)
		// The options are in range, so there is no error.
		d.zstd, _ = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(d.window), zstd.WithDecoderMaxWindow(d.window),
			zstd.WithDecoderLowmem(true), zstd.WithDecoderConcurrency(0))
	})
	src, err := d.narrowWindows(src, mode)
	if err != nil {
		return dst, fmt.Errorf("%w: zstd: %w", ErrCorrupt, err)
	}
	out, err := d.zstd.DecodeAll(src, dst)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || len(out)-len(dst) > limit {
		return dst, ErrTooBig
	}
	if err != nil {
		return dst, fmt.Errorf("%w: zstd: %w", ErrCorrupt, err)
	}
	return out, nil
}

// narrowWindows returns src, or a copy in which no frame declares a window above the decoder's. The library
// refuses such frames, although output within the limit cannot refer further back than the limit.
func (d *Decompressor) narrowWindows(src []byte, mode strictness) ([]byte, error) {
	copied := false
	for pos := 0; pos < len(src); {
		var h zstd.Header
		if err := h.Decode(src[pos:]); err != nil {
			return nil, err
		}
		if mode == strict && h.WindowSize > zstdMaxWindow {
			return nil, fmt.Errorf("the window of %d bytes is above the %d that consumers accept",
				h.WindowSize, zstdMaxWindow)
		}
		if !h.SingleSegment && h.WindowSize > d.window {
			if !copied {
				src, copied = slices.Clone(src), true
			}
			src[pos+zstdWindowPos] = d.windowDescriptor
		}
		size, _ := zstdFrameSize(&h, src[pos:])
		if size > int64(len(src)-pos) {
			return nil, errors.New("the frame ends early")
		}
		pos += int(size)
	}
	return src, nil
}

// zstdFrameSize adds up the blocks of the frame that starts b. size exceeds len(b) if the frame is
// incomplete. maxContent is the most that the blocks can decompress to.
func zstdFrameSize(h *zstd.Header, b []byte) (size, maxContent int64) {
	const blockHeader, checksum = 3, 4
	const rawBlock, runLengthBlock = 0, 1
	size = int64(h.HeaderSize)
	if h.Skippable {
		return size + int64(h.SkippableSize), 0
	}
	for last := false; !last; {
		if size+blockHeader > int64(len(b)) {
			return size + blockHeader, maxContent
		}
		word := int64(b[size]) | int64(b[size+1])<<8 | int64(b[size+2])<<16
		stored, content := word>>3, word>>3
		switch word >> 1 & 3 {
		case rawBlock:
		case runLengthBlock:
			stored = 1
		default:
			content = zstdMaxBlock
		}
		size += blockHeader + stored
		maxContent += content
		last = word&1 != 0
	}
	if h.HasCheckSum {
		size += checksum
	}
	return size, maxContent
}
