package laghistory

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecorder_SamplesOnlyWhileSomebodyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		r := New(t.Context(), func(context.Context, string, string) map[string]Sample {
			return map[string]Sample{"t": {Records: calls.Add(1)}}
		})
		time.Sleep(time.Hour)
		r.Watch("g", "classic")
		time.Sleep(2*Interval + time.Second)
		if got, want := r.History("g").Topics["t"], []Sample{{1, 0}, {2, 0}, {3, 0}}; !slices.Equal(got, want) {
			t.Errorf("the first samples are %v; want %v", got, want)
		}
		for range 3 {
			r.Watch("g", "classic")
			time.Sleep(watchTime / 2)
		}
		h := r.History("g")
		if got := h.Topics["t"]; h.Len() != MaxSamples || len(got) != MaxSamples || got[MaxSamples-1].Records != calls.Load() {
			t.Errorf("the history has %d samples, %v; want the latest %d", h.Len(), got, MaxSamples)
		}
		time.Sleep(watchTime)
		before := calls.Load()
		time.Sleep(watchTime)
		if after, h := calls.Load(), r.History("g"); after != before || h.Len() != 0 {
			t.Errorf("without a look there are %d more calls and %d samples; want none", after-before, h.Len())
		}
		r.Watch("g", "classic")
		synctest.Wait()
		if h := r.History("g"); h.Len() != 1 {
			t.Errorf("a new look gives %d samples; want 1", h.Len())
		}
	})
}

func TestRecorder_BoundsGroupsAndTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lag := map[string]Sample{}
		for i := range 2 * MaxTopics {
			lag[fmt.Sprint("t", i)] = Sample{Records: 1}
		}
		r := New(t.Context(), func(context.Context, string, string) map[string]Sample { return lag })
		for i := range 2 * MaxGroups {
			r.Watch(fmt.Sprint("g", i), "classic")
			time.Sleep(Interval / 2)
			r.Watch("favourite", "classic")
			time.Sleep(Interval / 2)
		}
		synctest.Wait()
		if len(r.watches) != MaxGroups || r.History("g0").Len() != 0 {
			t.Errorf("%d groups are watched; want the latest %d", len(r.watches), MaxGroups)
		}
		if h := r.History("favourite"); h.Len() < 2*MaxGroups || len(h.Topics) != MaxTopics {
			t.Errorf("%d samples of %d topics; want all samples of %d topics", h.Len(), len(h.Topics), MaxTopics)
		}
	})
}

func TestRecorder_KeepsItsPaceWhileTheClusterIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(t.Context(), func(ctx context.Context, _, _ string) map[string]Sample {
			<-ctx.Done()
			return nil
		})
		for _, group := range []string{"a", "b", "c"} {
			r.Watch(group, "classic")
			synctest.Wait()
		}
		time.Sleep(10*Interval - time.Second)
		if got := r.History("a").Len(); got != 10 {
			t.Errorf("10 intervals gave %d samples; want 10", got)
		}
	})
}

func TestHistory_TellsUnknownFromNone(t *testing.T) {
	h := &watch{Topics: map[string][]Sample{}}
	h.add(map[string]Sample{"left": {Records: 5}, "idle": {}})
	h.add(nil)
	h.add(map[string]Sample{"new": {Records: 7}})
	want := map[string][]Sample{"left": {{5, 0}, unknown, {}}, "new": {{}, unknown, {7, 0}}}
	if fmt.Sprint(h.Topics) != fmt.Sprint(want) {
		t.Errorf("the samples are %v; want %v", h.Topics, want)
	}
}
