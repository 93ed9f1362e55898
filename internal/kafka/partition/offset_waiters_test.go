package partition

import (
	"maps"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestOffsetWaitersAnswerEachWaiterOnce(t *testing.T) {
	var w offsetWaiters
	got := map[string][]kerr.Code{}
	waiter := func(name string, offset batch.Offset) offsetWaiter {
		return offsetWaiter{offset: offset, fn: func(code kerr.Code) { got[name] = append(got[name], code) }}
	}
	w.addCommit(waiter("commit 6", 6))
	w.addCommit(waiter("commit 2", 2))
	w.addSync(waiter("sync 6", 6))
	w.addSync(waiter("sync 4", 4))
	w.addLowWatermark(new(waiter("low 6", 6)))
	w.addLowWatermark(new(waiter("low 4", 4)))
	canceled := new(waiter("canceled", 1))
	w.addLowWatermark(canceled)

	var n Notifications
	w.cancelLowWatermark(canceled)
	w.completeCommits(4, &n)
	w.completeSyncs(4, &n)
	w.completeLowWatermarks(4, &n)
	w.failAll(kerr.NotLeaderOrFollower, &n)
	w.failAll(kerr.KafkaStorageError, &n)
	n.Wake()

	done, failed := []kerr.Code{kerr.None}, []kerr.Code{kerr.NotLeaderOrFollower}
	want := map[string][]kerr.Code{
		"commit 2": done, "sync 4": done, "low 4": done,
		"commit 6": failed, "sync 6": failed, "low 6": failed,
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the waiters were called with %v, want %v", got, want)
	}
}
