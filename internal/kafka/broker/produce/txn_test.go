package produce

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
)

// The reply can wait long for other partitions, or for an earlier request of the connection.
func TestARefusedTransactionalBatchKeepsNoCopy(t *testing.T) {
	const size = 100
	q := &produce{b: &serving.State{Now: time.Now, Metrics: new(serving.Metrics)}}
	q.partitions = []producePartition{{records: make([]byte, size), awaitsVerification: true}}
	q.appendVerified([]kerr.Code{kerr.InvalidTxnState})
	if p := &q.partitions[0]; p.Code != kerr.InvalidTxnState || p.records != nil {
		t.Errorf("the partition has the code %v and a copy of %d bytes; want %v and no copy",
			p.Code, len(p.records), kerr.InvalidTxnState)
	}
	if got := q.b.Metrics.BytesRejected.Load(); got != size {
		t.Errorf("BytesRejected = %d; want %d", got, size)
	}
}
