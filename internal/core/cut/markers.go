package cut

import (
	"bytes"
	"iter"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

// views yields verified batches one by one.
func views(batches []byte) iter.Seq[batch.View] {
	return func(yield func(batch.View) bool) {
		for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
			if !yield(v) {
				return
			}
		}
	}
}

// HasTransactions reports whether any of the batches belongs to a transaction.
func HasTransactions(batches []byte) bool {
	for v := range views(batches) {
		if v.Transactional() {
			return true
		}
	}
	return false
}

// commitKey returns the bytes of v that make it a commit marker, or nil. Brokers never compress a marker.
func commitKey(v batch.View) []byte {
	if !v.Control() || v.Codec() != batch.None {
		return nil
	}
	records, err := v.Records(nil)
	if err != nil {
		return nil
	}
	defer records.Close()
	var r batch.Record
	if !records.Next(&r) {
		return nil
	}
	kind, err := record.DecodeControlKey(r.Key)
	if err != nil || kind != record.ControlCommit {
		return nil
	}
	return r.Key
}

// Undo returns the batches with abort markers in place of the undone commit markers. It does not change its
// argument.
func Undo(batches []byte, undone backupfile.Undone) []byte {
	if len(undone) == 0 {
		return batches
	}
	batches = bytes.Clone(batches)
	for v := range views(batches) {
		if !undone.Includes(v.ProducerID(), int64(v.BaseOffset())) {
			continue
		}
		if key := commitKey(v); key != nil {
			copy(key, record.ControlKey(record.ControlAbort))
			v.SetCRC()
		}
	}
	return batches
}

// Decision is a cut.
type Decision struct {
	Undone map[ident.TopicPartition]backupfile.Undone
	// Doubts are the transactions that may be torn all the same, sorted by producer.
	Doubts []Doubt
}

// undo undoes a producer's transactions in a partition, from the marker at an offset on.
func (d *Decision) undo(p ident.TopicPartition, producer, offset int64) {
	if d.Undone == nil {
		d.Undone = map[ident.TopicPartition]backupfile.Undone{}
	}
	if d.Undone[p] == nil {
		d.Undone[p] = backupfile.Undone{}
	}
	d.Undone[p].Add(producer, offset)
}
