//go:build long

package doctor

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// examineCluster runs the doctor with only a node's address.
func examineCluster(t *testing.T, c *clustertest.Cluster, o Options) *Report {
	host := newHealthyNode(t).host
	host.Network, host.SendRequest = c.Net.Host(clustertest.ClientHost), sendKafkaRequest
	host.Now = func() time.Time { return time.Now().AddDate(27, 0, 0) } // Virtual time begins in 2000.
	host.TryDial = func(ctx context.Context, addr string) error {
		conn, err := host.Network.Dial(ctx, addr)
		if err == nil {
			conn.Close()
		}
		return err
	}
	o.Host = &host
	return Run(t.Context(), &o)
}

// wantOnly checks that the doctor at a node has one finding, whose text matches a pattern; or none for "".
func wantOnly(t *testing.T, c *clustertest.Cluster, node int32, pattern string) {
	t.Helper()
	r := examineCluster(t, c, Options{Bootstrap: c.Node(node).Addr()})
	var text strings.Builder
	r.WriteText(&text, false)
	if len(r.Findings) != min(len(pattern), 1) || !regexp.MustCompile("(?s)"+pattern).MatchString(text.String()) {
		t.Errorf("want only %q, got:\n%s", pattern, &text)
	}
}

func TestHealth_DeadOnlyController(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		wantOnly(t, c, 2, "")
		c.Node(1).Kill()
		for range 2 { // before and after the broker has noticed
			wantOnly(t, c, 2, "^ERROR +quorum-lost: .*controller 1")
			time.Sleep(time.Minute)
		}
	})
}

func TestHealth_ABrokerThatIsCutOffIsNoLostQuorum(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		c.Net.Partition(c.Node(1).Host, c.Node(3).Host)
		defer c.Net.Heal()
		time.Sleep(time.Minute)
		wantOnly(t, c, 2, "broker-down: broker 3 .* cut off")
		r := examineCluster(t, c, Options{Bootstrap: c.Node(3).Addr()})
		if r.has(Error, "", "", "") || !r.has(Warning, "", "broker 3 is not ready", "") {
			t.Errorf("the findings are %+v; want no errors, and a warning that broker 3 is not ready",
				r.Findings)
		}
	})
}

func TestHealth_OneBrokerDown(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("pair", []int32{1, 3}, "min.insync.replicas=2")
		c.Node(3).Kill()
		c.AwaitISR("pair", 0, 1)
		wantOnly(t, c, 1, "^ERROR +broker-down: broker 3 .*min.insync.replicas.*pair-0.*acks=all")
	})
}

func TestHealth_KnownDamage(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2})
		for _, value := range []string{"first", "second", "third"} {
			c.Produce("t", 0, value)
		}
		const segment = "/data/t-0/00000000000000000000.log"
		content, err := vfs.ReadFile(c.Node(2).Disk, segment)
		panicOn(err)
		panicOn(vfs.WriteInPlace(c.Node(2).Disk, segment, bytes.Replace(content, []byte("second"), []byte("Xecond"), 1), false))
		c.Client(kgo.ConsumeTopics("t")).PollFetches(t.Context())
		time.Sleep(time.Second)
		wantOnly(t, c, 1, `^ERROR +records-damaged: broker 2 .*t-0 \(offsets 1 to 1\)`)
	})
}

func TestHealth_OpenTransaction(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1})
		producer := c.Producer(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
		panicOn(producer.BeginTransaction())
		panicOn(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		wantOnly(t, c, 1, "")
		time.Sleep(50 * time.Second)
		wantOnly(t, c, 1, "transaction-hanging: .*t-0 at offset 0")
		panicOn(producer.EndTransaction(t.Context(), kgo.TryCommit))
		time.Sleep(10 * time.Second)
		wantOnly(t, c, 1, "")
	})
}

func TestHealth_StalledDiskOfAController(t *testing.T) {
	t.Parallel()
	c := clustertest.New(t, clustertest.Config{Controllers: 3, Brokers: 1})
	victim := c.Except(c.ActiveController())[0]
	defer victim.StallDisk()()
	c.Eventually(func(context.Context) error {
		r := examineCluster(t, c, Options{Bootstrap: c.Node(4).Addr()})
		if len(r.Findings) != 1 || !r.has(Error, "disk", fmt.Sprintf("node %d is stalled", victim.ID), "") {
			return fmt.Errorf("%+v", r.Findings)
		}
		return nil
	})
}

func TestHealth_ZooKeeperMode(t *testing.T) {
	clustertest.Run(t, clustertest.Config{ZooKeepers: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.ZooKeepers[0].Stop()
		time.Sleep(time.Minute)
		wantOnly(t, c, 1, "^ERROR +zookeeper-quorum-lost")
		c.ZooKeepers[0].Start()
	})
}

func TestHealth_TooFewBrokersForAnInternalTopic(t *testing.T) {
	cfg := clustertest.Config{Controllers: 1, Brokers: 2, Properties: []string{"offsets.topic.replication.factor=3"}}
	clustertest.Run(t, cfg, func(t *testing.T, c *clustertest.Cluster) {
		wantOnly(t, c, 2, "")
		client := peer.New(peer.Config{Addr: peer.FixedAddr(c.Node(3).Addr()), Network: c.Net.Host(clustertest.ClientHost)})
		defer client.Close()
		if _, err := client.Call(t.Context(), &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}}); err != nil {
			t.Fatal(err)
		}
		wantOnly(t, c, 2, "^ERROR +internal-topic-missing: .*__consumer_offsets")
	})
}

func TestHealth_FollowerCannotReachItsLeader(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2, 3})
		c.Node(3).Kill()
		time.Sleep(time.Minute)
		c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
		defer c.Net.Heal()
		c.Node(3).Start()
		time.Sleep(time.Minute)
		r := examineCluster(t, c, Options{Bootstrap: c.Node(2).Addr()})
		if !r.has(Error, "cluster", "at which broker 3 cannot reach it", "") {
			t.Errorf("the findings are %+v; want an error about an address at which broker 3 cannot reach its leader", r.Findings)
		}
	})
}

func TestHealth_DoctorCausesNoSASLError(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, c *clustertest.Cluster) {
		wantOnly(t, c, 1, "")
		links := healthquery.NewLinks(c.Net.Host(clustertest.ClientHost), "", time.Minute)
		defer links.Close()
		a, _, err := healthquery.Ask(t.Context(), links.To(1, c.Node(1).Addr()), healthquery.Question{Diagnostics: true})
		if err != nil || !strings.Contains(a.Metrics, "errors_total") || strings.Contains(a.Metrics, "ILLEGAL_SASL_STATE") {
			t.Errorf("Ask() = %v; want nil, and errors_total without ILLEGAL_SASL_STATE in the metrics:\n%s",
				err, a.Metrics)
		}
	})
}
