package tiering

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/kalda/kalda/internal/format/batch"
)

// BlockSize is about how much of a segment is fetched and cached at once.
const BlockSize = 2 << 20

// Block is a run of whole batches of a segment. It ends where the next one begins.
type Block struct {
	Position int64 `json:"position"`
	// Offset is an offset from which on no earlier block has records. The block's first batch may begin before
	// it, because an entry of the offset index names the last offset of a batch.
	Offset batch.Offset `json:"offset"`
	// Checksum is the CRC-32C of the block's bytes, in a Manifest. Unlike a batch's own checksum it covers
	// offsets and leader epochs.
	Checksum uint32 `json:"crc32c"`
}

// BlockChecksum computes Block.Checksum.
func BlockChecksum(data []byte) uint32 { return crc32.Checksum(data, castagnoli) }

// SplitBlocks divides a segment at entries of its offset index, into blocks of at least blockSize bytes. It
// ignores an entry that is out of order or out of range.
func SplitBlocks(s *Segment, offsetIndex []byte, blockSize int64) []Block {
	const entryBytes = 8
	if s.Size == 0 {
		return nil
	}
	blocks := []Block{{Offset: s.Start}}
	for b := offsetIndex; len(b) >= entryBytes; b = b[entryBytes:] {
		next := Block{
			Offset:   s.Start + batch.Offset(binary.BigEndian.Uint32(b)),
			Position: int64(binary.BigEndian.Uint32(b[4:])),
		}
		last := blocks[len(blocks)-1]
		if next.Position >= last.Position+blockSize && next.Position < s.Size && next.Offset > last.Offset &&
			next.Offset < s.End {
			blocks = append(blocks, next)
		}
	}
	return blocks
}

func checkBlocks(blocks []Block, size int64) error {
	for i, b := range blocks {
		inOrder := b.Position == 0
		if i > 0 {
			inOrder = b.Position > blocks[i-1].Position && b.Offset > blocks[i-1].Offset
		}
		if b.Position >= size || !inOrder {
			return fmt.Errorf("%w: block %d of the manifest is out of order", ErrCorrupt, i)
		}
	}
	return nil
}

// TimeEntry says that no record before Offset's batch is as new as Timestamp.
type TimeEntry struct {
	Timestamp int64
	Offset    batch.Offset
}

// ThinTimeIndex returns the first entry of a time index in each block.
func ThinTimeIndex(s *Segment, timeIndex []byte, blocks []Block) (entries []TimeEntry) {
	const entryBytes = 12
	for b := timeIndex; len(b) >= entryBytes && len(blocks) > 0; b = b[entryBytes:] {
		e := TimeEntry{int64(binary.BigEndian.Uint64(b)), s.Start + batch.Offset(binary.BigEndian.Uint32(b[8:]))}
		if e.Offset < blocks[0].Offset || e.Offset >= s.End {
			continue
		}
		entries = append(entries, e)
		for len(blocks) > 0 && blocks[0].Offset <= e.Offset {
			blocks = blocks[1:]
		}
	}
	return entries
}
