package wire

import "testing"

func TestRequestPool_KeepsWideRequestsFromNarrowConnections(t *testing.T) {
	type request struct{ room int }
	var pool RequestPool[request]
	needs := []int{1 << 30, 1, 1000, 15, 16, 40_000, 0}
	widths := make([]RequestWidth, len(needs))
	reused := 0
	for range 100 {
		for i, need := range needs {
			r := pool.Get(&widths[i])
			if r.room/2 > max(need, narrowRequest) {
				t.Fatalf("a connection with %d partitions got room for %d", need, r.room)
			}
			if need > narrowRequest && r.room >= need {
				reused++
			}
			r.room = max(r.room, need)
			pool.Put(&widths[i], r, r.room)
		}
	}
	if reused == 0 {
		t.Error("no wide request was reused")
	}
}
