package replica

import (
	"reflect"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// fencedBrokers shows all brokers as fenced, or all as live.
type fencedBrokers bool

func (f fencedBrokers) Broker(id meta.NodeID) *meta.Broker {
	return &meta.Broker{ID: id, Fenced: bool(f)}
}

var electedState = &meta.Partition{Leader: 1, Replicas: []meta.NodeID{1, 2, 3}, ISR: []meta.NodeID{1}}

// electReplica starts a recovery at time zero. An outsider was not in the ISR before.
func electReplica(doubt Doubt, outsider bool) *Recovery {
	old, state := *electedState, *electedState
	if state.Recovering = outsider; outsider {
		old.ISR = []meta.NodeID{2}
	}
	return NewRecovery(time.Time{}, doubt, &old, &state, false)
}

func TestRecovery_DoubtAfterARebuild(t *testing.T) {
	state := &meta.Partition{LeaderEpoch: 7 + meta.RebuildMargin(0), Recovering: true}
	for latest, want := range map[batch.Epoch]Doubt{
		-1: DoubtLost, 7: DoubtLost, 500: DoubtLost, batch.Epoch(state.LeaderEpoch - 1): DoubtCrashed,
	} {
		if got := DoubtCrashed.WhenRecovering(state, latest); got != want {
			t.Errorf("after epoch %d: doubt %d, want %d", latest, got, want)
		}
	}
}

func TestDoubtsKeepTheirNumbersOnDisk(t *testing.T) {
	for number, want := range []Doubt{NoDoubt, DoubtRestarted, DoubtCrashed, DoubtLost, DoubtTorn, DoubtLost} {
		if got := StoredDoubt(uint8(number)); got != want || number < 5 && int(want.Stored()) != number {
			t.Errorf("%d is read as level %d, and level %d is stored as %d", number, got, want, want.Stored())
		}
	}
	if got := StoredDoubt(DoubtSynced.Stored()); got != DoubtTorn {
		t.Errorf("DoubtSynced is level %d after a restart", got)
	}
}

func TestRecovery_Steps(t *testing.T) {
	records := func(epoch batch.Epoch, end, hw batch.Offset) Offer {
		return Offer{Kind: OfferRecords, Epoch: epoch, First: 5, End: end, HighWatermark: hw}
	}
	diverged := func(hw batch.Offset) Offer { return Offer{Kind: OfferDiverged, Fork: 3, HighWatermark: hw} }
	step := func(a RecoveryAction, source meta.NodeID, offset batch.Offset) RecoveryStep {
		return RecoveryStep{Action: a, Source: source, Offset: offset}
	}
	local, lead := Position{0, 5, 1}, RecoveryStep{Action: RecoveryLead}
	waitFor2 := RecoveryStep{Action: RecoveryWait, Missing: []meta.NodeID{2}}
	fork, later := [2]Position{{0, 7, 1}, {0, 6, 2}}, [2]Position{{0, 4, 2}, local}
	for name, c := range map[string]struct {
		outsider bool
		localHW  batch.Offset
		logs     [2]Position
		offers   [2]Offer
		want     RecoveryStep
	}{
		"equal": {logs: [2]Position{local, {0, 9, 0}}, want: lead},
		"remote": {
			logs: fork, offers: [2]Offer{{Kind: OfferRemote, First: 7}, {Kind: OfferRemote, First: 6}},
			want: step(RecoveryRestore, 3, 6),
		},
		"local records come before remote ones": {
			logs: fork, offers: [2]Offer{{Kind: OfferRemote, First: 7}, records(1, 6, 6)}, want: step(RecoveryCopy, 3, 6),
		},
		"agreed part": {
			logs: fork, offers: [2]Offer{records(1, 7, 0), records(1, 6, 0)}, want: step(RecoveryCopy, 3, 6),
		},
		"committed branch": {
			logs: fork, offers: [2]Offer{records(1, 7, 5), records(2, 6, 6)}, want: step(RecoveryCopy, 3, 6),
		},
		"undecidable": {
			logs: fork, offers: [2]Offer{records(1, 7, 5), records(2, 6, 5)},
			want: RecoveryStep{Action: RecoveryConflict, Offset: 5, Stalled: true},
		},
		"an outsider guesses": {
			outsider: true, logs: fork, offers: [2]Offer{records(1, 7, 5), records(2, 6, 5)},
			want: step(RecoveryCopy, 3, 6),
		},
		"a later epoch proves nothing": {logs: later, offers: [2]Offer{diverged(3)}, want: lead},
		"old copy":                     {logs: later, offers: [2]Offer{diverged(4)}, want: step(RecoveryTruncate, 2, 3)},
		"both committed":               {localHW: 4, logs: later, offers: [2]Offer{diverged(4)}, want: lead},
		"an outsider yields": {
			outsider: true, logs: later, offers: [2]Offer{diverged(0)}, want: step(RecoveryTruncate, 2, 3),
		},
		"a later log start":    {logs: [2]Position{{2, 5, 1}, {4, 9, 0}}, want: step(RecoveryLead, 0, 2)},
		"deleted by retention": {logs: [2]Position{{9, 9, -1}, local}, want: step(RecoveryReset, 2, 9)},
		"a failing source":     {logs: fork, offers: [2]Offer{{}, records(2, 6, 0)}, want: waitFor2},
		"a failing source of the same leader": {
			logs: [2]Position{{0, 7, 1}, {0, 6, 1}}, offers: [2]Offer{{}, records(1, 6, 0)},
			want: step(RecoveryCopy, 3, 6),
		},
		"the end of a withdrawn log is unknown": {logs: [2]Position{WithdrawnPosition(3, 0), local}, want: waitFor2},
		"a withdrawn log is shorter": {
			logs: [2]Position{WithdrawnPosition(3, 0), local}, offers: [2]Offer{{Kind: OfferOutOfRange}}, want: lead,
		},
	} {
		r := electReplica(DoubtLost, c.outsider)
		r.OnFetch(2, c.logs[0])
		r.OnFetch(3, c.logs[1])
		offers := map[meta.NodeID]Offer{2: c.offers[0], 3: c.offers[1]}
		if got := r.Plan(&View{HighWatermark: c.localHW}, electedState, local, offers); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestRecovery_Waits(t *testing.T) {
	for _, c := range []struct {
		doubt                               Doubt
		seconds                             int
		fenced, forced, allowUnclean, leads bool
	}{
		{doubt: DoubtLost, seconds: 9999, fenced: true},
		{doubt: DoubtLost, seconds: 30, fenced: true, allowUnclean: true},
		{doubt: DoubtLost, seconds: 31, fenced: true, allowUnclean: true, leads: true},
		{doubt: DoubtLost, fenced: true, forced: true, leads: true},
		{doubt: DoubtLost, seconds: 30, forced: true},
		{doubt: DoubtCrashed, seconds: 30, fenced: true},
		{doubt: DoubtCrashed, seconds: 31, leads: true},
		{doubt: DoubtRestarted, seconds: 30},
		{doubt: DoubtRestarted, fenced: true, leads: true},
	} {
		r := electReplica(c.doubt, false)
		if c.forced {
			r.Force()
		}
		got := r.Plan(&View{
			Now: time.Time{}.Add(time.Duration(c.seconds) * time.Second), MaxLag: 30 * time.Second, AllowUnclean: c.allowUnclean,
			Brokers: fencedBrokers(c.fenced),
		}, electedState, Position{}, nil)
		if (got.Action == RecoveryLead) != c.leads || len(got.Missing) != 2 || got.Stalled != (c.seconds == 9999) {
			t.Errorf("%+v: the decision is %+v; want leading: %v, two missing replicas, and a stall only after 9999 s",
				c, got, c.leads)
		}
	}
}

func TestRecovery_GivesUpAFailingSourceUnlessRecordsWereLost(t *testing.T) {
	for doubt, want := range map[Doubt]RecoveryAction{DoubtCrashed: RecoveryLead, DoubtLost: RecoveryWait} {
		r := electReplica(doubt, false)
		r.OnFetch(2, Position{LogEnd: 9})
		r.OnFetch(3, Position{})
		r.Plan(&View{}, electedState, Position{}, nil)
		got := r.Plan(&View{Now: time.Time{}.Add(time.Minute)}, electedState, Position{}, nil)
		if got.Action != want || !reflect.DeepEqual(got.Missing, []meta.NodeID{2}) {
			t.Errorf("doubt %d: %+v", doubt, got)
		}
	}
}

func TestRecovery_WaitsForASourceOfALaterEpochThanThePartition(t *testing.T) {
	for allowUnclean, want := range map[bool]RecoveryAction{false: RecoveryWait, true: RecoveryLead} {
		r := electReplica(DoubtCrashed, true)
		r.OnFetch(2, Position{LogEnd: 9, LastEpoch: batch.Epoch(electedState.LeaderEpoch + 1)})
		r.OnFetch(3, Position{})
		r.Plan(&View{}, electedState, Position{}, nil)
		v := &View{Now: time.Time{}.Add(time.Hour), AllowUnclean: allowUnclean}
		if got := r.Plan(v, electedState, Position{}, nil); got.Action != want {
			t.Errorf("unclean elections allowed: %t: %+v", allowUnclean, got)
		}
	}
}

func TestDoubt_EndsOnlyWithProof(t *testing.T) {
	for outcome, want := range map[FetchOutcome]Doubt{
		{LeaderEnd: -1, Empty: true}:                                  NoDoubt,
		{LeaderEnd: -1, CurrentEpoch: true}:                           NoDoubt,
		{LeaderEnd: -1, LogEnd: 3}:                                    DoubtLost,
		{LeaderEnd: -1, LeaderHighWatermark: 1, Empty: true}:          DoubtLost,
		{LeaderEnd: -1, InISR: true, Empty: true, CurrentEpoch: true}: DoubtLost,
		{LeaderEnd: 3, InISR: true, LogEnd: 3}:                        NoDoubt,
	} {
		if got := DoubtLost.AfterFetch(outcome); got != want {
			t.Errorf("DoubtLost.AfterFetch(%+v) = %d; want %d", outcome, got, want)
		}
	}
	outside, eligible := &meta.Partition{}, &meta.Partition{ELR: []meta.NodeID{1}}
	if DoubtLost.AfterISRChange(1, outside, electedState, false) != NoDoubt ||
		DoubtLost.AfterISRChange(1, outside, electedState, true) != DoubtLost ||
		DoubtLost.AfterISRChange(1, eligible, electedState, false) != DoubtLost {
		t.Error("only an admission by a leader that checks broker epochs ends the doubt")
	}
}
