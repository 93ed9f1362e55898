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
				t.Fatalf("Get() for a connection with %d partitions has room for %d; want at most twice %d",
					need, r.room, max(need, narrowRequest))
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
