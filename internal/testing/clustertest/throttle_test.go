//go:build long

package clustertest

import (
	"crypto/rand"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// The quota alone would let a second's bytes through at once.
func TestAThrottledCopyIsEvenAndReachesItsRate(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		const batchBytes, batches = 1_000_000, 30 // A fetch brings one batch, and the rate allows ten a second.
		c.CreateTopicOn("t", []int32{2}, "follower.replication.throttled.replicas=*")
		for range batches {
			produceOnce(t, c.Node(2), 1, strings.Repeat("x", batchBytes))
		}
		admin, rate := c.Admin(), kadm.AlterConfig{Name: "follower.replication.throttled.rate", Value: new("10485760")}
		admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}, 3)
		admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
		copied := 0
		for range batches + 5 {
			time.Sleep(100 * time.Millisecond)
			data, _ := c.Node(3).Segments("t", 0)
			if n := len(data)/batchBytes - copied; n > 2 {
				t.Fatalf("%d batches were copied within 100 ms", n)
			}
			copied = len(data) / batchBytes
		}
		if copied != batches {
			t.Fatalf("%d of %d batches were copied", copied, batches)
		}
	})
}

// The high watermark passes a follower that has just copied the whole log, and then waits for it.
func TestAThrottleDoesNotHoldBackAReplicaThatWritesWaitFor(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
				c.CreateTopicOn("t", []int32{2}, side+".replication.throttled.replicas=*")
				large := strings.Repeat("x", 600_000) // One fits into a fetch, and exceeds the quota for 10 s.
				produceOnce(t, c.Node(2), 1, large)
				admin, rate := c.Admin(), kadm.AlterConfig{Name: side + ".replication.throttled.rate", Value: new("1000")}
				admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}, 2, 3)
				c.Net.Delay(c.Node(3).Host, c.Node(2).Host, 200*time.Millisecond)
				admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
				for began := time.Now(); ; time.Sleep(time.Millisecond) {
					if copied, _ := c.Node(3).Segments("t", 0); len(copied) > 0 {
						break
					} else if time.Since(began) > Patience {
						t.Fatal("nothing was copied")
					}
				}
				produceOnce(t, c.Node(2), 1, large)
				produceOnce(t, c.Node(2), 1, large)
				time.Sleep(300 * time.Millisecond)
				began := time.Now()
				if code := produceOnce(t, c.Node(2), -1, "a"); code != kerr.None || time.Since(began) > time.Second {
					t.Fatalf("%v after %v of virtual time", code, time.Since(began))
				}
			})
		})
	}
}

// Apache's brokers report a rate in their file, but enforce only a dynamic one.
func TestARateInABrokersFileIsSetDynamicallyDuringMoves(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 1, Brokers: 2, Properties: []string{"follower.replication.throttled.rate=20000"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{1, 2})
		for range 3 {
			produceOnce(t, c.Node(1), 1, strings.Repeat("x", 600_000))
		}
		run := c.startBalancing("decommission --no-unregister --throttle 90000000 2")
		c.awaitMoveTo(3)
		time.Sleep(3 * time.Second)
		if rates := c.balancerView().Brokers[2].Rates; rates != [2]int64{89_999_347, 19_347} {
			t.Errorf("the dynamic rates are %v", rates)
		}
		run.wantExit(0, "has a throttle of its own")
		c.wantNoThrottles()
	})
}

// A producer's goroutine resumes the follower's parked fetch, which also names the stalled partition. If it
// waits for that partition's mutex, the virtual clock stops and this test hangs.
func TestAStalledThrottledPartitionDoesNotBlockOtherProducers(t *testing.T) {
	t.Parallel()
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.CreateTopicOn("moved", []int32{2}, "leader.replication.throttled.replicas=*", "segment.bytes=2000000")
		large := make([]byte, 600_000)
		rand.Read(large)
		for range 3 {
			c.Produce("moved", 0, string(large))
		}
		admin, rate := c.Admin(), kadm.AlterConfig{Name: "leader.replication.throttled.rate", Value: new("1000")}
		admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}, 2)
		admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"moved": {0: {2, 3}}})
		time.Sleep(2200 * time.Millisecond)
		produceOnce(t, c.Node(2), -1, "a") // The follower's next fetch is parked for 500 ms.
		time.Sleep(10 * time.Millisecond)

		resume := make(chan struct{})
		c.Node(2).Faults().Fail(vfstest.OpOpen, "/moved-0/00000000000000000003.log", 1, vfstest.Fault{Until: resume})
		var stalled sync.WaitGroup
		stalled.Go(func() { c.Produce("moved", 0, string(large)) })
		time.Sleep(50 * time.Millisecond)
		if code := produceOnce(t, c.Node(2), 1, "b"); code != kerr.None {
			t.Error(code)
		}
		close(resume)
		stalled.Wait()
	})
}
