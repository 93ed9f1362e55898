//go:build long

package node

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// While the state cannot be read, neither a fetch nor a request for the lag gets the coordinator's error.
func TestShareFetch_OutlastsTheCoordinatorsAbsence(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), append(shareKeys, "share.coordinator.write.timeout.ms=50")...)
	defer r.end()
	a := r.sharer("a", r.shared(1))
	log := r.n.broker.Partition("__share_group_state", 0)
	r.n.shares.Resign(0, log.LeaderEpoch())
	for range 3 {
		a.expect(9, 0)
		if lag := r.shareLag(); lag != -1 { // This takes as long as the retries of the fetch's read.
			t.Fatalf("the lag is %d", lag)
		}
	}
	r.n.shares.Lead(0, log.LeaderEpoch()+1, log.Leadership())
	a.expect(9, time.Minute, "0-0*1")
}
