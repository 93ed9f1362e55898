//go:build long

package clustertest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	admintool "github.com/kalda/kalda/internal/tool/admin"
	"github.com/kalda/kalda/internal/tool/cli"
)

// onBrokersTwoToFour runs a test in KRaft mode and in ZooKeeper mode.
func onBrokersTwoToFour(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Run("KRaft", func(t *testing.T) { Run(t, Config{Controllers: 1, Brokers: 3}, test) })
	t.Run("ZooKeeper", func(t *testing.T) { Run(t, Config{ZooKeepers: 1, Brokers: 4}, test) })
}

// startSlowMove creates the topic t with ten records on broker 2, and moves it to broker 3, which copies only
// some of them until finish is called.
func (c *Cluster) startSlowMove(setting string) (finish func()) {
	const rate = "follower.replication.throttled.rate"
	c.CreateTopicOn("t", []int32{2}, setting, "follower.replication.throttled.replicas=0:3,0:4")
	c.Produce("t", 0, slices.Repeat([]string{incompressible(900_000)}, 10)...)
	c.setBrokerConfig(rate, "1000", 3, 4)
	c.moveAsOperator("t", 3)
	time.Sleep(time.Second)
	return func() { c.setBrokerConfig(rate, "100000000", 3, 4) }
}

func TestMoveFaults_ARestartElectsNoPartialCopy(t *testing.T) {
	t.Parallel()
	for name, target := range map[string][]int32{"repeated": {3}, "replaced": {4}, "extended": {3, 4}} {
		t.Run(name, func(t *testing.T) {
			onBrokersTwoToFour(t, func(t *testing.T, c *Cluster) {
				finish := c.startSlowMove("unclean.leader.election.enable=true")
				c.moveAsOperator("t", target...)
				c.Node(2).Stop()
				time.Sleep(time.Minute)
				c.Node(2).Start()
				finish()
				c.AwaitISR("t", 0, target...)
				if got := len(c.Consume("t", 0)); got != 10 {
					t.Errorf("%d of 10 acknowledged records are left", got)
				}
			})
		})
	}
}

func TestMoveFaults_ANewPlanDuringARestartElectsNoPartialCopy(t *testing.T) {
	t.Parallel()
	onBrokersTwoToFour(t, func(t *testing.T, c *Cluster) {
		finish := c.startSlowMove("unclean.leader.election.enable=true")
		c.Node(2).Stop()
		time.Sleep(time.Minute)
		c.moveAsOperator("t", 4)
		c.Node(2).Start()
		finish()
		c.AwaitISR("t", 0, 4)
		if got := len(c.Consume("t", 0)); got != 10 {
			t.Errorf("%d of 10 acknowledged records are left", got)
		}
	})
}

func TestMoveFaults_AnOperatorCanElectAPartialCopy(t *testing.T) {
	t.Parallel()
	onBrokersTwoToFour(t, func(t *testing.T, c *Cluster) {
		c.startSlowMove("unclean.leader.election.enable=true")
		c.Node(2).Stop()
		time.Sleep(time.Minute)
		_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		c.must(err)
		c.AwaitISR("t", 0, 3)
	})
}

func TestMoveFaults_APartialCopyDoesNotRaiseTheMinimumISR(t *testing.T) {
	t.Parallel()
	onBrokersTwoToFour(t, func(t *testing.T, c *Cluster) {
		finish := c.startSlowMove("min.insync.replicas=2")
		producer := c.Producer(kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
		c.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		if leader := c.Leader("t", 0); leader != c.Node(2) {
			t.Error("the write has waited for the move")
		}
		finish()
		c.AwaitISR("t", 0, 3)
		if got := len(c.Consume("t", 0)); got != 11 {
			t.Errorf("%d of 11 acknowledged records are left", got)
		}
	})
}

func TestMoveFaults_APlanMayKeepAStoppedBrokerButNotAddOne(t *testing.T) {
	t.Parallel()
	onBrokersTwoToFour(t, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("kept", []int32{2, 3})
		c.CreateTopicOn("added", []int32{2})
		c.Node(3).Stop()
		time.Sleep(time.Minute)
		for topic, want := range map[string]string{"kept": "Successfully started", "added": "Unknown broker id 3"} {
			file := filepath.Join(t.TempDir(), "plan.json")
			c.must(os.WriteFile(file, []byte(`{"partitions":[{"topic":"`+topic+`","partition":0,"replicas":[2,3,4]}]}`), 0o600))
			var out strings.Builder
			env := &cli.Env{Out: &out, Err: &out, Getenv: func(string) string { return "" }}
			env.Network = c.Net.Host(ClientHost)
			admintool.ReassignPartitions(env, []string{
				"--bootstrap-server", c.Node(2).Server().Addr("PLAINTEXT").String(),
				"--execute", "--additional", "--throttle", "1000000", "--reassignment-json-file", file,
			})
			if !strings.Contains(out.String(), want) {
				t.Fatalf("reassigning %s printed %q; want %q in it", topic, &out, want)
			}
		}
		c.AwaitISR("kept", 0, 2, 4)
	})
}
