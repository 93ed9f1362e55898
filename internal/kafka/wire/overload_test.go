package wire

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The clients need many times the budget. A third of them send larger and larger requests, a third disconnect
// in the middle of a request, and the server closes the rest at random moments. The first third must be
// served, and afterwards all memory must be released.
//
// The test uses real sockets inside a synctest bubble. The bubble's clock stands still while the listener is
// in Accept, so no connection can miss a progress deadline, however slow the machine is.
func TestOverloadServesClientsAndReleasesAllMemory(t *testing.T) {
	const seed, clients = 1, 90
	killTicker := time.NewTicker(3 * time.Millisecond) // It is created outside the bubble, so that it ticks.
	defer killTicker.Stop()
	synctest.Test(t, func(t *testing.T) {
		f := startServer(t, Config{MemoryBudget: 1 << 20})
		var wg sync.WaitGroup
		for i := range uint64(clients) {
			c, rnd := f.dial(), rand.New(rand.NewPCG(seed, i))
			wg.Go(func() {
				switch i % 3 {
				case 0:
					if err := c.sendGrowingRequests(rnd, 4); err != nil {
						t.Errorf("client %d of seed %d: sendGrowingRequests() = %v; want nil", i, seed, err)
					}
				case 1:
					_ = c.sendGrowingRequests(rnd, rnd.IntN(3))
					b := frame(0, 3, 0, make([]byte, rnd.IntN(1<<20)))
					_, _ = c.Write(b[:rnd.IntN(len(b))])
					_ = c.Conn.(*net.TCPConn).SetLinger(rnd.IntN(2) - 1) // Close with a reset, or normally.
				default:
					_ = c.sendGrowingRequests(rnd, 1) // The server must have accepted the connection to close it.
					wg.Go(func() {
						<-killTicker.C
						f.kill(c)
					})
					_ = c.sendGrowingRequests(rnd, 100)
				}
				c.Close()
			})
		}
		wg.Wait()
		f.mu.Lock()
		for len(f.conns) > 0 {
			f.slotsChanged.Wait()
		}
		f.mu.Unlock()
		if n := f.MemoryUsed(); n != 0 || f.budget.contention() != (contention{}) {
			t.Errorf("seed %d: MemoryUsed() = %d, contention() = %v; want 0 and no queue", seed, n, f.budget.contention())
		}
	})
}

// sendGrowingRequests sends requests in pieces of random size, and reads their replies. Most requests are
// larger than the one before.
func (c *client) sendGrowingRequests(rnd *rand.Rand, requests int) error {
	size := 1 + rnd.IntN(20_000)
	for i := range requests {
		b := frame(0, 3, int32(i), make([]byte, size))
		if rnd.IntN(4) == 0 {
			b = frame(3, 1, int32(i), metadataBody(min(size, 100_000)/12)) // Decoding it reserves 64 times its size.
		}
		for len(b) > 0 {
			n := min(len(b), 1+rnd.IntN(200_000))
			if _, err := c.Write(b[:n]); err != nil {
				return fmt.Errorf("request %d of %d bytes: %w", i, size, err)
			}
			b = b[n:]
		}
		var head [4]byte
		if _, err := io.ReadFull(c, head[:]); err != nil {
			return fmt.Errorf("reply %d to %d bytes: %w", i, size, err)
		}
		if _, err := io.CopyN(io.Discard, c, int64(head[2])<<8+int64(head[3])); err != nil {
			return err
		}
		size = min(size*(1+rnd.IntN(8)), 1<<20)
	}
	return nil
}

// metadataBody returns the body of a Metadata request for n topics.
func metadataBody(n int) []byte {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 1
	for i := range n {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(fmt.Sprintf("topic%05d", i))
		req.Topics = append(req.Topics, topic)
	}
	return req.AppendTo(nil)
}

// kill makes the server close c's connection.
func (f *fixture) kill(c *client) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s := range f.conns {
		if s.Remote.String() == c.LocalAddr().String() {
			s.kill()
		}
	}
}
