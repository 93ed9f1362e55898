package zklog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/adler"
	"github.com/kalda/kalda/internal/format/jute"
)

// Record is a record of a log file, as tools see it.
type Record struct {
	Entry
	At    int64 // in the file
	Valid bool  // its checksum matches
}

// Scan shows the records of one log file, also those whose checksum is wrong; a record without an end
// mark ends the file, with an error if valid ones follow it.
// Data is valid during the call only.
func Scan(path string, visit func(Record) error) error {
	w, err := openWindow(vfs.OS(), path)
	if err != nil {
		return err
	}
	defer w.f.Close()
	if err := w.header(); err != nil {
		if d, ok := errors.AsType[*damage](err); ok {
			return corrupt(path, d.at, "%s", d.reason)
		}
		return err
	}
	for pos := int64(headerSize); ; {
		head, err := w.at(pos, frameHead)
		if err != nil || len(head) < frameHead {
			return err
		}
		sum, n := binary.BigEndian.Uint64(head), int64(int32(binary.BigEndian.Uint32(head[8:])))
		if n < txnHeader || n > w.size-pos-frameHead-frameEnd {
			return w.checkEnd(path, pos)
		}
		b, err := w.at(pos, frameHead+int(n)+frameEnd)
		if err != nil {
			return err
		}
		if b[frameHead+n] != endMark {
			return w.checkEnd(path, pos)
		}
		data := b[frameHead : frameHead+n]
		r := Record{Entry{EntryZxid(data), data}, pos, uint64(adler.Checksum(data)) == sum}
		pos += frameSize(data)
		if err := visit(r); err != nil {
			return err
		}
	}
}

// checkEnd fails if valid records follow pos, so that a tool does not present a part of a log as all of it.
func (w *window) checkEnd(path string, pos int64) error {
	end, err := w.dataEnd(pos)
	if err != nil {
		return err
	}
	next, err := w.findFrame(pos+1, end)
	if err != nil || next < 0 {
		return err
	}
	return corrupt(path, pos, "an unreadable record, and valid records follow at offset %d", next)
}

// Chop copies a log file up to and including a transaction to a new file, and returns the number of records.
func Chop(path, to string, last jute.Zxid) (records int, err error) {
	var end int64
	err = Scan(path, func(r Record) error {
		if !r.Valid {
			return corrupt(path, r.At, "a record's checksum doesn't match")
		}
		if records++; r.Zxid == last {
			end = r.End()
			return io.EOF
		}
		return nil
	})
	if end == 0 {
		return 0, cmp.Or(err, fmt.Errorf("transaction %v is not in %s", last, path))
	}
	in, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return 0, err
	}
	_, err = io.CopyN(out, in, end)
	return records, errors.Join(err, out.Sync(), out.Close())
}

// Rewrite copies a log file to a new one with right checksums and nothing after its records.
func Rewrite(path, to string) (err error) {
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.Write(appendHeader(nil)); err != nil {
		return err
	}
	var buf []byte
	err = Scan(path, func(r Record) error {
		buf = appendFrame(buf[:0], r.Data)
		_, err := f.Write(buf)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", to, err)
	}
	return f.Sync()
}

// End is where the next record begins.
func (r *Record) End() int64 { return r.At + frameSize(r.Data) }
