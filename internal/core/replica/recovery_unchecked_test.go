package replica

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

// Replicas 2 and 3 share one history. Replica 2 has restarted with an old high watermark.
func TestRecovery_UncheckedSourceDoesNotHideAnother(t *testing.T) {
	stale := Offer{Kind: OfferRecords, Epoch: 1, First: 5, End: 20, HighWatermark: 4}
	deleted := Offer{Kind: OfferOutOfRange, HighWatermark: 20}
	for name, c := range map[string]struct {
		at2, at3       Position
		offer2, offer3 Offer
		forced         bool
	}{
		"one failed fetch":         {Position{0, 20, 1}, Position{5, 20, 1}, stale, Offer{}, false},
		"one failed fetch, forced": {Position{0, 20, 1}, Position{5, 20, 1}, stale, Offer{}, true},
		"two failed fetches":       {Position{0, 20, 1}, Position{5, 20, 1}, Offer{}, Offer{}, false},
		"later start":              {Position{0, 21, 2}, Position{10, 20, 1}, stale, deleted, false},
	} {
		r := electReplica(DoubtLost, false)
		if c.forced {
			r.Force()
		}
		r.OnFetch(2, c.at2)
		r.OnFetch(3, c.at3)
		got := r.Plan(&View{HighWatermark: 5, AllowUnclean: !c.forced}, electedState, Position{5, 5, -1},
			map[meta.NodeID]Offer{2: c.offer2, 3: c.offer3})
		if got.Action == RecoveryLead {
			t.Errorf("%s: leads without the committed records", name)
		}
	}
}
