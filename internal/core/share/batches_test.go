package share

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kalda/kalda/internal/format/record"
)

func storedAfter(writes []record.ShareBatch) []record.ShareBatch {
	s, key := NewCoordinator(3), Key{Group: "g"}
	s.Step(time.Time{}, 0, &Initialize{Key: key})
	for i := range writes {
		s.Step(time.Time{}, 0, &Write{Key: key, Batches: writes[i : i+1]})
	}
	s.Step(time.Time{}, 1, &Read{Key: key})
	return s.Drain().Replies[0].Out.State.Batches
}

func TestALateReleaseUndoesNoAcknowledgement(t *testing.T) {
	wantText(t, storedAfter([]record.ShareBatch{
		{First: 1, Last: 2, State: record.ShareAcknowledged, DeliveryCount: 1},
		{First: 0, Last: 3, State: record.ShareAvailable, DeliveryCount: 1},
	}), "[{0 0 0 1 []} {1 2 2 1 []} {3 3 0 1 []}]")
}

func TestStoredStateDoesNotDependOnTheOrderOfWrites(t *testing.T) {
	batches := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) record.ShareBatch {
		first := rapid.Int64Range(0, 10).Draw(t, "first")
		return record.ShareBatch{
			First: first, Last: first + rapid.Int64Range(0, 5).Draw(t, "more"),
			State:         rapid.SampledFrom([]int8{0, 2, 3, 4}).Draw(t, "state"),
			DeliveryCount: rapid.Int16Range(1, 3).Draw(t, "deliveries"),
		}
	}), 1, 8)
	rapid.Check(t, func(t *rapid.T) {
		writes := batches.Draw(t, "writes")
		a, b := storedAfter(writes), storedAfter(rapid.Permutation(writes).Draw(t, "shuffled"))
		if !slices.EqualFunc(a, b, func(x, y record.ShareBatch) bool {
			return x.First == y.First && x.Last == y.Last && x.State == y.State && x.DeliveryCount == y.DeliveryCount
		}) {
			t.Fatalf("%v in one order, %v in another", a, b)
		}
	})
}
