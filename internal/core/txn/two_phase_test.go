package txn

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

func TestTwoPhaseTransactionNeverTimesOut(t *testing.T) {
	w := newHarness()
	w.runLine(t, "put-record x Ongoing parts=a-0")
	w.reload(t)
	w.core.get("x").timeoutMs = twoPhaseTimeout
	w.now = w.now.Add(30 * 24 * time.Hour)
	if w.wait(2*w.config().AbortInterval, false); w.core.get("x").status != record.TxnOngoing {
		t.Error("the transaction was aborted")
	}
}
