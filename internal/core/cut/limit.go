package cut

import (
	"cmp"
	"math"
	"slices"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
)

const (
	// markerSpreadMs is taken to exceed the difference between the timestamps of one transaction's markers.
	markerSpreadMs = 1000
	// maxCommits bounds the commit markers that a Limit remembers.
	maxCommits = 1 << 20
)

// commit is a commit marker.
type commit struct {
	partition ident.TopicPartition
	offset    int64
	ms        int64
	recordMs  int64 // of the batch before it, or -1
	epoch     int16
	ownEpoch  bool // The epoch has risen with this transaction, and so identifies it.
	late      bool // It lies beyond the restored end.
}

type lastBatch struct {
	epoch int16
	ms    int64
}

// Limit finds the cut of a restore whose partitions end before their copies do. If a marker is left out, it
// undoes the rest of that transaction, and the producer's later ones.
type Limit struct {
	open    map[writer]lastBatch
	ended   map[writer]bool    // One of its commits is late, so the later ones do not matter.
	commits map[int64][]commit // by producer
	count   int
	// forgotten are the producers whose oldest commits were dropped.
	forgotten map[int64]bool
}

// NewLimit returns an empty Limit.
func NewLimit() *Limit {
	return &Limit{
		open: map[writer]lastBatch{}, ended: map[writer]bool{},
		commits: map[int64][]commit{}, forgotten: map[int64]bool{},
	}
}

// Add takes a partition's next batches, of which those before end are restored. The transactions that an
// earlier restore point commits stay committed; point is zero if there is none.
func (l *Limit) Add(p ident.TopicPartition, batches []byte, point backupfile.Partition, end int64) {
	for v := range views(batches) {
		w, offset := writer{v.ProducerID(), p}, int64(v.BaseOffset())
		if !v.Transactional() || l.ended[w] {
			continue
		}
		if !v.Control() {
			l.open[w] = lastBatch{v.ProducerEpoch(), v.MaxTimestamp()}
			continue
		}
		last, hasBatch := l.open[w]
		delete(l.open, w)
		inPoint := offset < point.End && !point.Undone.Includes(w.producer, offset)
		if inPoint && offset < end || commitKey(v) == nil {
			continue
		}
		c := commit{
			partition: p, offset: offset, ms: v.MaxTimestamp(), recordMs: -1, epoch: v.ProducerEpoch(),
			ownEpoch: hasBatch && last.epoch < v.ProducerEpoch(), late: offset >= end,
		}
		if hasBatch && last.ms <= c.ms {
			c.recordMs = last.ms
		}
		if c.late {
			l.ended[w] = true
		}
		l.commits[w.producer] = append(l.commits[w.producer], c)
		l.count++
		if l.count > maxCommits {
			l.forgetOldest()
		}
	}
}

// sortCommits returns the index of the first late commit, or -1.
func sortCommits(commits []commit) int {
	slices.SortFunc(commits, func(a, b commit) int {
		return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.ms, b.ms), cmp.Compare(a.recordMs, b.recordMs),
			a.partition.Compare(b.partition), cmp.Compare(a.offset, b.offset))
	})
	return slices.IndexFunc(commits, func(c commit) bool { return c.late })
}

// forgetOldest halves each producer's commits, but keeps the late ones.
func (l *Limit) forgetOldest() {
	for producer, commits := range l.commits {
		sortCommits(commits)
		half := (len(commits) + 1) / 2
		late := slices.DeleteFunc(commits[:half], func(c commit) bool { return !c.late })
		l.commits[producer] = slices.Concat(late, commits[half:])
		l.forgotten[producer] = true
	}
	l.count /= 2
}

// Decide returns the cut.
func (l *Limit) Decide() Decision {
	var d Decision
	doubts := Doubts{}
	for producer, commits := range l.commits {
		late := sortCommits(commits)
		elsewhere := func(c commit) bool { return c.partition != commits[0].partition }
		if late < 0 || !l.forgotten[producer] && !slices.ContainsFunc(commits, elsewhere) {
			continue
		}
		first, certain := startOfTransaction(commits[:late+1])
		for _, c := range commits[first:] {
			if !c.late {
				d.undo(c.partition, producer, c.offset)
			}
		}
		if !certain || first == 0 && l.forgotten[producer] {
			for _, c := range commits[max(first-1, 0) : first+1] {
				doubts.Add(producer, c.partition, c.offset)
			}
		}
	}
	d.Doubts = doubts.Sorted()
	return d
}

// startOfTransaction returns the index of a transaction's first marker, as near to the end as it can tell.
//
// Without an epoch for each transaction, only timestamps remain. It then goes back to a marker that must be
// of an earlier transaction, and takes the longest pause since.
func startOfTransaction(commits []commit) (first int, certain bool) {
	last := commits[len(commits)-1]
	ownEpoch := slices.ContainsFunc(commits, func(c commit) bool { return c.ownEpoch && c.epoch == last.epoch })
	partitions := map[ident.TopicPartition]bool{}
	longestPause, oldestRecord := int64(-1), int64(math.MaxInt64)
	for i := len(commits) - 1; i > 0; i-- {
		before, c := commits[i-1], commits[i]
		pause := c.ms - before.ms
		if before.epoch < c.epoch {
			return i, true
		}
		if ownEpoch {
			continue
		}
		partitions[c.partition] = true
		oldestRecord = min(oldestRecord, c.recordMs)
		if pause > longestPause {
			first, longestPause = i, pause
		}
		switch {
		case before.ms < oldestRecord: // All records since were created after that marker.
			return i, pause >= markerSpreadMs
		case partitions[before.partition]:
			return first, longestPause >= markerSpreadMs
		case pause >= markerSpreadMs: // That may also be a marker which waited for a new leader.
			return i, false
		}
	}
	return 0, true
}
