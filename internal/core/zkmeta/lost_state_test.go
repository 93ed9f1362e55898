package zkmeta

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestLostStateResumesAboveItsEpochs(t *testing.T) {
	type ids = []meta.NodeID
	remembered := func(version int32) State {
		return RememberedState(&meta.Partition{Leader: 2, ISR: ids{2}, LeaderEpoch: 4, PartitionEpoch: version}, 7)
	}
	for want, s := range map[string]State{
		"2 [2] 5 7":              remembered(6),
		"2 [2] 5 10000":          remembered(50_000),
		"-1 [1] 1000000 1000":    EpochFloor(1).State(ids{1}, 7),
		"-1 [] 2000000 2000":     EpochFloor(2).State(ids{1, 2}, 7),
		"-1 [] 2146000000 10000": EpochFloor(2146).State(ids{1, 2}, 7),
	} {
		writes := RestoreWrites("t", 0, s)
		version := writes[len(writes)-1].Version + 1
		if got := fmt.Sprint(s.Leader, s.ISR, s.LeaderEpoch, version); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEpochFloorDoesNotOverflow(t *testing.T) {
	for floor, want := range map[EpochFloor]string{
		-1: "", 1: "/brokers/topics/t/leader_epoch_1000000",
		2146: "/brokers/topics/t/leader_epoch_2146000000", 2147: "",
	} {
		if w, err := floor.Claim("t"); w.Path != want || (err != nil) != (want == "") {
			t.Errorf("floor %d: got %q, %v, want %q", floor, w.Path, err, want)
		}
	}
}
