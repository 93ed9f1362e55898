package kafkaquery

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Outcome says what has become of a record's transaction. It is empty for a marker, and outside transactions.
type Outcome string

// The outcomes.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
	// Undecided means that the record's transaction or an earlier one is open. Brokers tell no outcome then.
	Undecided Outcome = "undecided"
)

// Withheld reports whether read_committed consumers do not get such a record.
func (o Outcome) Withheld() bool { return o == Aborted || o == Undecided }

// outcomes is what one fetch tells about the transactions in it.
type outcomes struct {
	known   bool
	aborted map[int64][]int64 // by producer, the first offsets of its aborted transactions, sorted
}

// fetchWithOutcomes fetches all records, whatever their outcome. Only a read_committed fetch lists the
// aborted transactions, and only a read_uncommitted one goes beyond the last stable offset.
func fetchWithOutcomes(ctx context.Context, broker kmsg.Requestor, req *kmsg.FetchRequest) (fetched, error) {
	const readUncommitted, readCommitted = 0, 1
	req.IsolationLevel = readCommitted
	f, err := fetchFrom(ctx, broker, req)
	offset := req.Topics[0].Partitions[0].FetchOffset
	isHeldBack := len(f.batches) == 0 && max(offset, f.lastStable) < f.highWatermark
	if err != nil || !isHeldBack {
		f.outcomes.known = true
		return f, err
	}
	req.IsolationLevel = readUncommitted
	return fetchFrom(ctx, broker, req)
}

func abortedIn(answer *kmsg.FetchResponseTopicPartition) map[int64][]int64 {
	aborted := map[int64][]int64{}
	for _, t := range answer.AbortedTransactions {
		aborted[t.ProducerID] = append(aborted[t.ProducerID], t.FirstOffset)
	}
	for _, firstOffsets := range aborted {
		slices.Sort(firstOffsets)
	}
	return aborted
}

// next returns the outcome of the fetch's next batch. It must see every transactional batch, in order.
func (o *outcomes) next(producer, baseOffset int64, isMarker bool) Outcome {
	firstOffsets := o.aborted[producer]
	begun, _ := slices.BinarySearch(firstOffsets, baseOffset+1)
	switch {
	case isMarker:
		if begun > 0 {
			o.aborted[producer] = firstOffsets[begun:]
		}
		return ""
	case !o.known:
		return Undecided
	case begun > 0:
		return Aborted
	}
	return Committed
}
