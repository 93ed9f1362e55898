//go:build processes && linux

package drills

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/health"
)

// healthyUnderLoad outlasts the time after which a transaction or a move counts as stuck.
func healthyUnderLoad(d *drill) {
	const duration = 50 * time.Second
	d.startCluster(3)
	d.createTopic("1:2:3,2:3:1,3:1:2", "min.insync.replicas=2", smallSegments, "retention.bytes=4000000")
	producer := d.client(kgo.TransactionalID("checkout"))
	d.repeat(50*time.Millisecond, func(ctx context.Context) {
		_ = producer.BeginTransaction() // Any failure shows in the number of records consumed.
		for range 200 {
			producer.Produce(ctx, &kgo.Record{Value: make([]byte, 200)}, nil)
		}
		_ = producer.Flush(ctx)
		_ = producer.EndTransaction(ctx, kgo.TryCommit)
	})
	var consumed atomic.Int64
	for range 2 {
		consumer := d.client(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		d.repeat(50*time.Millisecond, func(ctx context.Context) { consumed.Add(int64(consumer.PollFetches(ctx).NumRecords())) })
	}
	d.awaitHealthy()
	for began := time.Now(); time.Since(began) < duration; time.Sleep(pollInterval) {
		for _, v := range d.views() {
			names, _, err := v.read()
			d.must(err)
			d.checkNoFalseFindings(v, names)
		}
	}
	if consumed.Load() == 0 {
		d.T.Error("FAIL there was no load")
	}
	d.result = fmt.Sprintf("no finding in %v, with %d records", duration, consumed.Load())
}

func openTransaction(d *drill) {
	d.startCluster(1)
	d.createTopic("1")
	producer := d.client(kgo.TransactionalID("checkout"), kgo.TransactionTimeout(10*time.Minute))
	d.inject(func() {
		d.must(producer.BeginTransaction())
		d.produce(producer, []byte("order"))
	}, health.TransactionHanging, "orders-0 at offset 0")
	d.wantText(d.runBlock("describe-producers"), "checkout")
	d.runBlock("forceTerminateTransaction", "TRANSACTIONAL_ID=checkout")
}

func rebalanceLoop(d *drill) {
	d.startCluster(1)
	d.createTopic("1,1")
	d.client(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.Balancers(kgo.RangeBalancer()))
	const crashLoop = `for round in $(seq 100); do
  timeout --foreground 5 "$0" console-consumer --topic "$1" --group "$2"
done`
	consumer := d.NewProcess("consumer")
	profile := []string{"KALDA_PROFILE=" + d.profile}
	d.inject(func() { d.must(consumer.Spawn(profile, "sh", "-c", crashLoop, d.Kalda, topic, group)) },
		health.RebalanceLoop, group)
	consumer.ExitExpected = true
	d.runBlock("--members")
	d.runBlock("kill", fmt.Sprint("CONSUMER_PID=", consumer.Pid()))
}

func stuckMove(d *drill) {
	d.startCluster(3)
	d.createTopic("1", oneCopy)
	d.produceMiB(30)
	plan := filepath.Join(d.Work, "plan.json")
	d.must(os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[2]}]}`), 0o600))
	d.inject(func() {
		d.tool("reassign-partitions", "--reassignment-json-file", plan, "--execute", "--throttle", "1")
	},
		health.MoveStuck, "orders-0")
	d.wantText(d.runBlock("--list"), "orders-0")
	d.runBlock("--throttle", "PLAN="+plan, "RATE=100000000")
}

func leftoverThrottle(d *drill) {
	victim := d.startCluster(3)[1]
	d.createTopic("1:2:3",
		"leader.replication.throttled.replicas=*", "follower.replication.throttled.replicas=*")
	d.tool("configs", "--alter", "--broker", "1", "--add-config", "leader.replication.throttled.rate=1")
	d.inject(func() {
		d.must(victim.Stop(syscall.SIGTERM))
		d.produceMiB(20)
		d.must(victim.Start())
	}, health.NodeNotReady, "broker 2 is not ready.*out of sync", awayFindings...)
	d.followLink(health.UnderReplicated)
	d.wantText(d.runBlock("--under-replicated-partitions"), topic)
	d.runBlock("--delete-config")
}
