package seglog

import (
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

// NoEpoch and NoOffset stand for an unknown epoch and an unknown offset.
const (
	NoEpoch  batch.Epoch  = -1
	NoOffset batch.Offset = -1
)

// epochCache holds a log's leader epochs with their start offsets, both increasing, and knows how far the
// epoch file lags behind them.
//
// Invariant: no entry in the file has a later epoch than latestOnDisk, and older content never overwrites
// newer content.
//
// Readers of the entries need no lock. Log.mu guards all changes, except that a write of the file holds
// fileMu.
type epochCache struct {
	// list holds the entries. The slice is immutable, so each change replaces it.
	list atomic.Pointer[[]EpochEntry]
	// deferred holds the epochs that were assigned before the log was loaded. Loading applies them.
	deferred []EpochEntry

	dirty        bool        // The entries have changed since they were last encoded for a flush.
	startMoved   atomic.Bool // truncateStart has changed the entries since the last SaveEpochStart.
	latestOnDisk batch.Epoch // It rises when entries are encoded, and falls when a correction is written.
	lastEncoded  int         // the number of the latest epochFile

	fileMu      sync.Mutex // held while the file is written, which a flush does without the log's mu
	lastWritten int        // the number of the latest epochFile written to disk; guarded by fileMu
}

// epochFile is the content of leader-epoch-checkpoint at one moment. Later ones have higher numbers.
type epochFile struct {
	number  int
	content []byte
}

// encode returns the current entries as a new epochFile, for write. It raises latestOnDisk at once,
// because the file may hold these entries from now on.
func (c *epochCache) encode() *epochFile {
	c.lastEncoded++
	c.latestOnDisk = max(c.latestOnDisk, c.latest())
	return &epochFile{c.lastEncoded, logdir.EncodeEpochs(c.entries())}
}

// takeFile is encode for a caller that will write the file, or else call setDirty.
func (c *epochCache) takeFile() *epochFile {
	c.dirty = false
	return c.encode()
}

// write durably replaces the epoch file with f, unless newer content has already been written.
func (c *epochCache) write(fsys vfs.FS, folder *logFolder, f *epochFile) error {
	c.fileMu.Lock()
	defer c.fileMu.Unlock()
	if f.number < c.lastWritten {
		return nil
	}
	err := vfs.WriteFile(fsys, folder.file(logdir.FileEpochs), f.content)
	if err == nil {
		c.lastWritten = f.number
	}
	return err
}

// writeNow durably replaces the epoch file with the current entries.
func (c *epochCache) writeNow(fsys vfs.FS, folder *logFolder) error {
	return c.write(fsys, folder, c.encode())
}

// correctFile runs before a batch of the given epoch is appended at offset end. It rewrites the epoch file
// only if that may name a later epoch. Recovery finds a newer epoch in the batches, and removes the entries
// that contradict it.
func (c *epochCache) correctFile(fsys vfs.FS, folder *logFolder, epoch batch.Epoch, end batch.Offset) error {
	if epoch < 0 || epoch >= c.latestOnDisk {
		return nil
	}
	c.truncateEnd(end)
	if err := c.writeNow(fsys, folder); err != nil {
		return err
	}
	c.latestOnDisk = c.latest()
	return nil
}

// foundInFile records that the epoch file holds these entries.
func (c *epochCache) foundInFile(es []EpochEntry) {
	if len(es) > 0 {
		c.latestOnDisk = es[len(es)-1].Epoch
	}
}

// distrustFile records that the epoch file exists but was not read, so that the first append replaces it.
func (c *epochCache) distrustFile() { c.latestOnDisk = math.MaxInt32 }

// restore sets the entries to those of the epoch file, which therefore needs no write.
func (c *epochCache) restore(es []EpochEntry) { c.list.Store(&es) }

func (c *epochCache) isDirty() bool { return c.dirty }

// setDirty says whether the next flush must write the file, after an attempt to write it.
func (c *epochCache) setDirty(dirty bool) { c.dirty = dirty }

// hasStartMoved reports whether truncateStart has changed the entries since the last takeStartMoved.
func (c *epochCache) hasStartMoved() bool { return c.startMoved.Load() }

func (c *epochCache) takeStartMoved() bool { return c.startMoved.Swap(false) }

// assignAfterLoad is assign for a log that is not loaded yet. It takes effect with applyDeferred.
func (c *epochCache) assignAfterLoad(e batch.Epoch, o batch.Offset) {
	c.deferred = append(c.deferred, EpochEntry{Epoch: e, Start: o})
}

func (c *epochCache) applyDeferred() {
	for _, e := range c.deferred {
		c.assign(e.Epoch, e.Start)
	}
	c.deferred = nil
}

func (c *epochCache) entries() []EpochEntry {
	if p := c.list.Load(); p != nil {
		return *p
	}
	return nil
}

func (c *epochCache) set(es []EpochEntry) {
	c.list.Store(&es)
	c.dirty = true
}

// latest returns the newest epoch, or NoEpoch if there is none.
func (c *epochCache) latest() batch.Epoch {
	es := c.entries()
	if len(es) == 0 {
		return NoEpoch
	}
	return es[len(es)-1].Epoch
}

// assign records that epoch e starts at offset o. It removes the entries that contradict this, which belong
// to leaders that wrote nothing or to truncated batches.
func (c *epochCache) assign(e batch.Epoch, o batch.Offset) {
	es := c.entries()
	n := len(es)
	isKnown := n > 0 && es[n-1].Epoch == e && es[n-1].Start <= o
	if isKnown || e < 0 {
		return
	}
	for n > 0 && (es[n-1].Epoch > e || es[n-1].Start >= o) {
		n--
	}
	if n > 0 && es[n-1].Epoch == e { // Epoch e already has an entry, whose start is kept.
		n--
		o = es[n].Start
	}
	c.set(append(slices.Clone(es[:n]), EpochEntry{Epoch: e, Start: o}))
}

// truncateEnd drops the epochs that start at o or later.
func (c *epochCache) truncateEnd(o batch.Offset) {
	es := c.entries()
	n := len(es)
	for n > 0 && es[n-1].Start >= o {
		n--
	}
	if n < len(es) {
		c.set(slices.Clone(es[:n]))
	}
}

// truncateStart drops the epochs that end before o, and makes the epoch that contains o start there.
func (c *epochCache) truncateStart(o batch.Offset) {
	es := c.entries()
	n := 0
	for n < len(es) && es[n].Start <= o {
		n++
	}
	if n == 0 || n == 1 && es[0].Start == o {
		return
	}
	es = slices.Clone(es[n-1:])
	es[0].Start = o
	c.set(es)
	c.startMoved.Store(true)
}

// endOffset answers OffsetForLeaderEpoch. It returns the largest known epoch that is at most e, and the start
// of the next epoch. The latest epoch ends at end, the log's end offset. If e is before all known epochs, it
// returns e and the start of the first one. If e is negative or after all known epochs, it returns NoEpoch
// and NoOffset.
func (c *epochCache) endOffset(e batch.Epoch, end batch.Offset) (batch.Epoch, batch.Offset) {
	es := c.entries()
	if len(es) == 0 || e > es[len(es)-1].Epoch || e < 0 {
		return NoEpoch, NoOffset
	}
	if e == es[len(es)-1].Epoch {
		return e, end
	}
	i, found := slices.BinarySearchFunc(es, e, func(x EpochEntry, e batch.Epoch) int {
		return int(x.Epoch) - int(e)
	})
	switch {
	case found:
		return e, es[i+1].Start
	case i == 0:
		return e, es[0].Start
	}
	return es[i-1].Epoch, es[i].Start
}

// epochAt returns the epoch of the record at offset o, or NoEpoch if o is before the first entry.
func (c *epochCache) epochAt(o batch.Offset) batch.Epoch {
	es := c.entries()
	n := sort.Search(len(es), func(i int) bool { return es[i].Start > o })
	if n == 0 {
		return NoEpoch
	}
	return es[n-1].Epoch
}

// startingIn returns the leader epochs, other than epoch 0, that start in the offsets [from, bound).
func (c *epochCache) startingIn(from, bound batch.Offset) []EpochEntry {
	all := c.entries()
	if len(all) > 0 && all[0].Epoch == 0 { // Compaction keeps the first batch of every epoch except epoch 0.
		all = all[1:]
	}
	all = all[sort.Search(len(all), func(i int) bool { return all[i].Start >= from }):]
	return all[:sort.Search(len(all), func(i int) bool { return all[i].Start >= bound })]
}
