//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/tiering"
)

// transactSteadily commits and aborts transactions that span segments. stop returns the committed values.
func transactSteadily(t *testing.T, c *Cluster) (stop func() []string) {
	producer := c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
	var stopped atomic.Bool
	var committed []string
	var wg sync.WaitGroup
	transact := func(values []string, commit bool) error {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		for _, v := range values {
			r := &kgo.Record{Topic: "t", Key: []byte(v), Value: []byte(v)}
			if err := producer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				return err
			}
			time.Sleep(700 * time.Millisecond)
		}
		return producer.EndTransaction(t.Context(), kgo.TransactionEndTry(commit))
	}
	wg.Go(func() {
		for i := 0; !stopped.Load(); i++ {
			values, commit := []string{fmt.Sprint(i, "a"), fmt.Sprint(i, "b"), fmt.Sprint(i, "c")}, i%2 == 0
			if err := transact(values, commit); err != nil {
				t.Errorf("transaction %d: %v", i, err)
				return
			}
			if commit {
				committed = append(committed, values...)
			}
		}
	})
	return func() []string {
		stopped.Store(true)
		wg.Wait()
		return committed
	}
}

// segmentFileAt returns the path of a folder's segment. A negative index counts from the end.
func segmentFileAt(n *Node, folder string, index int) string {
	entries, err := n.Disk.ReadDir(folder)
	n.cluster.must(err)
	var paths []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			paths = append(paths, folder+"/"+e.Name())
		}
	}
	return paths[(index+len(paths))%len(paths)]
}

// removeSegmentAt also removes the segment's transaction index and producer snapshot.
func removeSegmentAt(n *Node, folder string, index int) {
	path := segmentFileAt(n, folder, index)
	n.cluster.must(n.Disk.Remove(path))
	for _, suffix := range []string{"txnindex", "snapshot"} {
		_ = n.Disk.Remove(strings.TrimSuffix(path, "log") + suffix)
	}
}

func TestReplacement_DuringTransactions(t *testing.T) {
	t.Parallel()
	const folder = "/data/t-0"
	topics := map[string]string{
		"plain":     "",
		"compacted": "cleanup.policy=compact delete.retention.ms=500 min.cleanable.dirty.ratio=0 min.compaction.lag.ms=8000",
		"tiered":    "remote.storage.enable=true local.retention.ms=12000",
	}
	faults := map[string]func(*Node){
		"gap":           func(n *Node) { n.Stop(); removeSegmentAt(n, folder, -2); n.Start() },
		"oldest":        func(n *Node) { n.Stop(); removeSegmentAt(n, folder, 0); n.Start() },
		"middle in use": func(n *Node) { removeSegmentAt(n, folder, -2) },
		"folder":        func(n *Node) { n.cluster.must(n.Disk.RemoveAll(folder)) },
		"cannot load":   func(n *Node) { n.Stop(); replaceAfterBadSector(n) },
		"cannot open":   func(n *Node) { n.Kill(); replaceAfterBadSector(n) },
	}
	config := Config{Controllers: 1, Brokers: 3, Properties: []string{"log.cleaner.backoff.ms=500", "kalda.durability=sync"}}
	for kind, settings := range topics {
		for name, fault := range faults {
			t.Run(kind+"/"+name, func(t *testing.T) {
				runWithStore(t, config, func(t *testing.T, c tieredCluster) {
					c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
					c.CreateTopicOn(txnStateTopic, []int32{4})
					c.CreateTopicOn("t", []int32{2, 3}, strings.Fields("segment.ms=2500 "+settings)...)
					n, stop := c.Node(2), transactSteadily(t, c.Cluster)
					time.Sleep(24 * time.Second)
					c.must(c.alter("local.retention.ms=3600000"))
					time.Sleep(time.Second)
					fault(n)
					time.Sleep(45 * time.Second)
					want := stop()
					time.Sleep(20 * time.Second)
					c.AwaitISR("t", 0, 2, 3)
					wantServedBy(t, c.Cluster, n, want)
					c.PowerOff(LoseUnsynced, n)
					c.Start()
					c.AwaitISR("t", 0, 2, 3)
					wantServedBy(t, c.Cluster, n, want)
				})
			})
		}
	}
}

func replaceAfterBadSector(n *Node) {
	startWithBadSector(n.cluster, n, segmentFileAt(n, "/data/t-0", -1))
	awaitLogged(n.cluster, n, logReplaced)
	n.Faults().ClearRules()
}

func TestGap_MovesWithItsLog(t *testing.T) {
	t.Parallel()
	for index, name := range []string{"oldest", "middle"} {
		t.Run(name, func(t *testing.T) {
			Run(t, Config{Controllers: 1, Brokers: 2, Stopped: true}, func(t *testing.T, c *Cluster) {
				n, values := c.Node(2), []string{"a", "b", "c", "d"}
				n.Properties = []string{"log.dirs=/one,/two"}
				c.Start()
				c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=500")
				for _, v := range values {
					c.Produce("t", 0, v)
					time.Sleep(time.Second)
				}
				moveTo(c, n, "/one")
				awaitLogIn(c, n, "/one")
				c.Node(3).Stop()
				n.Stop()
				removeSegmentAt(n, "/one/t-0", index)
				n.Start()
				moveTo(c, n, "/two")
				awaitLogIn(c, n, "/two")
				n.Kill()
				c.Start()
				awaitLogged(c, n, logReplaced)
				c.AwaitISR("t", 0, 2, 3)
				wantServedBy(t, c, n, values)
			})
		})
	}
}

func TestGap_InTheStateOfTransactionsOrShareGroups(t *testing.T) {
	t.Parallel()
	for topic, replicas := range map[string][]int32{txnStateTopic: {3, 4, 5}, shareStateTopic: {4, 5, 2}} {
		for _, index := range []int{0, -2} {
			t.Run(fmt.Sprint(topic, index), func(t *testing.T) {
				config := Config{Controllers: 1, Brokers: 4, Properties: []string{"log.roll.ms=500"}}
				Run(t, config, func(t *testing.T, c *Cluster) {
					s := newShareConsumer(t, c)
					var last *txnProducer
					for offset := range int64(3) {
						time.Sleep(time.Second)
						s.process(offset, share.AckAccept)
						last = newTxnProducer(t, c, true)
					}
					for _, id := range slices.Backward(replicas) {
						c.Node(id).Stop()
					}
					n := c.Node(replicas[0])
					removeSegmentAt(n, "/data/"+topic+"-0", index)
					n.Start()
					time.Sleep(10 * time.Second)
					c.Start()
					s.awaitLag(1)
					if p := newTxnProducer(t, c, true); p.id != last.id || p.epoch <= last.epoch {
						t.Errorf("producer %d has epoch %d, after %d with epoch %d", p.id, p.epoch, last.id, last.epoch)
					}
					c.AwaitConverged(topic, 0)
				})
			})
		}
	}
}

// The other replica has the missing records only in the remote tier, or there is no other.
func TestGap_WhoseRecordsAreRemote(t *testing.T) {
	t.Parallel()
	for name, replicas := range map[string][]int32{"one replica": {2}, "two replicas": {2, 3}} {
		t.Run(name, func(t *testing.T) {
			runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
				c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
				c.CreateTopicOn(txnStateTopic, []int32{4})
				c.CreateTopicOn("t", replicas, "segment.ms=2500", "remote.storage.enable=true")
				n, stop := c.Node(2), transactSteadily(t, c.Cluster)
				time.Sleep(15 * time.Second)
				want := stop()
				n.Stop()
				removeSegmentAt(n, "/data/t-0", 1)
				c.must(c.alter("local.retention.ms=1000"))
				time.Sleep(10 * time.Second)
				n.Start()
				time.Sleep(time.Minute)
				if got := countLocalSegments(n, "/data"); got != 1 {
					t.Fatalf("%d local segments, want 1", got)
				}
				wantServedBy(t, c.Cluster, n, want)
			})
		})
	}
}

// A move cannot read the missing file, and a repair waits for a move.
func TestReplacement_DuringAMove(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2, Stopped: true}, func(t *testing.T, c *Cluster) {
		n, values := c.Node(2), []string{"a", "b", "c", "d"}
		n.Properties = []string{"log.dirs=/one,/two"}
		c.Start()
		c.CreateTopicOn("t", []int32{2, 3}, "segment.ms=500")
		for _, v := range values {
			c.Produce("t", 0, v)
			time.Sleep(time.Second)
		}
		moveTo(c, n, "/one")
		awaitLogIn(c, n, "/one")
		time.Sleep(30 * time.Second)
		removeSegmentAt(n, "/one/t-0", 1)
		moveTo(c, n, "/two")
		time.Sleep(90 * time.Second)
		c.AwaitConverged("t", 0)
	})
}

func TestGap_WhoseRecordsAreRemoteStopsNoUpload(t *testing.T) {
	t.Parallel()
	runWithStore(t, threeBrokers, func(t *testing.T, c tieredCluster) {
		c.CreateTopicOn(tiering.MetadataTopic, []int32{4}, "retention.ms=-1")
		c.CreateTopicOn("t", []int32{2}, "segment.ms=500", "remote.storage.enable=true")
		objectsAfter := func(values ...string) int {
			for _, v := range values {
				c.Produce("t", 0, v)
				time.Sleep(15 * time.Second)
			}
			return len(c.Store.Objects())
		}
		before, n := objectsAfter("a", "b", "c", "d"), c.Node(2)
		n.Stop()
		removeSegmentAt(n, "/data/t-0", 1)
		n.Start()
		awaitLogged(c.Cluster, n, "lower local.retention.ms")
		if objectsAfter("e", "f") == before {
			t.Error("no further segment was uploaded")
		}
	})
}
