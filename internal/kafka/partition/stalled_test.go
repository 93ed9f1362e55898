package partition

import (
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
)

type hungDir struct{ healthyDir }

func (hungDir) Unresponsive() bool { return true }

// The same request fetches the partitions of other directories.
func TestAFollowersFetchDoesNotWaitForAHungAppend(t *testing.T) {
	p := openReplica(t, ledBy(1, 0))
	p.SetLog(hungDir{}, p.Log(), p.HW())
	fetch := func() kerr.Code {
		return p.UpdateFollowerState(0, replica.FollowerFetch{Replica: 2, BrokerEpoch: -1}, new(Notifications))
	}
	if code := fetch(); code == kerr.KafkaStorageError {
		t.Errorf("UpdateFollowerState() = %v although the partition is not locked, want another code", code)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if code := fetch(); code != kerr.KafkaStorageError || p.CommitWaitsFor(2) {
		t.Errorf("UpdateFollowerState() = %v, want %v", code, kerr.KafkaStorageError)
	}
}
