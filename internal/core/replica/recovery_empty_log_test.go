package replica

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestRecovery_EmptyLogCopiesOnlyWhatContinuesIt(t *testing.T) {
	local := Position{5, 5, -1}
	stale := Offer{Kind: OfferRecords, Epoch: 1, First: 5, End: 7, HighWatermark: 4}
	current := stale
	current.HighWatermark = 5
	for name, c := range map[string]struct {
		doubt    Doubt
		outsider bool
		offers   map[meta.NodeID]Offer
		want     RecoveryAction
	}{
		"complete":              {DoubtCrashed, false, map[meta.NodeID]Offer{2: stale, 3: stale}, RecoveryLead},
		"old copy":              {DoubtCrashed, false, map[meta.NodeID]Offer{2: stale, 3: current}, RecoveryCopy},
		"synced":                {DoubtSynced, false, map[meta.NodeID]Offer{2: stale, 3: stale}, RecoveryLead},
		"lost":                  {DoubtLost, false, map[meta.NodeID]Offer{2: stale, 3: stale}, RecoveryConflict},
		"lost, and confirmed":   {DoubtLost, false, map[meta.NodeID]Offer{2: stale, 3: current}, RecoveryCopy},
		"lost, and forced":      {DoubtLost, true, map[meta.NodeID]Offer{2: stale, 3: stale}, RecoveryLead},
		"forced, and confirmed": {DoubtLost, true, map[meta.NodeID]Offer{2: stale, 3: current}, RecoveryCopy},
	} {
		r := electReplica(c.doubt, c.outsider)
		r.OnFetch(2, Position{0, 7, 1})
		r.OnFetch(3, Position{0, 7, 1})
		if got := r.Plan(&View{HighWatermark: 5}, electedState, local, c.offers); got.Action != c.want {
			t.Errorf("%s: got %+v, want action %d", name, got, c.want)
		}
	}
}

func TestRecovery_EmptyLogNamesTheSourcesThatItDrops(t *testing.T) {
	r := electReplica(DoubtLost, true)
	r.OnFetch(2, Position{0, 7, 1})
	r.OnFetch(3, Position{5, 5, -1})
	offers := map[meta.NodeID]Offer{2: {Kind: OfferRecords, Epoch: 1, First: 5, End: 7, HighWatermark: 4}}
	got := r.Plan(&View{HighWatermark: 5}, electedState, Position{5, 5, -1}, offers)
	if got.Action != RecoveryLead || len(got.Missing) != 1 || got.Missing[0] != 2 {
		t.Errorf("got %+v, want to lead without replica 2", got)
	}
}

// Replicas 2 and 3 share one history. Replica 2 has restarted with an old high watermark.
func TestRecovery_UnverifiedSourceDoesNotHideAnother(t *testing.T) {
	stale := Offer{Kind: OfferRecords, Epoch: 1, First: 5, End: 20, HighWatermark: 4}
	deleted := Offer{Kind: OfferOutOfRange, HighWatermark: 20}
	for name, c := range map[string]struct {
		at2, at3       Position
		offer2, offer3 Offer
		forced         bool
		want           RecoveryAction
	}{
		"one failed fetch":   {Position{0, 20, 1}, Position{5, 20, 1}, stale, Offer{}, false, RecoveryWait},
		"the same, forced":   {Position{0, 20, 1}, Position{5, 20, 1}, stale, Offer{}, true, RecoveryWait},
		"two failed fetches": {Position{0, 20, 1}, Position{5, 20, 1}, Offer{}, Offer{}, false, RecoveryWait},
		"later start":        {Position{0, 21, 2}, Position{10, 20, 1}, stale, deleted, false, RecoveryCopy},
	} {
		r := electReplica(DoubtLost, false)
		if c.forced {
			r.Force()
		}
		r.OnFetch(2, c.at2)
		r.OnFetch(3, c.at3)
		got := r.Plan(&View{HighWatermark: 5, AllowUnclean: !c.forced}, electedState, Position{5, 5, -1},
			map[meta.NodeID]Offer{2: c.offer2, 3: c.offer3})
		if got.Action != c.want {
			t.Errorf("%s: got %+v, want action %d", name, got, c.want)
		}
	}
}
