package explorer

import (
	"fmt"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
	"github.com/kalda/kalda/internal/format/record"
)

// checkAbortedIndexes compares the transaction indexes of a healthy cluster with the batches. A wrong entry
// hides committed records only once its producer has some in its range, which a short run may not see.
func (r *run) checkAbortedIndexes() {
	if len(r.loss.damaged) > 0 { // No checksum covers a batch's offset.
		return
	}
	for _, topic := range r.topicNames() {
		for _, n := range r.replicas(topic) {
			if err := checkAbortedIndex(n.Disk, topic); err != nil {
				r.history.report(abortedIndexWrong, "%s on %s: %v", topic, n.Host, err)
			}
		}
	}
}

// checkAbortedIndex returns an error if an entry names an offset that holds something other than its marker.
// Retention and compaction may have removed the marker.
func checkAbortedIndex(disk *vfs.Mem, topic string) error {
	producers := map[int64]int64{} // by the offset of the marker
	for _, name := range filesIn(disk, partitionDir(disk, topic), logdir.SuffixTxnIndex) {
		rest, _ := vfs.ReadFile(disk, name) // The node may have deleted it meanwhile.
		for ; len(rest) >= logindex.TxnEntrySize; rest = rest[logindex.TxnEntrySize:] {
			txn, _ := logindex.DecodeTxn(rest)
			producers[int64(txn.Last)] = txn.ProducerID
		}
	}
	if len(producers) == 0 {
		return nil
	}
	for _, found := range recordsIn(disk, segmentFiles(disk, topic)...) {
		producer, listed := producers[found.offset]
		if listed && (!found.isAbortMarker() || found.batch.ProducerID() != producer) {
			return fmt.Errorf("the index has an abort marker of producer %d at offset %d, but the log has none",
				producer, found.offset)
		}
	}
	return nil
}

func (r diskRecord) isAbortMarker() bool {
	kind, err := record.DecodeControlKey([]byte(r.key))
	return r.batch.Control() && err == nil && kind == abortMarker
}
