package kraft

import (
	"slices"
	"testing"
	"time"
)

// fetchSizes returns the MiB that a follower asks for while it copies a snapshot or a log. Each response takes
// the next of the times, and a negative one fails.
func fetchSizes(t *testing.T, snapshot bool, configured int32, ms []int) (sizes []int32) {
	cfg := Config{
		Self: Key{ID: 2}, Listener: "C", ElectionTimeout: time.Second, ElectionBackoffMax: time.Second,
		FetchTimeout: 2 * time.Second, RequestTimeout: 2 * time.Second, FetchWait: time.Second,
		FetchMaxBytes: configured, FetchSnapshotMaxBytes: configured,
		StaticVoters: []Voter{{ID: 1, Endpoints: []Endpoint{{Name: "C", Host: "h", Port: 1}}}},
	}
	now, status, data := time.Unix(1, 0), Status{Leader: 1, Epoch: 1}, make([]byte, maxFetchBytes)
	c, err := New(cfg, DiskState{Election: Election{Epoch: 1, Leader: 1, Voted: Key{ID: NoID}}}, now)
	if err != nil {
		t.Fatal(err)
	}
	c.Step(now, nil)
	if snapshot {
		offer := &FetchResponse{Status: status, Snapshot: &SnapshotID{Offset: 9, Epoch: 1}}
		c.Step(now, IncomingResponse{RequestID: c.Drain().Sends[0].RequestID, Body: offer})
	}
	for _, took := range ms {
		c.syncedEnd = c.log.End
		c.Step(now, nil)
		sent := c.Drain().Sends[0]
		answer := IncomingResponse{RequestID: sent.RequestID}
		if r, ok := sent.Body.(*FetchSnapshotRequest); ok {
			sizes = append(sizes, r.MaxBytes>>20)
			answer.Body = &FetchSnapshotResponse{
				Status: status, ID: r.ID, Position: r.Position, Size: 1 << 40, Data: data[:r.MaxBytes],
			}
		}
		if r, ok := sent.Body.(*FetchRequest); ok {
			sizes = append(sizes, r.MaxBytes>>20)
			answer.Body = &FetchResponse{
				Status: status, Batches: []Batch{{Base: r.Offset, Last: r.Offset, Epoch: 1, Data: data[:r.MaxBytes-99]}},
			}
		}
		if took < 0 {
			c.Step(now, RequestFailed{RequestID: sent.RequestID})
			continue
		}
		now = now.Add(time.Duration(took) * time.Millisecond)
		c.Step(now, answer)
	}
	return sizes
}

func TestFetchSizeAdaptsToTheLink(t *testing.T) {
	for name, tc := range map[string]struct {
		configured int32
		ms         []int
		want       []int32
	}{
		"long link":           {0, []int{20, 20, 20, 20, 20}, []int32{1, 2, 4, 8, 8}},
		"narrow link":         {0, []int{200, 400, 400}, []int32{1, 2, 2}},
		"congestion":          {0, []int{20, 20, 900, 900, 900, 900}, []int32{1, 2, 4, 2, 1, 1}},
		"failure":             {0, []int{20, 20, -1, 20}, []int32{1, 2, 4, 1}},
		"set by the operator": {1 << 20, []int{20, 20, 20}, []int32{1, 1, 1}},
	} {
		for _, snapshot := range []bool{false, true} {
			if got := fetchSizes(t, snapshot, tc.configured, tc.ms); !slices.Equal(got, tc.want) {
				t.Errorf("%s, snapshot %t: asked for %v MiB, want %v", name, snapshot, got, tc.want)
			}
		}
	}
}
