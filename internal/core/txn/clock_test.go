package txn

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

// A start time in the future must not keep a transaction open, which would block read_committed consumers.
func TestTimeoutUnderANewCoordinatorWithAnotherClock(t *testing.T) {
	for shift, wantLeft := range map[time.Duration]time.Duration{
		-time.Hour: time.Minute, 0: time.Minute, 40 * time.Second: 20 * time.Second, time.Hour: 0,
	} {
		w := newHarness()
		w.runLine(t, "put-record x Ongoing parts=a-0") // with a timeout of one minute
		w.now = w.now.Add(shift)
		w.reload(t)
		if w.wait(wantLeft, false); w.core.get("x").status != record.TxnOngoing {
			t.Errorf("clock shifted by %v: aborted within %v", shift, wantLeft)
		}
		if w.wait(w.config().AbortInterval, false); w.core.get("x").status != record.TxnPrepareAbort {
			t.Errorf("clock shifted by %v: not aborted after %v", shift, wantLeft)
		}
	}
}
