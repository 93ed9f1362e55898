package produce

import "testing"

// A partition whose high watermark is stuck retains thousands of requests that have timed out.
func TestARequestThatTimedOutKeepsNoBatchCopy(t *testing.T) {
	copied := make([]byte, maxBatchCopyBytes)
	q := &produce{batchCopy: &copied}
	q.partitions = []producePartition{{forConsumers: copied}}
	q.uncommittedCount.Store(1)
	q.releaseAfterReply()
	if q.batchCopy != nil || q.partitions[0].forConsumers != nil {
		t.Error("the request still refers to the copy after its reply; want no reference")
	}
}
