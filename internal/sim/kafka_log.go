package sim

import (
	"slices"
	"sort"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
)

// replicaEntry is a batch that takes one offset. Replicas share entries, so equal pointers mean equal
// records.
type replicaEntry struct {
	epoch   batch.Epoch
	batch   batch.View     // of a client, or a marker; nil in the coordinator's partition
	write   *clientWrite   // what a client's batch stands for
	records []batch.Record // of the coordinator
}

// replicaLog is one replica's log, and the producer state that follows from it.
type replicaLog struct {
	entries       []*replicaEntry
	highWatermark batch.Offset
	producers     *replica.Producers
	aborted       []*replica.Aborted
}

func (l *replicaLog) end() batch.Offset { return batch.Offset(len(l.entries)) }

func (l *replicaLog) lastEpoch() batch.Epoch {
	if len(l.entries) == 0 {
		return -1
	}
	return l.entries[len(l.entries)-1].epoch
}

// epochEnd returns the log's largest epoch up to the given one, and where it ends. A log that has only later
// epochs answers with its start.
func (l *replicaLog) epochEnd(epoch batch.Epoch) replica.EpochEnd {
	end := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].epoch > epoch })
	if end > 0 {
		epoch = l.entries[end-1].epoch
	}
	return replica.EpochEnd{Epoch: epoch, End: batch.Offset(end)}
}

func (l *replicaLog) append(entries ...*replicaEntry) {
	l.entries = append(l.entries, entries...)
	l.replay(entries)
}

func (l *replicaLog) replay(entries []*replicaEntry) {
	for _, e := range entries {
		if e.batch == nil {
			continue
		}
		if aborted := l.producers.Append(e.batch); aborted != nil {
			l.aborted = append(l.aborted, aborted)
		}
	}
}

func (l *replicaLog) truncate(end batch.Offset) {
	l.entries = slices.Clip(l.entries[:end]) // fetch responses on their way share the old array
	l.highWatermark = min(l.highWatermark, end)
	l.reloadProducers()
}

func (l *replicaLog) reloadProducers() {
	l.producers, l.aborted = replica.NewProducers(0), nil
	l.replay(l.entries)
}

// isAborted reports whether a read_committed consumer drops the batch at offset.
func (l *replicaLog) isAborted(offset batch.Offset) bool {
	producer := l.entries[offset].batch.ProducerID()
	return slices.ContainsFunc(l.aborted, func(a *replica.Aborted) bool {
		return a.ProducerID == producer && a.First <= offset && offset <= a.Last
	})
}

func buildBatch(m batch.Meta, r batch.Record) batch.View {
	b, err := batch.Build(nil, m, []batch.Record{r})
	if err != nil {
		panic(err) // only compression can fail
	}
	return b
}
