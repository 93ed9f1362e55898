package backupfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

const (
	// MaxChunks bounds the chunks of a pack.
	MaxChunks = 50_000
	// MaxPackBytes bounds the batches of a pack. Only a single huge batch makes a pack nearly that large.
	MaxPackBytes = 1 << 30

	packMagic = "KALDAPK1"
	entrySize = 40
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Chunk holds all batches that a log has from offset From up to, but not including, To.
type Chunk struct {
	Log      LogID
	From, To int64
	// OldestMs is the lowest of the batches' maximum timestamps, or -1. Retention goes by those.
	OldestMs int64
	Batches  []byte
}

// Entry is what a pack's index says of a chunk. Its Batches are nil until somebody reads them.
type Entry struct {
	Chunk
	Position, Size int64 // of the batches in the pack
	Checksum       uint32
}

// Matches reports whether batches are the bytes that the entry was written for.
func (e *Entry) Matches(batches []byte) bool {
	return int64(len(batches)) == e.Size && crc32.Checksum(batches, castagnoli) == e.Checksum
}

// IndexSize returns the size of the index with which a pack of so many chunks begins.
func IndexSize(chunks int) int { return len(packMagic) + chunks*entrySize + crc32.Size }

// indexChecksum also covers the pack's id, so that one pack cannot pass for another.
func indexChecksum(id PackID, index []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(id.String()), castagnoli), castagnoli, index)
}

// EncodePack returns the object that holds the chunks.
func EncodePack(id PackID, chunks []Chunk) ([]byte, error) {
	size := 0
	for _, c := range chunks {
		size += len(c.Batches)
	}
	if size > MaxPackBytes || len(chunks) > MaxChunks {
		return nil, fmt.Errorf("%d bytes in %d chunks do not fit into a pack", size, len(chunks))
	}
	b := append(make([]byte, 0, IndexSize(len(chunks))+size), packMagic...)
	for _, c := range chunks {
		b = binary.BigEndian.AppendUint64(b, uint64(c.Log))
		b = binary.BigEndian.AppendUint64(b, uint64(c.From))
		b = binary.BigEndian.AppendUint64(b, uint64(c.To))
		b = binary.BigEndian.AppendUint64(b, uint64(c.OldestMs))
		b = binary.BigEndian.AppendUint32(b, uint32(len(c.Batches)))
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(c.Batches, castagnoli))
	}
	b = binary.BigEndian.AppendUint32(b, indexChecksum(id, b))
	for _, c := range chunks {
		b = append(b, c.Batches...)
	}
	return b, nil
}

// DecodeIndex verifies and decodes the first IndexSize bytes of a pack. Its errors wrap ErrDamaged.
func DecodeIndex(id PackID, index []byte) ([]Entry, error) {
	count := max(len(index)-IndexSize(0), 0) / entrySize
	if len(index) != IndexSize(count) || !bytes.HasPrefix(index, []byte(packMagic)) {
		return nil, fmt.Errorf("%w: it does not begin with an index", ErrDamaged)
	}
	end := len(index) - crc32.Size
	if binary.BigEndian.Uint32(index[end:]) != indexChecksum(id, index[:end]) {
		return nil, fmt.Errorf("%w: the checksum of its index does not match", ErrDamaged)
	}
	entries := make([]Entry, count)
	var total int64
	for i := range entries {
		b, e := index[len(packMagic)+i*entrySize:], &entries[i]
		e.Log = LogID(binary.BigEndian.Uint64(b))
		e.From = int64(binary.BigEndian.Uint64(b[8:]))
		e.To = int64(binary.BigEndian.Uint64(b[16:]))
		e.OldestMs = int64(binary.BigEndian.Uint64(b[24:]))
		e.Size = int64(binary.BigEndian.Uint32(b[32:]))
		e.Checksum = binary.BigEndian.Uint32(b[36:])
		e.Position = int64(len(index)) + total
		total += e.Size
		if e.From < 0 || e.To <= e.From || total > MaxPackBytes {
			return nil, fmt.Errorf("%w: entry %d of its index is invalid", ErrDamaged, i)
		}
	}
	return entries, nil
}
