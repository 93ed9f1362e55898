//go:build long

package doctor

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func startMirror(t *testing.T, cfg mirror.Config) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if _, err := mirror.Run(ctx, cfg); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestHealth_Mirror(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		afterAMinute := func(pattern string) {
			t.Helper()
			time.Sleep(time.Minute)
			wantOnly(t, c, 1, pattern)
		}
		source := clustertest.New(t, clustertest.Config{Combined: 1, ClusterID: "c291cmNlLWNsdXN0ZXItMQ"})
		source.CreateTopic("orders", 2, 1)
		producer := source.Producer(kgo.TransactionalID("open"), kgo.TransactionTimeout(15*time.Minute))
		must(producer.BeginTransaction())
		must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		cfg := mirror.Config{Source: source.ClientOptions(), Destination: c.ClientOptions()}
		stop := startMirror(t, cfg)
		afterAMinute("") // The open transaction is the source's business.

		source.Node(1).Kill()
		afterAMinute("mirror-failing: the mirror of topic orders keeps failing: .*refused")
		source.Node(1).Start()
		afterAMinute("")

		stop()
		afterAMinute("mirror-not-running: .*orders; the last one reported 1m")

		source.Produce("orders", 1, "deleted")
		var start kadm.Offsets
		start.AddOffset("orders", 1, 1, -1)
		_, err := source.Admin().DeleteRecords(t.Context(), start)
		must(err)
		startMirror(t, cfg)
		afterAMinute("ERROR +mirror-stopped: .*topic orders has stopped 1 of its partitions: partition 1: .*DeleteRecords")

		_, err = mirror.Failover(t.Context(), mirror.Config{Destination: cfg.Destination})
		must(err)
		afterAMinute("ERROR +mirror-stopped: .*topic orders runs, but copies nothing: .*before the failover")
		source.Node(1).Kill()
		afterAMinute("")
	})
}

func TestHealth_MirrorRefusesItsOnlyTopic(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		source := clustertest.New(t, clustertest.Config{Combined: 1, ClusterID: "c291cmNlLWNsdXN0ZXItMQ"})
		source.CreateTopic("orders", 1, 1)
		c.CreateTopic("orders", 1, 2)
		c.Produce("orders", 0, "its own")
		stop := startMirror(t, mirror.Config{Source: source.ClientOptions(), Destination: c.ClientOptions()})
		time.Sleep(2 * time.Minute)
		wantOnly(t, c, 1, "ERROR +mirror-stopped: .*topic orders runs, but copies nothing")
		stop()
		time.Sleep(time.Minute)
		wantOnly(t, c, 1, "")
	})
}
