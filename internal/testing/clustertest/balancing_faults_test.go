//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

func slowDrainOf(id int32) balance.Config {
	return balance.Config{
		MaxDiskPercent: 100, Remove: []int32{id}, Rate: 100_000, MovesPerBroker: 1,
	}
}

// leaveMoveInFlight creates topic t on broker 3, and interrupts the run that moves it to the emptiest broker.
func (c *Cluster) leaveMoveInFlight() {
	c.t.Helper()
	c.CreateTopicOn("t", []int32{3})
	for range 30 {
		c.fill("t", 1)
	}
	ctx, interrupt := context.WithTimeout(c.t.Context(), 4*time.Second)
	defer interrupt()
	if _, _, err := balancerOver(c.Client()).Run(ctx, slowDrainOf(3)); !errors.Is(err, context.DeadlineExceeded) {
		c.t.Fatal("the move was not throttled:", err)
	}
}

func (c *Cluster) moveAsOperator(topic string, to ...int32) {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, to)
	resp, err := c.Admin().AlterPartitionAssignments(c.t.Context(), req)
	c.must(err)
	c.must(resp.Error())
}

// drainWithOperator drains broker 3, and calls operator once, before the first request that matches.
func (c *Cluster) drainWithOperator(client *kgo.Client, matches func(kmsg.Request) bool, operator func()) {
	c.t.Helper()
	var once sync.Once
	b := balancer.New(func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
		if matches(req) {
			once.Do(operator)
		}
		if broker == balancer.AnyBroker {
			return client.Request(ctx, req)
		}
		return client.Broker(int(broker)).Request(ctx, req)
	}, balancer.Events{Progress: func(balance.Status) {}, Notice: func(string) {}})
	_, _, err := b.Run(c.t.Context(), slowDrainOf(3))
	c.must(err)
}

func TestAMoveIsPlannedAgainIfTheDestinationsDirectoryFails(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3, Stopped: true}, func(t *testing.T, c *Cluster) {
		c.Node(2).Properties = []string{"log.dirs=/one,/two", "metadata.log.dir=/metadata"}
		c.Start()
		c.CreateTopicOn("other", []int32{4})
		c.leaveMoveInFlight()
		c.Node(2).Faults().Fail(vfstest.OpWrite, "/one/t-0", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		time.Sleep(20 * time.Second)
		c.startBalancing("decommission 3 --no-unregister --down-timeout 5").wantExit(0, "Cancelled the move of t-0")
		if n := len(c.Records("t", 0)); n != 300 {
			t.Errorf("%d records", n)
		}
	})
}

func TestDecommissionNamesAMoveThatWaitsForAStayingReplica(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 4}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{3, 2})
		c.Node(2).Stop()
		const line = "decommission 3 --no-unregister --down-timeout 5"
		c.startBalancing(line).wantExit(1, "waits for its replica on broker 2 to join the ISR (the move is not cancelled): t-0")
		c.Node(2).Start()
		c.startBalancing(line).wantExit(0)
		c.wantNoThrottles()
	})
}

func TestDecommissionDoesNotCordonTheOnlyRunningBroker(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.Node(3).Stop()
		c.startBalancing("decommission 2 --no-unregister").wantExit(1, "no broker would remain")
		_, err := c.Admin().CreateTopic(t.Context(), 1, 1, nil, "new")
		c.must(err)
	})
}

// Version 0 of the request, the only one before Kafka 4.1, lets the replication factor change.
func TestAnOperatorsMoveAfterTheViewIsNotReplaced(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{3})
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.AlterPartitionAssignments.Int16(), 0)
		c.drainWithOperator(c.Client(kgo.MaxVersions(versions)),
			func(req kmsg.Request) bool { return req.Key() == kmsg.IncrementalAlterConfigs.Int16() },
			func() { c.moveAsOperator("t", 1, 2, 4) })
		c.AwaitPartition("t", 0, func(p Partition) bool { return slices.Equal(p.Replicas, []int32{1, 2, 4}) })
	})
}

func TestAnOperatorsThrottlesSetDuringTheCleanUpStay(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{3})
		c.CreateTopicOn("other", []int32{2}) // Broker 1 is the emptier one.
		removes := func(req kmsg.Request) bool {
			r, ok := req.(*kmsg.IncrementalAlterConfigsRequest)
			return ok && r.Resources[0].Configs[0].Op == kmsg.IncrementalAlterConfigOpDelete
		}
		c.drainWithOperator(c.Client(), removes, func() {
			entry := kadm.AlterConfig{Op: kadm.AppendConfig, Name: balance.LeaderSide.ReplicasKey(), Value: new("7:7")}
			_, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{entry}, "t")
			c.must(err)
			rate := kadm.AlterConfig{Name: balance.LeaderSide.RateKey(), Value: new("123456")}
			_, err = c.Admin().AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}, 1, 3)
			c.must(err)
			time.Sleep(time.Second)
		})
		// The broker whose request was already on its way loses the rate.
		view := c.balancerView()
		if fmt.Sprint(view.Throttled) != "map[t:[[7:7] []]]" || !strings.Contains(fmt.Sprint(view.Brokers), "123456") {
			t.Errorf("the throttled replicas are %v, the brokers %+v; want map[t:[[7:7] []]], and the rate 123456 on a broker",
				view.Throttled, view.Brokers)
		}
	})
}

func TestATopicWhoseThrottlesAreRefusedIsNamedAndHoldsUpNoOthers(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("full", []int32{2})
		c.CreateTopicOn("other", []int32{2})
		var entries []string
		for i := range 32_768 / len("10000:2,") {
			entries = append(entries, strconv.Itoa(10_000+i)+":2")
		}
		list := kadm.AlterConfig{Name: balance.LeaderSide.ReplicasKey(), Value: new(strings.Join(entries, ","))}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{list}, "full")
		c.must(err)
		c.startBalancing("decommission 2").wantExit(1, "throttles of its topic could not be set", "full-0")
		c.awaitReplicas("full", 2)
		c.awaitReplicas("other", 3)
	})
}
