package backup

import (
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
)

// ReplacedLog is the end of the earlier copy of a partition that is being read from its start again.
type ReplacedLog struct {
	end  int64
	last mirror.BatchID
}

// NewReplacedLog takes the partition from the backup before.
func NewReplacedLog(p backupfile.Partition) *ReplacedLog {
	return &ReplacedLog{end: p.End, last: readerPosition(p).Last}
}

// IsRewound reports whether a response shows that the cluster has lost records of the earlier copy.
func (l *ReplacedLog) IsRewound(batches []byte, highWatermark int64) bool {
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		if contradicts(v, l.last) {
			return true
		}
	}
	return highWatermark < l.end
}

// contradicts reports whether v is another batch in the place of an earlier copy's last one.
func contradicts(v batch.View, last mirror.BatchID) bool {
	holdsLastOffset := int64(v.BaseOffset()) < last.End && int64(v.LastOffset()) >= last.End-1
	if v.Count() == 0 || !holdsLastOffset {
		return false
	}
	found := mirror.IdentifyBatch(v)
	bothIntact := found.ContentSum != 0 && last.ContentSum != 0
	return found.End != last.End || found.HeaderSum != last.HeaderSum ||
		bothIntact && found.ContentSum != last.ContentSum
}
