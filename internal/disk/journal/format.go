// Package journal stores a redo journal of writes to other files, so that one sync can make writes to many
// files durable. It knows nothing about those files: its owner names them with numbers, and applies the
// entries after a crash. Package seglog keeps one journal for each log directory.
//
// A journal has two files of bounded size, which are written in turn and overwritten in place. Overwriting
// blocks that are already on the disk changes no metadata, so a sync needs no commit of the file system's own
// journal. Each turn has a generation number, which is higher than that of the turn before.
//
// A file is a sequence of records. Each record is one write and one sync. It starts at a multiple of
// vfs.BlockSize, so that a torn write cannot harm an earlier record. All numbers are big-endian:
//
//	record: magic (4 bytes), CRC-32C of the rest (4), version (4), size of the entries (4), generation (8),
//	        entries, zeros up to the next block
//	entry:  target (8), position (8), size of the data (4), data
//
// The data of earlier turns remains after the last record, and a client may have chosen it to look like a
// record. So the checksums start from a random salt, which is in the names of the files:
// .kalda_journal.0.SALT and .kalda_journal.1.SALT.
//
// Damage to a file's last record looks like a torn write, and a torn write at the start of a reused file can
// look like damage. Nothing notices a file that is replaced by a copy while it is in use.
package journal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
)

const (
	magic   = 0x4b4a4e4c // "KJNL"
	version = 1

	recordHeaderSize = 24
	entryHeaderSize  = 20

	// MaxEntryBytes bounds the data of one entry.
	MaxEntryBytes = 256 << 10
	// fullRecordBytes is the size from which a record takes no further entry.
	fullRecordBytes = 1 << 20
	maxRecordBytes  = fullRecordBytes + entryHeaderSize + MaxEntryBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Entry says that Data was written at Position of the file that the journal's owner calls Target.
type Entry struct {
	Target   uint64
	Position int64
	Data     []byte
}

const nameFormat = ".kalda_journal.%d.%08x"

// fileName returns the name of the file that holds the records of a generation.
func fileName(generation uint64, salt uint32) string {
	return fmt.Sprintf(nameFormat, generation%2, salt)
}

// parseFileName returns the salt in a result of fileName. ok is false for any other name.
func parseFileName(name string) (salt uint32, ok bool) {
	if !strings.HasPrefix(name, ".") { // This spares the scan for thousands of partition folders.
		return 0, false
	}
	var generation uint64
	_, err := fmt.Sscanf(name, nameFormat, &generation, &salt)
	return salt, err == nil && name == fileName(generation, salt)
}

// IsFileName reports whether a name in a directory is that of a journal's file.
func IsFileName(name string) bool {
	_, ok := parseFileName(name)
	return ok
}

func roundUpToBlock(n int) int { return (n + vfs.BlockSize - 1) / vfs.BlockSize * vfs.BlockSize }

// sealRecord fills in the header of a record, for which the first bytes of record are reserved.
func sealRecord(record []byte, generation uint64, salt uint32) {
	binary.BigEndian.PutUint32(record, magic)
	binary.BigEndian.PutUint32(record[8:], version)
	binary.BigEndian.PutUint32(record[12:], uint32(len(record)-recordHeaderSize))
	binary.BigEndian.PutUint64(record[16:], generation)
	binary.BigEndian.PutUint32(record[4:], crc32.Update(salt, castagnoli, record[8:]))
}

// recordSize returns the size of the record that header begins, without its padding. It returns 0 if header
// cannot begin a record.
func recordSize(header []byte) int {
	size := recordHeaderSize + int64(binary.BigEndian.Uint32(header[12:]))
	if binary.BigEndian.Uint32(header) != magic || size > maxRecordBytes {
		return 0
	}
	return int(size)
}

func checksumMatches(record []byte, salt uint32) bool {
	return binary.BigEndian.Uint32(record[4:]) == crc32.Update(salt, castagnoli, record[8:])
}

func generationOf(record []byte) uint64 { return binary.BigEndian.Uint64(record[16:]) }

// visitEntries calls visit for each entry of a record whose checksum matches.
func visitEntries(record []byte, visit func(Entry) error) error {
	if v := binary.BigEndian.Uint32(record[8:]); v != version {
		return fmt.Errorf("a record has format version %d, and this release reads only version %d", v, version)
	}
	for rest := record[recordHeaderSize:]; len(rest) > 0; {
		if len(rest) < entryHeaderSize {
			return errMalformedEntry
		}
		e := Entry{Target: binary.BigEndian.Uint64(rest), Position: int64(binary.BigEndian.Uint64(rest[8:]))}
		size := int64(binary.BigEndian.Uint32(rest[16:]))
		rest = rest[entryHeaderSize:]
		if size > int64(len(rest)) || e.Position < 0 {
			return errMalformedEntry
		}
		e.Data, rest = rest[:size], rest[size:]
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}
