package explorer

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// A coordinator that has lost its log's tail may forget a decision, and then take the other one. It must
// never reverse a decision that its log still holds. So this check needs no excuse, not even after a loss.

// loggedTransaction identifies a transaction in the coordinator's log. The epoch cannot do that, because it
// changes at the end of each transaction with transaction.version 2, and never before that version.
type loggedTransaction struct {
	producerID int64
	startMs    int64
}

// decisions has the state PrepareCommit or PrepareAbort of each transaction in one replica's log.
type decisions map[loggedTransaction]record.TxnStatus

// add takes the next batches of __transaction_state. It returns an error if they reverse a decision.
func (d decisions) add(batches []byte) error {
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		records, _ := decodeBatch(v) // decodeFetch reports a batch that is not intact.
		for _, r := range records {
			state, err := record.DecodeTxnValue(r.Value)
			if err != nil || state.Status != record.TxnPrepareCommit && state.Status != record.TxnPrepareAbort {
				continue
			}
			txn := loggedTransaction{state.ProducerID, state.Start}
			if earlier, decided := d[txn]; decided && earlier != state.Status {
				return fmt.Errorf("offset %d has %v for a transaction of producer %d that had %v",
					v.BaseOffset(), state.Status, state.ProducerID, earlier)
			}
			d[txn] = state.Status
		}
	}
	return nil
}
