//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// fillMetadataDisk makes every write to the metadata log fail, as when the reserve is used up.
func (n *Node) fillMetadataDisk() {
	n.Faults().Fail(vfstest.OpWrite, quorumLogDir, 1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
}

func (n *Node) answersMetadata(ctx context.Context) error {
	_, err := n.Request(ctx, kmsg.NewPtrMetadataRequest())
	return err
}

func TestFullMetadataDisk_ClientsMoveToTheNewLeader(t *testing.T) {
	t.Parallel()
	for name, pick := range map[string]func(*Cluster) *Node{
		"active controller": (*Cluster).ActiveController,
		"other voter":       func(c *Cluster) *Node { return c.Except(c.ActiveController())[0] },
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Combined: 3}, func(t *testing.T, c *Cluster) {
				n := pick(c)
				followers := c.topicLedBy(n)
				producer := c.Producer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
				produce := func(value string) {
					c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
				}
				produce("b")
				n.fillMetadataDisk()
				c.Eventually(func(ctx context.Context) error {
					if c.Node(followers[0]).Server().SeesBroker(n.ID) {
						return errors.New("not fenced yet")
					}
					return nil
				})
				time.Sleep(time.Second)
				if n.answersMetadata(t.Context()) == nil {
					t.Error("the fenced broker still answers with its old metadata")
				}
				produce("c")

				time.Sleep(time.Minute)
				n.allowMetadataWrites(1)
				time.Sleep(2 * time.Second)
				produce("d")
				if n.answersMetadata(t.Context()) == nil && n.Server().SeesBroker(n.ID) {
					t.Error("space for one write opens the listeners on the old metadata")
				}

				n.Faults().Clear()
				c.Eventually(n.answersMetadata)
				c.AwaitISR("t", 0, append([]int32{n.ID}, followers...)...)
				wantValues(t, c.Consume("t", 0), "a", "b", "c", "d")
			})
		})
	}
}

func TestFullMetadataDisk_BrokersServeUnlessAnotherSeesTheFence(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]Config{
		"single node":  {Combined: 1},
		"three nodes":  {Combined: 3},
		"only broker":  {Controllers: 1, Brokers: 1},
		"every broker": {Controllers: 1, Brokers: 2},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				brokers := c.Nodes[config.Controllers:]
				c.CreateTopicOn("t", []int32{brokers[0].ID})
				c.Produce("t", 0, "a")
				for _, n := range brokers {
					n.fillMetadataDisk()
				}
				time.Sleep(time.Minute)
				for _, n := range brokers {
					c.must(n.answersMetadata(t.Context()))
				}
				// A voter that has had nothing to write since does not know that its disk is full.
				if !slices.ContainsFunc(brokers, func(n *Node) bool {
					return strings.Contains(fmt.Sprint(n.Server().Ready()), "stalled or full")
				}) {
					t.Error("no broker reports the full disk")
				}
				wantValues(t, c.Consume("t", 0), "a")
			})
		})
	}
}
