//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// allowMetadataWrites makes space for some writes to the metadata log, after which the disk is full again.
func (n *Node) allowMetadataWrites(count int) {
	n.Faults().Clear()
	n.Faults().Fail(vfstest.OpWrite, quorumLogDir, count+1, vfstest.Fault{Err: syscall.ENOSPC, Forever: true})
}

// refusalTime returns for how much of the next period the node refuses clients.
func (n *Node) refusalTime(period time.Duration) (total time.Duration) {
	const step = 500 * time.Millisecond
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(step) {
		if n.answersMetadata(n.cluster.t.Context()) != nil {
			total += step
		}
	}
	return total
}

// Node 2's disk fills while node 1 is registered and still fenced, as during its log recovery. Fetches of one
// batch stand in for the time that this takes.
func TestSuspension_EndsOnTheOnlyRunningBroker(t *testing.T) {
	t.Parallel()
	var filling *Node
	config := Config{Combined: 1, Brokers: 1, Properties: []string{"controller.quorum.fetch.max.bytes=1"}}
	config.OnLog = func(line string) {
		if filling != nil && strings.HasPrefix(line, "node2") && strings.Contains(line, "registered broker=1") {
			filling.fillMetadataDisk()
		}
	}
	Run(t, config, func(t *testing.T, c *Cluster) {
		n, other := c.Node(1), c.Node(2)
		c.CreateTopicOn("t", []int32{n.ID})
		c.Produce("t", 0, "a")
		n.Stop()
		filling = other
		n.Start()
		awaitLogged(c, other, "metadata changes wait until")
		n.fillMetadataDisk()
		time.Sleep(7 * time.Second)
		n.Faults().Clear()
		time.Sleep(10 * time.Minute)
		if err := n.answersMetadata(t.Context()); err != nil {
			t.Errorf("10 minutes after its disk recovered: %v; unfenced: %t; readiness: %v",
				err, n.Server().SeesBroker(n.ID), n.Server().Ready())
		}
	})
}

// A stall of 6 s is shorter than a session, so the new broker is not fenced by it. A broker that has never
// heard of it omits it all the same.
func TestSuspension_EndsWithoutAFence(t *testing.T) {
	t.Parallel()
	for name, cutOff := range map[string]bool{"current peer": false, "outdated peer": true} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
				if cutOff {
					c.Net.Partition("node1", "node2")
				}
				n := c.Add(3, Broker)
				n.Start()
				n.fillMetadataDisk()
				time.Sleep(6 * time.Second)
				n.Faults().Clear()
				if refused := n.refusalTime(time.Minute); refused > time.Second {
					t.Errorf("refused clients for %v after its disk recovered", refused)
				}
			})
		})
	}
}

// The backlog is larger than controller.quorum.fetch.max.bytes, as after two idle hours.
func TestSuspension_ADeletedUserStaysLockedOut(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Format.Scram = []string{"SCRAM-SHA-256=[name=alice,password=s3cret]"}
			n.Properties = []string{
				"listeners=PLAINTEXT://" + n.Addr() + ",USERS://" + n.Host + ":9094,CONTROLLER://" + n.ControllerAddr(),
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
				"sasl.enabled.mechanisms=SCRAM-SHA-256",
				"listener.name.users.scram-sha-256.sasl.jaas.config=" +
					"org.apache.kafka.common.security.scram.ScramLoginModule required;",
			}
		}
		c.Start()
		c.CreateTopic("t", 1, 3)
		active := c.ActiveController()
		n := c.Except(active)[0]
		n.fillMetadataDisk()
		awaitLogged(c, n, "refusing connections")

		admin := kadm.NewClient(c.Client(kgo.SeedBrokers(active.Addr())))
		for i := range 150 {
			_, err := admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(fmt.Sprint(i, strings.Repeat("x", 30000)))}},
				Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}},
			}})
			c.must(err)
		}
		deleted, err := admin.AlterUserSCRAMs(t.Context(),
			[]kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil)
		c.must(errors.Join(err, deleted.Error()))
		time.Sleep(time.Minute)

		deleteTopicAsAlice := func(via *Node) error {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			client := c.Client(kgo.SeedBrokers(via.Host+":9094"),
				kgo.SASL(scram.Auth{User: "alice", Pass: "s3cret"}.AsSha256Mechanism()))
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.TopicNames, req.Topics = []string{"t"}, []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}
			_, err := client.SeedBrokers()[0].Request(ctx, req)
			return err
		}
		n.allowMetadataWrites(2)
		time.Sleep(2 * time.Second)
		if deleteTopicAsAlice(n) == nil {
			t.Error("a little free space lets in a user who was deleted a minute ago")
		}
		n.Faults().Clear()
		c.Eventually(n.answersMetadata)
		if err := deleteTopicAsAlice(n); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("after the recovery: %v, want a failed authentication", err)
		}
	})
}

// The broker applies the start of its backlog, which adds a listener, and then its disk is full again.
func TestSuspension_OpensNoAddedListener(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 3, Properties: []string{
		"controller.quorum.fetch.max.bytes=1",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT,CONTROLLER:PLAINTEXT",
	}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 3)
		active := c.ActiveController()
		n := c.Except(active)[0]
		n.fillMetadataDisk()
		extra := n.Host + ":9094"
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(n.ID),
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
				Name:  "listeners",
				Value: new("PLAINTEXT://" + n.Addr() + ",EXTRA://" + extra + ",CONTROLLER://" + n.ControllerAddr()),
			}},
		}}
		_, err := c.Request(t.Context(), active.ControllerAddr(), req)
		c.must(err)
		awaitLogged(c, n, "refusing connections")
		time.Sleep(time.Minute)

		n.allowMetadataWrites(10)
		awaitLogged(c, n, "the broker refuses connections until it has caught up")
		answersOnExtra := func(ctx context.Context) error {
			_, err := c.Request(ctx, extra, kmsg.NewPtrMetadataRequest())
			return err
		}
		if answersOnExtra(t.Context()) == nil {
			t.Error("the added listener serves outdated metadata")
		}
		n.Faults().Clear()
		c.Eventually(answersOnExtra)
	})
}
