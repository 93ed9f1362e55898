package kraft

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTakeover_Plan(t *testing.T) {
	for _, dynamic := range []bool{false, true} {
		takeover := Takeover{
			Voter: Voter{ReplicaKey: Key{ID: 2, Dir: [16]byte{2}}, MaxVersion: 1}, Epoch: 9, Dynamic: dynamic,
			Records: slices.Repeat([][]byte{make([]byte, takeoverBatchBytes/2)}, 5),
		}
		batches, election := takeover.Plan(100, time.Unix(1, 0))
		disk := DiskState{Election: election, Log: Log{End: 100}}
		for _, b := range batches {
			parsed, err := ParseBatches(b.Data)
			if err != nil || parsed[0].Base != disk.Log.End || parsed[0].Epoch != 9 {
				t.Fatalf("after offset %d: %v", disk.Log.End, err)
			}
			disk.Log.append(&parsed[0])
			disk.Control = append(disk.Control, parsed[0].Control...)
		}
		cfg := Config{Self: takeover.Voter.ReplicaKey, CanVote: true, ElectionTimeout: time.Second}
		if cfg.StaticVoters = []Voter{takeover.Voter}; dynamic {
			cfg.StaticVoters = append(cfg.StaticVoters, Voter{ID: 1}, Voter{ID: 3})
		}
		c, err := New(cfg, disk, time.Unix(2, 0))
		if err != nil {
			t.Fatal(err)
		}
		if c.Step(time.Unix(2, 0), nil); len(batches) != 4 || c.role != Leader || c.epoch != 10 {
			t.Errorf("dynamic %t: %d batches, %v in epoch %d", dynamic, len(batches), c.role, c.epoch)
		}
	}
}

func TestRebuiltQuorum_DoesNotTruncateWhatMayBeTheLastCopy(t *testing.T) {
	for _, tc := range []struct {
		controller bool
		epoch      Epoch
		hw         Offset
		stops      bool
	}{
		{true, 5000, 0, false},
		{true, RebuildEpochGap, 0, true},
		{false, RebuildEpochGap, 0, false},
		{false, RebuildEpochGap, 15, true},
	} {
		c := &Core{
			cfg: Config{CanVote: tc.controller}, epoch: tc.epoch, hw: tc.hw,
			log: Log{End: 20, Epochs: []EpochStart{{3, 0}}},
		}
		c.truncateDiverged(EpochEnd{3, 10})
		stopped := c.effects.Fatal != nil && strings.Contains(c.effects.Fatal.Error(), "recover-quorum --join")
		if stopped != tc.stops || stopped != (c.log.End == 20) {
			t.Errorf("%+v: the log ends at %d, error %v", tc, c.log.End, c.effects.Fatal)
		}
	}
}

func TestTruncation_KeepsWhatAnEarlierRunSawCommitted(t *testing.T) {
	for committed, stops := range map[EpochEnd]bool{
		{}: false, {3, 10}: false, {3, 11}: true, {3, 20}: true, {3, 21}: false, {2, 15}: false, {4, 15}: false,
	} {
		c := &Core{cfg: Config{CommittedBeforeRestart: committed}, epoch: 5, log: Log{End: 20, Epochs: []EpochStart{{3, 0}}}}
		c.truncateDiverged(EpochEnd{3, 10})
		if stops != (c.effects.Fatal != nil) || stops != (c.log.End == 20) {
			t.Errorf("%+v: the log ends at %d, error %v", committed, c.log.End, c.effects.Fatal)
		}
	}
}

func TestFollower_TakesNoSnapshotBelowACommittedRecord(t *testing.T) {
	for _, tc := range []struct {
		committed EpochEnd
		hw        Offset
		stops     bool
	}{
		{EpochEnd{}, NoOffset, false},
		{EpochEnd{3, 10}, 10, false},
		{EpochEnd{3, 21}, NoOffset, false},
		{EpochEnd{3, 11}, NoOffset, true},
		{EpochEnd{}, 11, true},
	} {
		c := &Core{
			cfg: Config{CanVote: true, CommittedBeforeRestart: tc.committed}, role: Follower, epoch: 5, leader: 1, hw: tc.hw,
			log: Log{End: 20, Epochs: []EpochStart{{3, 0}}},
		}
		c.onFetchResponse(&peer{id: 1}, &FetchResponse{
			Leader: NoID, Epoch: 5, Snapshot: &SnapshotID{10, 4},
		})
		if (c.effects.Fatal != nil) != tc.stops || (c.download == nil) != tc.stops {
			t.Errorf("%+v: download %v, error %v", tc, c.download, c.effects.Fatal)
		}
	}
}

func TestBroker_TakesNoSnapshotBelowItsHighWatermark(t *testing.T) {
	for _, firstHW := range []Offset{NoOffset, 5} {
		c := &Core{
			role: Follower, epoch: 5, leader: 1, hw: 11, firstHW: firstHW,
			log: Log{End: 20, Epochs: []EpochStart{{3, 0}}},
		}
		c.onFetchResponse(&peer{id: 1}, &FetchResponse{
			Leader: NoID, Epoch: 5, Snapshot: &SnapshotID{10, 4},
		})
		if c.effects.Fatal == nil || c.download != nil || !strings.Contains(c.effects.Fatal.Error(), "on a controller") {
			t.Errorf("first high watermark %d: download %v, error %v", firstHW, c.download, c.effects.Fatal)
		}
	}
}

func TestFollower_AppendsOnlyOnceItsHistoryIsVerified(t *testing.T) {
	c := &Core{
		cfg: Config{CommittedBeforeRestart: EpochEnd{3, 15}}, role: Follower, epoch: 3, leader: 1,
		log: Log{End: 20, Epochs: []EpochStart{{3, 0}}},
	}
	for _, want := range []Offset{20, 21} {
		c.onFetchResponse(&peer{id: 1}, &FetchResponse{
			Leader: NoID, Epoch: 3, HighWatermark: NoOffset,
			Batches: []Batch{{Base: 20, Last: 20, Epoch: 3}},
		})
		if c.log.End != want || !c.fetchedFromLeader {
			t.Fatalf("the log ends at %d, want %d; fetched from the leader: %v", c.log.End, want, c.fetchedFromLeader)
		}
		c.Step(c.now, CommittedBatchVerified{})
	}
}

func TestRebuiltQuorum_SnapshotIsTakenOnlyByAStartingBrokerOrAnEmptyNode(t *testing.T) {
	for _, tc := range []struct {
		controller   bool
		end, firstHW Offset
		stops        bool
	}{{true, 20, NoOffset, true}, {false, 20, 20, true}, {false, 20, NoOffset, false}, {true, 0, NoOffset, false}} {
		c := &Core{
			cfg: Config{CanVote: tc.controller}, role: Follower, epoch: RebuildEpochGap, leader: 1,
			firstHW: tc.firstHW, log: Log{End: tc.end},
		}
		c.onFetchResponse(&peer{id: 1}, &FetchResponse{
			Leader: NoID, Epoch: c.epoch, Snapshot: &SnapshotID{100, c.epoch},
		})
		if (c.effects.Fatal != nil) != tc.stops || (c.download == nil) != tc.stops {
			t.Errorf("%+v: download %v, error %v", tc, c.download, c.effects.Fatal)
		}
	}
}
