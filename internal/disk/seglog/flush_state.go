package seglog

import (
	"math"
	"sync/atomic"

	"github.com/kalda/kalda/internal/format/batch"
)

// flushState is how far a log's segments are synced, and when they last were.
//
// Invariant: every batch before the recovery point is durable in its segment. While the log is in use, only
// finish moves that point past a batch.
//
// Readers of the recovery point need no lock. Log.mu guards all else, and all changes.
type flushState struct {
	// point is the recovery point. A flush raises it, and a truncation lowers it.
	point atomic.Int64
	// target is the end of the log when the latest flush was planned. That flush may still be running.
	target batch.Offset
	// lastMs is when a flush last synced new batches, or else when the log was opened.
	lastMs int64
	// unsyncedSinceMs is the time of the last flush or, if that left nothing unsynced, of the next append.
	unsyncedSinceMs int64
}

// allSynced is the recovery point of a log that was closed cleanly, while its end is still being looked for.
const allSynced batch.Offset = math.MaxInt64

func (f *flushState) recoveryPoint() batch.Offset { return batch.Offset(f.point.Load()) }

// restartAt sets the recovery point of a log that is being opened, or was emptied.
func (f *flushState) restartAt(o batch.Offset) { f.point.Store(int64(o)) }

// lowerRecoveryPoint lowers the recovery point to at most o.
func (f *flushState) lowerRecoveryPoint(o batch.Offset) { f.point.Store(min(f.point.Load(), int64(o))) }

// truncate records that the log now ends at offset o.
func (f *flushState) truncate(o batch.Offset) {
	f.target = min(f.target, o)
	f.lowerRecoveryPoint(o)
}

// noteAppend records an append to a log that ended at offset end before it.
func (f *flushState) noteAppend(now int64, end batch.Offset) {
	if f.unsyncedSinceMs == 0 || f.recoveryPoint() >= end {
		// A request may have arrived before the last flush.
		f.unsyncedSinceMs = max(f.unsyncedSinceMs, now)
	}
}

// isDue reports whether flush.messages or flush.ms requires a flush of a log that ends at offset end.
func (f *flushState) isDue(now int64, end batch.Offset, cfg *Config) bool {
	if cfg.FlushMessages < math.MaxInt64 && int64(end)-f.point.Load() >= cfg.FlushMessages {
		return true
	}
	since := max(now-f.lastMs, f.lastMs-now) // The clock may have been set back.
	return cfg.FlushMs < math.MaxInt64 && since >= cfg.FlushMs
}

// begin records that a flush up to offset end was planned.
func (f *flushState) begin(end batch.Offset) { f.target = end }

// finish records that a flush has synced the batches before offset end.
func (f *flushState) finish(now int64, end batch.Offset) {
	if end > f.recoveryPoint() { // As in Apache Kafka, a flush without new batches does not restart flush.ms.
		f.lastMs, f.unsyncedSinceMs = now, now
	}
	f.point.Store(max(f.point.Load(), int64(end)))
}

// covers reports whether a flush that has finished, or may be running, includes offset o.
func (f *flushState) covers(o batch.Offset) bool { return o < max(f.target, f.recoveryPoint()) }

func (f *flushState) lastFlushMs() int64 { return f.lastMs }

// unsyncedAgeMs returns how long the unsynced batches have waited. It is negative if the clock was set back.
func (f *flushState) unsyncedAgeMs(now int64) int64 { return now - f.unsyncedSinceMs }
