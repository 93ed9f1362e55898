//go:build long

package ensemble

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

var powerSeeds = flag.Uint64("power.seeds", 4, "how many runs TestEnsemble_PowerLoss makes")

// writeUntilRefused pipelines creates on a new session, and returns the paths that were acknowledged.
func writeUntilRefused(ctx context.Context, m *member, prefix string) (acked []string) {
	nc, err := m.c.net.Host("client").Dial(ctx, m.name+":2181")
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { nc.Close() })
	c := client{nc: nc}
	_, _ = nc.Write(frameOf((&jute.ConnectRequest{Timeout: 2000}).Append(nil)))
	const depth = 3
	for i := 0; ; i++ {
		_, _ = nc.Write(requestFrame(int32(i+1), jute.OpCreate, createOf(fmt.Sprint(prefix, i), "", 0)))
		if i < depth-1 {
			continue
		}
		b, err := c.read()
		if err != nil {
			return acked
		}
		var h jute.ReplyHeader
		if h.Decode(jute.NewDecoder(b, 0)); i >= depth && h.Err == jute.OK {
			acked = append(acked, fmt.Sprint(prefix, h.Xid-1))
		}
	}
}

// TestEnsemble_PowerLoss cuts the power of some or all servers, again and again and at short intervals, so
// that the cuts fall into elections, synchronizations, snapshots and writes.
func TestEnsemble_PowerLoss(t *testing.T) {
	for seed := range *powerSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withCluster(t, 3+int(seed%2)*2, "snapCount=60\ncommitLogCount=20", func(t *testing.T, c *cluster) {
				rng := rand.New(rand.NewPCG(seed, 0))
				var acked []string
				for round := range 25 {
					if round%5 == 0 {
						c.settle()
					}
					acked = append(acked, c.writeAndCutPower(rng, round)...)
				}
				time.Sleep(10 * time.Second)
				leader, _ := c.settle()
				for _, path := range acked {
					if !leader.has(path) {
						t.Fatal("lost the acknowledged node", path)
					}
				}
				if len(acked) == 0 {
					t.Error("no write was acknowledged")
				}
			})
		})
	}
}

func (c *cluster) writeAndCutPower(rng *rand.Rand, round int) (acked []string) {
	ctx, cancel := context.WithCancel(c.t.Context())
	results := make([][]string, len(c.members))
	var writers sync.WaitGroup
	var victims []*member
	all := rng.IntN(3) == 0
	for i, m := range c.members {
		writers.Go(func() { results[i] = writeUntilRefused(ctx, m, fmt.Sprintf("/%d-%d-", round, i)) })
		if all || rng.IntN(3) == 0 {
			victims = append(victims, m)
			m.faults.HaltAfter(1 + rng.IntN(120)) // The power goes in mid-write.
		}
	}
	time.Sleep(time.Duration(rng.IntN(80_000)) * time.Microsecond)
	c.powerOff(victims...)
	time.Sleep(10 * time.Millisecond)
	cancel()
	writers.Wait()
	for _, m := range victims {
		m.start()
	}
	for _, paths := range results {
		acked = append(acked, paths...)
	}
	return acked
}
