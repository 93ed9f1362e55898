package share

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// forEachGoldenRecord calls each with every record of a segment that Apache Kafka wrote, and its batch's
// time.
func forEachGoldenRecord(t *testing.T, name string, each func(r *batch.Record, at time.Time)) {
	t.Helper()
	b, err := os.ReadFile("../../format/record/testdata/golden/share/" + name)
	if err != nil {
		t.Fatal(err)
	}
	for len(b) > 0 {
		v, rest, err := batch.Next(b)
		if err != nil {
			t.Fatal(err)
		}
		b = rest
		r, err := v.Records(nil)
		if err != nil {
			t.Fatal(err)
		}
		var rec batch.Record
		for r.Next(&rec) {
			each(&rec, time.UnixMilli(v.BaseTimestamp()))
		}
		r.Close()
	}
}

// The requests that made Apache Kafka's coordinator write these records produce the same bytes here. A replay
// of the records yields the same state as the requests.
func TestCoordinatorRecordsMatchApache(t *testing.T) {
	for _, name := range []string{"share_group_state-11.log", "share_group_state-12.log"} {
		s, replayed := NewCoordinator(500), NewCoordinator(500)
		n, leader := 0, int32(0)
		forEachGoldenRecord(t, name, func(r *batch.Record, at time.Time) {
			k, err := record.DecodeShareKey(r.Key)
			if err != nil {
				t.Fatal(err)
			}
			key := Key{k.Group, k.TopicID, k.Partition}
			var in Input = &Delete{key}
			if r.Value != nil {
				v, err := record.DecodeShareState(k.Kind, r.Value)
				if err != nil {
					t.Fatal(err)
				}
				at = time.UnixMilli(v.WriteTimestamp)
				switch {
				case n == 0:
					in = &Initialize{key, v.StateEpoch, v.StartOffset}
				case v.LeaderEpoch != leader:
					in = &Read{key, v.LeaderEpoch, nil}
				default:
					in = &Write{key, 2, v.LeaderEpoch, v.StartOffset, v.DeliveryComplete, v.Batches}
				}
				leader = v.LeaderEpoch
			}
			s.Step(at, 1, in)
			e := s.Drain()
			if len(e.Append) != 1 || e.Replies[0].Out.Code != kerr.None {
				t.Fatalf("Step(%+v) caused %+v; want one append and a reply without an error", in, e)
			}
			got := e.Append[0]
			if string(got.Key) != string(r.Key) || string(got.Value) != string(r.Value) {
				t.Errorf("%s, record %d:\n%q %q\nApache's:\n%q %q", name, n, got.Key, got.Value, r.Key, r.Value)
			}
			if err := replayed.Replay(int64(n), -1, 0, r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(stateTexts(s), stateTexts(replayed)); d != "" {
				t.Errorf("%s, record %d:\n%s", name, n, d)
			}
			n++
		})
	}
}

func stateTexts(s *Coordinator) (out []string) {
	for k, x := range s.states {
		out = append(out, fmt.Sprintf("%v %+v %d", k, x.ShareState, x.updateCount))
	}
	slices.Sort(out)
	return out
}

// An old leader epoch or state epoch is fenced. Each result shows the error code, the state epoch and leader
// epoch, the start offset, the batches, and the number of records written.
func TestFencing(t *testing.T) {
	s := NewCoordinator(2)
	now := time.UnixMilli(1e12)
	k := Key{"g", record.UUID{1}, 3}
	send := func(in Input) string {
		s.Step(now, 1, in)
		e := s.Drain()
		s.DiscardUndoLog()
		a := e.Replies[0].Out
		return fmt.Sprintf("%v %d/%d @%d %v +%d", a.Code, a.State.StateEpoch, a.State.LeaderEpoch, a.State.StartOffset,
			a.State.Batches, len(e.Append))
	}
	acknowledged := []record.ShareBatch{{First: 0, Last: 4, State: 2, DeliveryCount: 1}}
	wantText(t, send(&Read{k, 1, nil}), "INVALID_REQUEST 0/0 @0 [] +0")
	wantText(t, send(&Write{Key: k, LeaderEpoch: 1}), "INVALID_REQUEST 0/0 @0 [] +0")
	wantText(t, send(&Initialize{k, 5, 0}), "NONE 0/0 @0 [] +1")
	wantText(t, send(&Initialize{k, 4, 0}), "FENCED_STATE_EPOCH 0/0 @0 [] +0")
	wantText(t, send(&Read{k, 7, nil}), "NONE 5/7 @0 [] +1")
	wantText(t, send(&Read{k, 7, nil}), "NONE 5/7 @0 [] +0")
	wantText(t, send(&Read{k, 6, nil}), "FENCED_LEADER_EPOCH 0/0 @0 [] +0")
	wantText(t, send(&Write{k, 5, 6, 0, 5, acknowledged}), "FENCED_LEADER_EPOCH 0/0 @0 [] +0")
	wantText(t, send(&Write{k, 4, 7, 0, 5, acknowledged}), "FENCED_STATE_EPOCH 0/0 @0 [] +0")
	wantText(t, send(&Write{k, 5, 7, -1, 5, acknowledged}), "NONE 0/0 @0 [] +1")
	wantText(t, send(&Write{k, 5, 7, 3, 5, []record.ShareBatch{{First: 4, Last: 6, State: 0, DeliveryCount: 2}}}),
		"NONE 0/0 @0 [] +1")
	wantText(t, send(&Write{k, 5, 7, 3, 5, []record.ShareBatch{{First: 4, Last: 3}}}), "INVALID_REQUEST 0/0 @0 [] +0")
	wantText(t, send(&Write{k, 5, 7, 3, 5, []record.ShareBatch{{First: 4, Last: 4, State: 5}}}), "INVALID_REQUEST 0/0 @0 [] +0")
	wantText(t, send(&ReadSummary{k}), "NONE 5/7 @3 [] +0")
	wantText(t, send(&Read{k, 8, nil}), "NONE 5/8 @3 [{3 3 2 1 []} {4 6 0 2 []}] +1")
	wantText(t, send(&Write{k, 5, 8, 1, 5, nil}), "NONE 0/0 @0 [] +1") // The start offset never moves back.
	wantText(t, send(&ReadSummary{k}), "NONE 5/8 @3 [] +0")
	wantText(t, send(&Delete{k}), "NONE 0/0 @0 [] +1")
	wantText(t, send(&Delete{k}), "NONE 0/0 @0 [] +0")
	wantText(t, send(&ReadSummary{k}), "NONE 0/0 @-1 [] +0")
	wantText(t, send(&Initialize{k, 5, 0}), "NONE 0/0 @0 [] +1")
	wantText(t, send(&DeleteTopics{func(id record.UUID) bool { return id == record.UUID{2} }}), "NONE 0/0 @0 [] +0")
	wantText(t, send(&DeleteTopics{func(id record.UUID) bool { return id == record.UUID{1} }}), "NONE 0/0 @0 [] +1")
}

// The log is needed from the oldest current snapshot on. An idle share partition gets a new snapshot so that
// the log can be pruned, but that stops once all share partitions are idle.
func TestFirstNeededOffset(t *testing.T) {
	s := NewCoordinator(3)
	now, logEnd := time.UnixMilli(1e12), int64(0)
	send := func(in Input, fails bool) int64 {
		mark := s.Mark()
		s.Step(now, 1, in)
		e := s.Drain()
		if fails {
			s.Rollback(now, mark)
		} else {
			s.RecordsAppended(logEnd, len(e.Append))
			logEnd += int64(len(e.Append))
		}
		s.DiscardUndoLog()
		return e.Replies[0].Out.Offset
	}
	wantFirstNeeded := func(want int64) {
		t.Helper()
		if got := send(&FirstNeededOffset{}, false); got != want {
			t.Fatalf("the first needed offset is %d with log end %d, want %d", got, logEnd, want)
		}
	}
	quiet, busy := Key{"quiet", record.UUID{1}, 0}, Key{"busy", record.UUID{1}, 0}
	wantFirstNeeded(0)
	send(&Initialize{quiet, 0, 0}, false)
	send(&Initialize{busy, 0, 0}, false)
	for i := range int64(10) {
		now = now.Add(time.Second)
		w := &Write{Key: busy, Batches: []record.ShareBatch{{First: i, Last: i, State: 2, DeliveryCount: 1}}}
		send(w, true)
		send(w, false)
	}
	wantFirstNeeded(0)
	send(&SnapshotColdPartitions{5 * time.Second}, false)
	wantFirstNeeded(9) // The busy partition has snapshots at 1, 5 and 9, and the quiet one now at 12.
	wantText(t, logEnd, "13")
	now = now.Add(5 * time.Second)
	send(&SnapshotColdPartitions{5 * time.Second}, false)
	wantFirstNeeded(13)
	for range 3 {
		now = now.Add(5 * time.Second)
		send(&SnapshotColdPartitions{5 * time.Second}, false)
	}
	wantText(t, logEnd, "15")
	send(&Delete{quiet}, false)
	wantFirstNeeded(13) // the busy partition's snapshot
	send(&Delete{busy}, false)
	wantFirstNeeded(17)
}

// After any sequence of writes and failed appends, a replay of the log yields the coordinator's state, and
// that equals a map with the state of each record.
func TestCoordinatorAgainstRandomModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := NewCoordinator(rapid.IntRange(1, 5).Draw(t, "updates per snapshot"))
		k := Key{"g", record.UUID{1}, 0}
		var log []batch.Record
		model, start := map[int64]int8{}, int64(-1)
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			var in Input
			w := &Write{Key: k, StateEpoch: 1, Start: max(start, 0) + rapid.Int64Range(0, 3).Draw(t, "ahead")}
			kind := rapid.IntRange(0, 9).Draw(t, "action")
			switch kind {
			case 0:
				in = &Delete{k}
			case 1:
				in = &Initialize{k, 1, 0}
			default:
				at := w.Start
				for range rapid.IntRange(0, 4).Draw(t, "batches") {
					at = max(at+rapid.Int64Range(-4, 3).Draw(t, "gap"), 0)
					n := rapid.Int64Range(1, 5).Draw(t, "n")
					w.Batches = append(w.Batches, record.ShareBatch{
						First: at, Last: at + n - 1, State: rapid.SampledFrom([]int8{0, 2, 4}).Draw(t, "state"),
					})
					at += n
				}
				in = w
			}
			mark := s.Mark()
			s.Step(time.UnixMilli(1e12), 1, in)
			e := s.Drain()
			if rapid.IntRange(0, 5).Draw(t, "fails") == 0 {
				s.Rollback(time.Time{}, mark)
				continue
			}
			s.DiscardUndoLog()
			log = append(log, e.Append...)
			switch {
			case kind < 2:
				model, start = map[int64]int8{}, int64(kind-1)
			case start < 0:
				if e.Replies[0].Out.Code != kerr.InvalidRequest || len(e.Append) > 0 {
					t.Fatalf("a write to an uninitialized share partition was not refused: %+v", e)
				}
			default:
				start = w.Start
				for _, b := range w.Batches {
					for at := b.First; at <= b.Last; at++ {
						model[at] = max(model[at], b.State) // All have the same delivery count.
					}
				}
				maps.DeleteFunc(model, func(at int64, _ int8) bool { return at < start })
			}
			compareStates(t, s, log, model)
		}
	})
}

func compareStates(t *rapid.T, s *Coordinator, log []batch.Record, model map[int64]int8) {
	replayed := NewCoordinator(s.updatesPerSnapshot)
	for i, r := range log {
		if err := replayed.Replay(int64(i), -1, 0, r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	if d := cmp.Diff(stateTexts(s), stateTexts(replayed)); d != "" {
		t.Fatal(d)
	}
	got := map[int64]int8{}
	for _, x := range s.states {
		last := int64(-1)
		for _, b := range x.Batches {
			if b.First <= last || b.Last < b.First {
				t.Fatalf("%+v out of order", x.Batches)
			}
			last = b.Last
			for at := b.First; at <= b.Last; at++ {
				got[at] = b.State
			}
		}
	}
	if !maps.Equal(got, model) {
		t.Fatalf("%v, expected %v", got, model)
	}
}

// The lag is computed from the start offset and the count of completed records, so they must belong together.
func TestLateWriteKeepsTheCompletedCount(t *testing.T) {
	s, key := NewCoordinator(500), Key{Group: "g"}
	for _, in := range []Input{
		&Initialize{Key: key}, &Write{Key: key, Start: 10, DeliveryComplete: 2}, &Write{Key: key, Start: 0, DeliveryComplete: 9},
	} {
		s.Step(time.UnixMilli(1), 0, in)
	}
	if got := s.onSummary(&ReadSummary{key}).State; got.StartOffset != 10 || got.DeliveryComplete != 2 {
		t.Errorf("start %d, completed %d", got.StartOffset, got.DeliveryComplete)
	}
}
