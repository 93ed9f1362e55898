package seglog

import (
	"path/filepath"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// highWatermarkFile is the state of replication-offset-checkpoint. Its mu is taken after Log.mu and before
// Dir.mu.
type highWatermarkFile struct {
	mu          sync.Mutex
	onDisk      []logdir.PartitionOffset // sorted
	writeFailed bool                     // A write failed, so the file may differ from onDisk.
}

// entry returns the high watermark that the file has for tp, or 0.
func (f *highWatermarkFile) entry(tp ident.TopicPartition) batch.Offset {
	i, found := slices.BinarySearchFunc(f.onDisk, tp, logdir.PartitionOffset.Compare)
	if !found {
		return 0
	}
	return f.onDisk[i].Offset
}

// LoadHighWatermarks reads replication-offset-checkpoint.
func (d *Dir) LoadHighWatermarks() (map[ident.TopicPartition]batch.Offset, error) {
	f := &d.highWatermarks
	f.mu.Lock()
	defer f.mu.Unlock()
	loaded, err := d.loadCheckpoint(logdir.FileHighWatermarks)
	f.onDisk = make([]logdir.PartitionOffset, 0, len(loaded))
	for tp, o := range loaded {
		f.onDisk = append(f.onDisk, logdir.PartitionOffset{TopicPartition: tp, Offset: o})
	}
	logdir.SortOffsets(f.onDisk)
	return loaded, err
}

// SavedHighWatermark returns the high watermark that is known to be on disk for a log, or 0.
func (d *Dir) SavedHighWatermark(tp ident.TopicPartition) batch.Offset {
	f := &d.highWatermarks
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writeFailed {
		return 0
	}
	return f.entry(tp)
}

// SaveHighWatermarks replaces replication-offset-checkpoint with the result of current, unless the file is up
// to date. It holds the file's lock from the call of current until the write is done. Otherwise a log could
// be truncated and grow again in between, and its old high watermark would cover the new records. An append
// may wait for that lock, so current must not wait for any lock.
//
// current appends one entry for each partition to its argument. The order of their names is the fastest.
func (d *Dir) SaveHighWatermarks(current func([]logdir.PartitionOffset) []logdir.PartitionOffset) error {
	f := &d.highWatermarks
	f.mu.Lock()
	defer f.mu.Unlock()
	return d.writeHighWatermarks(current(make([]logdir.PartitionOffset, 0, len(f.onDisk))))
}

// lowerHighWatermarks rewrites the file if the high watermark that it lists for l is after the end of l. A
// startup would otherwise treat the next appended records as committed. The same write also lowers the
// entries of all other open logs to their end offsets.
func (d *Dir) lowerHighWatermarks(l *Log) error {
	f := &d.highWatermarks
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.writeFailed && f.entry(l.topicPartition()) <= l.EndOffset() {
		return nil
	}
	lowered := slices.Clone(f.onDisk)
	d.mu.Lock()
	for i, e := range lowered {
		if other := d.logs[e.TopicPartition]; other != nil {
			lowered[i].Offset = min(e.Offset, other.EndOffset())
		}
	}
	d.mu.Unlock()
	return d.writeHighWatermarks(lowered)
}

// writeHighWatermarks replaces the file if next differs from it. The caller holds the file's lock.
func (d *Dir) writeHighWatermarks(next []logdir.PartitionOffset) error {
	f := &d.highWatermarks
	logdir.SortOffsets(next)
	if !f.writeFailed && slices.Equal(next, f.onDisk) {
		return nil
	}
	err := sidefile.SaveOffsets(d.fs, filepath.Join(d.path, logdir.FileHighWatermarks), next)
	f.writeFailed = err != nil
	if err == nil {
		f.onDisk = next
	}
	return err
}
