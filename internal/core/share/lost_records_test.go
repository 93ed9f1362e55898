package share

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/format/record"
)

func TestOnlyProvenLossesRewindAGroup(t *testing.T) {
	accepted := []record.ShareBatch{{First: 12, Last: 19, State: record.ShareAcknowledged, DeliveryCount: 1}}
	for name, c := range map[string]struct {
		then       Input
		epochStart int64  // of epoch 5
		want       string // the start, the end, and the complete records between them
	}{
		"nothing lost":                 {&ReadSummary{}, 20, "[10 20 8]"},
		"part of a batch":              {&ReadSummary{}, 15, "[10 15 3]"},
		"the start":                    {&ReadSummary{}, 4, "[4 4 0]"},
		"after a cold snapshot":        {&SnapshotColdPartitions{}, 4, "[4 4 0]"},
		"after a reset":                {&Initialize{Start: 30}, 20, "[30 30 0]"},
		"after another kind of leader": {&Read{LeaderEpoch: 2}, 4, "[10 20 8]"},
		"written without a read":       {&Write{LeaderEpoch: 5, Start: 30}, 20, "[30 30 0]"},
	} {
		t.Run(name, func(t *testing.T) {
			s, replayed := NewCoordinator(2), NewCoordinator(2)
			for _, in := range []Input{
				&Initialize{},
				&Read{LeaderEpoch: 1, Log: &LeaderLog{}},
				&Write{LeaderEpoch: 1, Start: 10, DeliveryComplete: 8, Batches: accepted},
				c.then,
				&Read{LeaderEpoch: 5, Log: ParseLeaderLog([]int64{100, 1, 0, 5, c.epochStart})},
			} {
				s.Step(time.UnixMilli(1), 0, in)
			}
			state := s.states[new(Key).recordKey()]
			wantText(t, []int64{state.StartOffset, state.end(), int64(state.DeliveryComplete)}, c.want)
			for i, r := range s.Drain().Append {
				if err := replayed.Replay(int64(i), -1, 0, r.Key, r.Value); err != nil {
					t.Fatal(err)
				}
			}
			if d := cmp.Diff(stateTexts(s), stateTexts(replayed)); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestTagThatAnEarlierReleaseCopiedProvesNothing(t *testing.T) {
	value := (&record.ShareState{SnapshotEpoch: 1, WithinLeaderEpoch: true}).Encode(record.KindShareSnapshot)
	binary.BigEndian.PutUint32(value[2:], 2)
	state, err := record.DecodeShareState(record.KindShareSnapshot, value)
	if err != nil || state.SnapshotEpoch != 2 || state.WithinLeaderEpoch {
		t.Errorf("DecodeShareState() = %+v, %v; want SnapshotEpoch 2 and WithinLeaderEpoch false, nil",
			state, err)
	}
}
