package explorer

import (
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

func TestDecisions(t *testing.T) {
	state := func(status record.TxnStatus, startMs int64) []byte {
		value := record.TxnValue{Version: 1, ProducerID: 7, Status: status, Start: startMs}
		records := []batch.Record{{Value: value.Encode()}}
		encoded, err := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 0), records)
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	for name, tc := range map[string]struct {
		next     []byte
		reversed bool
	}{
		"the commit completes":        {state(record.TxnCompleteCommit, 1), false},
		"the commit is repeated":      {state(record.TxnPrepareCommit, 1), false},
		"the next transaction aborts": {state(record.TxnPrepareAbort, 2), false},
		"the same transaction aborts": {state(record.TxnPrepareAbort, 1), true},
	} {
		err := decisions{}.add(append(state(record.TxnPrepareCommit, 1), tc.next...))
		if (err != nil) != tc.reversed {
			t.Errorf("%s: add() = %v; want an error: %v", name, err, tc.reversed)
		}
	}
}
