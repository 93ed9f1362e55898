package zklog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/adler"
	"github.com/kalda/kalda/internal/format/jute"
)

// appender writes the newest log file.
//
// A batch is one write. What follows it in the file are zeros, and in their midst a note of how far the file
// was synced when the batch was written (see note), which the next batch overwrites. The zeros are real for
// a stretch ahead, then a hole up to the preallocated size: overwriting them is all that a sync has to make
// durable. Writes go past the page cache (vfs.Direct), so they are of whole blocks: the last one's records
// are written again, and zeros behind the note.
type appender struct {
	store  *Store
	f      vfs.File // nil: the next append starts a file
	name   string
	rolled bool // the next append starts a file; f stays open in case that is impossible

	end    int64 // of the records
	synced int64 // up to here they are durable
	zeroed int64 // up to here the file has been written
	size   int64

	unrecorded []jute.Zxid // for the manifest, once they are durable
	failed     error
	last       atomic.Int64
	tail       []byte // the records in the last block, if that isn't full
	batch      Batch  // Append's

	mu     sync.Mutex // of what readers look at
	active string
	bound  int64
}

const (
	zeroStep  = 256 << 10 // real zeros are written in steps of this
	allocNear = 4096      // the file grows when its end is as near as this, as Apache's does

	// A note is 16 bytes of zeros, which end the file for any reader, then this many bytes.
	noteZeros = 16
	noteSize  = 16
	noteMagic = 0x4b5a4c4e // "KZLN"
)

// ErrFailed is what an append or a sync gets after one failed: what is on the disk is not known any more,
// and only a restart, which reads it, can tell.
var ErrFailed = errors.New("the transaction log failed before")

// Append writes transactions, each one's bytes, in one go. They are durable after the next Sync. Zxids
// ascend.
func (s *Store) Append(batch ...[]byte) error {
	b := &s.log.batch
	b.Reset()
	for _, data := range batch {
		b.Add(raw(data))
	}
	return s.append(b, false)
}

// raw is a transaction's bytes.
type raw []byte

func (r raw) Append(dst []byte) []byte { return append(dst, r...) }

// Commit writes a batch and makes everything that was appended durable.
func (s *Store) Commit(b *Batch) error {
	if err := s.append(b, true); err != nil {
		return err
	}
	return s.Sync()
}

func (s *Store) append(b *Batch, durable bool) error {
	a := &s.log
	switch last := jute.Zxid(a.last.Load()); {
	case a.failed != nil:
		return a.failed
	case b.err != nil:
		return b.err
	case b.n == 0:
		return nil
	case b.first <= last:
		return fmt.Errorf("transaction %v can't be logged after %v", b.first, last)
	}
	if err := a.write(b, durable); err != nil {
		return a.fail("write", err)
	}
	if last := jute.Zxid(a.last.Swap(int64(b.last))); b.from == headerSize || last.Epoch() != b.last.Epoch() {
		a.unrecorded = append(a.unrecorded, last, b.last)
	}
	return nil
}

func (a *appender) fail(what string, err error) error {
	a.failed = fmt.Errorf("%w: %s: %w", ErrFailed, what, err)
	return fmt.Errorf("transaction log: %s: %w", what, err)
}

// write writes a batch, and syncs it at once if asked to and if there is nothing else to be synced.
func (a *appender) write(batch *Batch, durable bool) error {
	if a.f == nil || a.rolled {
		if err := a.startFile(batch.first); err != nil {
			return err
		}
	}
	// With two unsynced writes, a power cut could leave valid records after a torn one and no note.
	if err := a.sync(); err != nil {
		return err
	}
	a.store.Place(batch)
	b, at, end := a.finish(batch.buf, a.synced), batch.from-int64(batch.skip), batch.from+int64(batch.Size())
	zeros, err := a.extend(at + int64(len(b)))
	if err != nil {
		return err
	}
	if durable = durable && !zeros && a.synced == a.end && !a.store.opts.NoSync; durable {
		err = vfs.WriteSync(a.f, b, at)
	} else {
		_, err = a.f.WriteAt(b, at)
	}
	if err != nil {
		return err
	}
	a.zeroed = max(a.zeroed, at+int64(len(b)))
	if a.end = end; durable {
		a.synced = end
	}
	a.tail = append(a.tail[:0], b[end/vfs.Block*vfs.Block-at:end-at]...)
	a.publish()
	return nil
}

// next is where the next batch's records go, and what is before them in their block.
func (a *appender) next() (end int64, tail []byte) {
	if a.f == nil || a.rolled {
		return headerSize, appendHeader(nil)
	}
	return a.end, a.tail
}

// finish adds a note, unless nobody knows what the system has written, and fills the last block: not where a
// file is to end with its records.
func (a *appender) finish(b []byte, synced int64) []byte {
	if !a.store.opts.NoSync {
		b = appendNote(b, synced)
	}
	if a.store.opts.PreAlloc > 0 {
		b = append(b, make([]byte, -len(b)&(vfs.Block-1))...)
	}
	return b
}

// descriptorWait bounds how long a write waits for a file descriptor.
const descriptorWait = time.Minute

func outOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// awaitDescriptor repeats try while it fails for lack of file descriptors, which says nothing about the disk.
func awaitDescriptor(try func() error) error {
	for deadline := time.Now().Add(descriptorWait); ; time.Sleep(10 * time.Millisecond) {
		if err := try(); !outOfDescriptors(err) || time.Now().After(deadline) {
			return err
		}
	}
}

// startFile switches to a new file. Without a descriptor for it, the log stays in the old one until the next
// roll.
func (a *appender) startFile(zxid jute.Zxid) error {
	old := a.f
	a.rolled = false
	if old == nil {
		return awaitDescriptor(func() error { return a.create(zxid) })
	}
	if err := a.create(zxid); outOfDescriptors(err) {
		return nil
	} else if err != nil {
		return err
	}
	return old.Close()
}

// create makes the file that is named by its first transaction.
func (a *appender) create(zxid jute.Zxid) error {
	path := filepath.Join(a.store.logDir, logName(zxid))
	flag := os.O_RDWR | os.O_CREATE | os.O_EXCL
	if a.store.opts.PreAlloc > 0 {
		flag |= vfs.Direct
	}
	f, err := a.store.fs.OpenFile(path, flag, 0o644)
	if err != nil {
		return err
	}
	if !a.store.opts.NoSync {
		if err := a.store.fs.SyncDir(a.store.logDir); err != nil {
			return errors.Join(err, f.Close(), a.store.fs.Remove(path))
		}
	}
	a.f, a.name, a.end, a.tail = f, path, headerSize, appendHeader(nil)
	a.synced, a.zeroed, a.size = 0, 0, 0
	return nil
}

// extend makes room up to end: the file's size by whole steps of the preallocation, and real zeros behind
// end, if it says so: they are worth a sync of their own. They don't pay where batches are as large as their
// steps.
func (a *appender) extend(end int64) (zeros bool, err error) {
	step := a.store.opts.PreAlloc
	if step <= 0 {
		return false, nil
	}
	if end+allocNear >= a.size {
		size := a.size + step*((end+allocNear-a.size)/step+1)
		if err := a.f.Truncate(size); err != nil {
			return false, err
		}
		a.size = size
	}
	if end+zeroStep/4 < a.zeroed || end-a.end > zeroStep/16 {
		return false, nil
	}
	from := max(a.zeroed, end)
	to := min(a.size, (from+zeroStep/4)/zeroStep*zeroStep+zeroStep)
	blank := vfs.Aligned(int(min(to-from, 64<<10)))
	for from < to {
		n, err := a.f.WriteAt(blank[:min(to-from, int64(len(blank)))], from)
		if err != nil {
			return false, err
		}
		from += int64(n)
	}
	a.zeroed = to
	return true, nil
}

// appendNote adds the zeros that end a file and, behind them, how far it is synced.
func appendNote(dst []byte, synced int64) []byte {
	dst = append(dst, make([]byte, noteZeros)...)
	at := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, noteMagic)
	dst = binary.BigEndian.AppendUint64(dst, uint64(synced))
	return binary.BigEndian.AppendUint32(dst, adler.Checksum(dst[at:]))
}

// parseNote reads what appendNote wrote.
func parseNote(b []byte) (synced int64, ok bool) {
	if len(b) < noteZeros+noteSize || !allZero(b[:noteZeros]) {
		return 0, false
	}
	b = b[noteZeros : noteZeros+noteSize]
	if binary.BigEndian.Uint32(b) != noteMagic || binary.BigEndian.Uint32(b[12:]) != adler.Checksum(b[:12]) {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(b[4:])), true
}

// Sync makes everything that was appended durable.
func (s *Store) Sync() error {
	a := &s.log
	if a.failed != nil {
		return a.failed
	}
	if err := a.sync(); err != nil {
		return a.fail("sync", err)
	}
	return nil
}

func (a *appender) sync() error {
	if a.f != nil && a.synced < a.end && a.end > headerSize && !a.store.opts.NoSync {
		if err := a.f.Datasync(); err != nil {
			return err
		}
		a.synced = a.end
	}
	if len(a.unrecorded) > 0 {
		a.store.updateManifest(func(m *manifest) {
			for _, zxid := range a.unrecorded {
				m.add(zxid)
			}
		})
		a.unrecorded = nil
	}
	return nil
}

// Roll syncs and ends the newest file: the next Append starts one.
func (s *Store) Roll() error {
	a := &s.log
	if err := s.Sync(); err != nil || a.f == nil || a.rolled {
		return err
	}
	var b Batch // empty, for a note that covers the last batch too
	b.place(a.end, a.tail)
	if _, err := a.f.WriteAt(a.finish(b.buf, a.end), a.end-int64(b.skip)); err != nil {
		return a.fail("write", err)
	}
	a.rolled = true
	a.publish()
	return nil
}

// release syncs and closes the newest file.
func (a *appender) release() error {
	if a.f == nil {
		return a.failed
	}
	a.unrecorded = append(a.unrecorded, jute.Zxid(a.last.Load()))
	err := errors.Join(a.store.Roll(), a.f.Close())
	a.f = nil
	return err
}

// reset makes the log continue after last.
func (a *appender) reset(last jute.Zxid) { a.last.Store(int64(last)) }

// FileSize is how many bytes of records the newest file holds: txnLogSizeLimitInKb is about them.
func (s *Store) FileSize() int64 {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.log.bound
}

// publish tells readers how far the newest file may be read.
func (a *appender) publish() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.active, a.bound = a.name, a.end
	if a.rolled {
		a.active, a.bound = "", 0
	}
}

func (a *appender) close() (err error) {
	if a.failed == nil {
		err = a.release()
		a.failed = errors.New("the data directory is closed")
	} else if a.f != nil {
		err, a.f = a.f.Close(), nil
	}
	return err
}
