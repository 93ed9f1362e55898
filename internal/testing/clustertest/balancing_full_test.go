//go:build long

package clustertest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// The destination's disk fills up during the copy. Its directory stays online, and another broker has room.
func TestAMoveIsPlannedAgainIfTheDestinationRunsOutOfSpace(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: []string{"replica.fetch.max.bytes=100000"}}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("other", []int32{4})
		c.CreateTopicOn("t", []int32{3}, "segment.bytes=1048576")
		producer := c.Producer()
		for i := range 600 {
			r := &kgo.Record{Topic: "t", Key: []byte{byte(i % 80)}, Value: []byte(incompressible(10_000))}
			c.must(producer.ProduceSync(t.Context(), r).FirstErr())
		}
		ctx, interrupt := context.WithTimeout(t.Context(), 25*time.Second)
		defer interrupt()
		if _, _, err := balancerOver(c.Client()).Run(ctx, slowDrainOf(3)); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal("the move was not throttled:", err)
		}
		disk := c.Node(2).Disk
		capacity := map[int32]int64{2: 1 << 30, 3: 1 << 30, 4: 1 << 30}
		capacity[2] = disk.Usage().Bytes
		disk.SetLimit(vfs.Usage{Bytes: capacity[2]})
		client, notices := c.Client(), ""
		b := balancer.New(func(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
			if id == balancer.AnyBroker {
				return client.Request(ctx, req)
			}
			resp, err := client.Broker(int(id)).Request(ctx, req)
			if r, ok := resp.(*kmsg.DescribeLogDirsResponse); ok && err == nil { // Virtual disks report no space.
				r.Dirs[0].TotalBytes = capacity[id]
				r.Dirs[0].UsableBytes = max(capacity[id]-c.Node(id).Disk.Usage().Bytes, 0)
			}
			return resp, err
		}, balancer.Events{Progress: func(balance.Status) {}, Notice: func(s string) { notices += s + "\n" }})
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
		defer cancel()
		_, _, err := b.Run(ctx, slowDrainOf(3))
		if err != nil || !strings.Contains(notices, "Cancelled the move of t-0") {
			t.Errorf("ended with %v after these notices:\n%s", err, notices)
		}
	})
}
