//go:build long

package wire

import (
	"net"
	"sync"
	"testing"
	"time"
)

// Any goroutine may resume a parked request at any time. Each request is answered once, completely and in
// order, even if the client sends further requests ahead and the socket accepts only part of a reply.
func TestParkedRequestsSurviveConcurrentResumes(t *testing.T) {
	_, s := startParkingServer(t)
	var wg sync.WaitGroup
	for conn := range 4 {
		wg.Go(func() {
			nc, err := net.Dial("tcp", s.Addr("L").String())
			if err != nil {
				t.Error(err)
				return
			}
			defer nc.Close()
			_ = nc.SetDeadline(time.Now().Add(hangTimeout))
			c := &client{nc, t}
			ahead := 1 + conn%2*3
			sizes := []int{1, 100, 60 << 10, 5000, 200 << 10}
			for i := range 60 {
				if i%ahead == 0 {
					for j := range ahead {
						c.send(parkingRequest(int32(i+j), sizes[(i+j)%len(sizes)], (i+j)%3))
					}
				}
				got := c.readReply(int32(i))
				if want := sizes[i%len(sizes)]; len(got) != want || got[0] != byte(want) {
					t.Errorf("reply of %d bytes, want %d", len(got), want)
				}
			}
		})
	}
	wg.Wait()
}
