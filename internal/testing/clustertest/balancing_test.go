//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/core/balance"
	balancetool "github.com/kalda/kalda/internal/tool/balance"
	"github.com/kalda/kalda/internal/tool/cli"
)

// balancingRun is `kalda balance` or `kalda decommission`, running in the background.
type balancingRun struct {
	c    *Cluster
	exit chan int

	mu   sync.Mutex
	text strings.Builder
}

func (c *Cluster) startBalancing(line string) *balancingRun {
	var servers []string
	for _, n := range c.Nodes {
		if n.Running() && n.Roles != Controller { // by IP address, because the tools look up names
			servers = append(servers, n.Server().Addr("PLAINTEXT").String())
		}
	}
	r, args := &balancingRun{c: c, exit: make(chan int, 1)}, strings.Fields(line)
	args = append(args, "--max-disk-percent", "100") // Nodes report the space of this machine's /data, if any.
	env := &cli.Env{Name: args[0], Out: r, Err: r, Getenv: func(string) string { return "" }}
	env.Network = c.Net.Host(ClientHost)
	command := balancetool.Balance
	if args[0] == "decommission" {
		command = balancetool.Decommission
	}
	go func() { r.exit <- command(env, append(args[1:], "--bootstrap-server", strings.Join(servers, ","))) }()
	return r
}

func (r *balancingRun) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(p)
}

func (r *balancingRun) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

func (r *balancingRun) awaitOutput(text string) {
	r.c.t.Helper()
	r.c.Eventually(func(context.Context) error {
		if !strings.Contains(r.String(), text) {
			return fmt.Errorf("no %q in:\n%v", text, r)
		}
		return nil
	})
}

func (r *balancingRun) wantExit(code int, texts ...string) {
	r.c.t.Helper()
	select {
	case got := <-r.exit:
		r.c.t.Logf("the command printed:\n%v", r)
		missing := func(s string) bool { return !strings.Contains(r.String(), s) }
		if got != code || slices.ContainsFunc(texts, missing) {
			r.c.t.Fatalf("exit code %d, want %d and %q", got, code, texts)
		}
	case <-time.After(2 * Patience):
		r.c.t.Fatalf("the command does not end:\n%v", r)
	}
}

func balancerOver(client *kgo.Client) *balancer.Balancer {
	return balancer.New(func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
		if broker == balancer.AnyBroker {
			return client.Request(ctx, req)
		}
		return client.Broker(int(broker)).Request(ctx, req)
	}, balancer.Events{Progress: func(balance.Status) {}, Notice: func(string) {}})
}

func (c *Cluster) balancerView() *balancer.View {
	c.t.Helper()
	view, err := balancerOver(c.Client()).Read(c.t.Context())
	c.must(err)
	return view
}

func (c *Cluster) awaitMoveTo(ids ...int32) (destination int32) {
	c.t.Helper()
	b := balancerOver(c.Client())
	c.Eventually(func(ctx context.Context) error {
		view, err := b.Read(ctx)
		if err != nil {
			return err
		}
		adds := func(p balance.Partition) bool { return slices.Contains(p.Adding, destination) }
		for _, destination = range ids {
			if slices.ContainsFunc(view.Partitions, adds) {
				return nil
			}
		}
		return fmt.Errorf("no move to the brokers %v", ids)
	})
	return destination
}

// fill writes 100 kB to each partition, in batches that a throttle can pace.
func (c *Cluster) fill(topic string, partitions int32) {
	producer := c.Producer()
	for range 10 {
		var records []*kgo.Record
		for p := range partitions {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 10_000)})
		}
		c.must(producer.ProduceSync(c.t.Context(), records...).FirstErr())
	}
}

func (c *Cluster) wantNoThrottles() {
	c.t.Helper()
	view := c.balancerView()
	if len(view.Throttled) > 0 || slices.ContainsFunc(view.Brokers, func(b balance.Broker) bool {
		return b.Rates != [2]int64{}
	}) {
		c.t.Fatalf("throttles are left: %v, %+v", view.Throttled, view.Brokers)
	}
	var topics []string
	for _, p := range view.Partitions {
		topics = append(topics, p.ID.Topic)
	}
	described, err := c.Admin().DescribeTopicConfigs(c.t.Context(), slices.Compact(topics)...)
	c.must(err)
	for _, topic := range described {
		for _, s := range topic.Configs {
			if strings.HasSuffix(s.Key, ".throttled.replicas") && s.Source == kmsg.ConfigSourceDynamicTopicConfig {
				c.t.Fatalf("topic %s keeps the empty setting %s", topic.Name, s.Key)
			}
		}
	}
}

// wantEven returns the number of all replicas.
func (c *Cluster) wantEven(ids ...int32) (total int) {
	c.t.Helper()
	view, replicas, leaders := c.balancerView(), make([]int, len(ids)), make([]int, len(ids))
	for _, p := range view.Partitions {
		for _, id := range p.Replicas {
			replicas[slices.Index(ids, id)]++
			total++
		}
		leaders[slices.Index(ids, p.Leader)]++
	}
	if slices.Max(replicas)-slices.Min(replicas) > 1 || slices.Max(leaders)-slices.Min(leaders) > 1 {
		c.t.Fatalf("replicas %v, leaders %v", replicas, leaders)
	}
	return total
}

// countCopies watches the replicas, and returns a function for how many were added since its last call.
func (c *Cluster) countCopies() func() int {
	var mu sync.Mutex
	var watcher sync.WaitGroup
	copies, last, client := 0, map[string][]int32{}, c.Client()
	ctx, cancel := context.WithCancel(c.t.Context())
	watcher.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
			resp, err := new(kmsg.MetadataRequest).RequestWith(ctx, client.Broker(1)) // It is never stopped.
			if err != nil {
				continue
			}
			mu.Lock()
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					name := fmt.Sprint(*t.Topic, "-", p.Partition)
					for _, id := range p.Replicas {
						if last[name] != nil && !slices.Contains(last[name], id) {
							copies++
						}
					}
					last[name] = p.Replicas
				}
			}
			mu.Unlock()
		}
	})
	c.t.Cleanup(func() { cancel(); watcher.Wait() })
	return func() (n int) {
		mu.Lock()
		defer mu.Unlock()
		n, copies = copies, 0
		return n
	}
}

func TestThreeBrokersGrowToFiveAndShrinkToThreeUnderLoad(t *testing.T) {
	t.Parallel()
	config := Config{Combined: 3, Dynamic: true, Properties: []string{"transaction.state.log.num.partitions=2"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopic("load", 2, 3, "min.insync.replicas=2")
		c.CreateTopic("bulk", 10, 2)
		c.fill("bulk", 10)
		load, copies := c.StartWorkload("load", 2), c.countCopies()
		runWithKill := func(line string, candidates ...int32) *balancingRun {
			run := c.startBalancing(line + " --throttle 60000")
			victim := c.awaitMoveTo(candidates...) // The moves to one broker can all end between two polls.
			c.Node(victim).Kill()
			time.Sleep(3 * time.Second)
			c.Node(victim).Start()
			return run
		}
		wantFewCopies := func(least int) {
			n := copies()
			if t.Logf("%d copies, at least %d", n, least); n < least || n*10 > least*12 {
				t.Error("too many or too few copies")
			}
			c.wantNoThrottles()
			load.AwaitProgress()
		}

		c.Start(c.Add(4, Broker), c.Add(5, Broker))
		c.startBalancing("balance").wantExit(0, "even out the topic", "Nothing was changed")
		runWithKill("balance --execute", 4).wantExit(0, " left", "broker 4 is down")
		wantFewCopies(c.wantEven(1, 2, 3, 4, 5) / 5 * 2)
		c.startBalancing("balance").wantExit(0, "No move is planned")

		view := c.balancerView()
		run := runWithKill("decommission 3 5", 2, 1, 4)
		run.awaitOutput("Broker 5 holds no replicas. Stop it")
		c.Node(3).Stop()
		c.Node(5).Stop()
		run.wantExit(0, "Cordoned broker 3", "Removed voter 3", "Broker 5 holds no replicas and is no longer")
		c.awaitVoters(c.Node(1), c.Node(2))
		c.startBalancing("decommission 3 5").wantExit(0, "No broker 3 is registered")
		c.startBalancing("balance --execute").wantExit(0)
		c.wantEven(1, 2, 4)
		wantFewCopies(len(view.Holders(3)) + len(view.Holders(5)))
		if brokers := c.balancerView().Brokers; len(brokers) != 3 {
			t.Errorf("registered: %+v", brokers)
		}
		load.Verify()
		for p := range int32(10) {
			if n := len(c.Records("bulk", p)); n != 10 {
				t.Errorf("bulk-%d has %d records", p, n)
			}
		}
	})
}

// Strimzi 133 and 4112: scaling down dropped brokers that still held replicas.
func TestADeadBrokerIsNotUnregisteredWhileItHoldsAReplica(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("single", []int32{3})
		c.CreateTopicOn("double", []int32{3, 1})
		c.Produce("single", 0, "a")
		c.Node(3).Kill()
		c.Leader("double", 0)
		c.startBalancing("decommission 3").wantExit(1, "no running leader to copy from: single-0")
		c.AwaitISR("double", 0, 1, 2)
		if brokers := c.balancerView().Brokers; len(brokers) != 3 {
			t.Fatalf("registered: %+v", brokers)
		}
		c.Node(3).Start()
		c.startBalancing("decommission 3 --no-unregister").wantExit(0, "Once it is stopped")
		c.Node(3).Stop()
		c.startBalancing("decommission 3").wantExit(0, "no longer registered")
		wantValues(t, c.Consume("single", 0), "a")
	})
}

func TestAnImpossibleDecommissionChangesNothing(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 2, Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 2)
		for line, want := range map[string]string{
			"1 2 4": "no broker would remain", "1 2": "t-0 has 2 replicas", "1": "static quorum",
			"3": "not known as a broker", "x": "not a valid broker ID", "4 --throttle 5": "at least 10000",
		} {
			c.startBalancing("decommission "+line).wantExit(1, want)
		}
		c.startBalancing("decommission 4 --dry-run").wantExit(0, "draining")
		view := c.balancerView()
		if slices.ContainsFunc(view.Brokers, func(b balance.Broker) bool { return b.Drain }) {
			t.Errorf("cordoned: %+v", view.Brokers)
		}
	})
}

func TestAnInterruptedRunIsAdoptedAndItsMovesToADeadBrokerAreCancelled(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{3})
		for range 30 {
			c.fill("t", 1)
		}
		const key = "leader.replication.throttled.replicas"
		_, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: key, Value: new("0:3")}}, "t")
		c.must(err)
		c.CreateTopicOn("other", []int32{1}) // Broker 2 is the emptier one.
		ctx, interrupt := context.WithTimeout(t.Context(), 5*time.Second)
		defer interrupt()
		cfg := balance.Config{
			MaxDiskPercent: 100, Remove: []int32{3}, Rate: balance.MinRate, MovesPerBroker: 1,
		}
		if _, _, err := balancerOver(c.Client()).Run(ctx, cfg); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal("the move was not throttled:", err)
		}
		c.Node(2).Kill()
		c.startBalancing("decommission 3 --no-unregister --down-timeout 5 --throttle 5000000").
			wantExit(0, "Cancelled the move of t-0")
		c.AwaitISR("t", 0, 1)
		lists := fmt.Sprint(c.balancerView().Throttled)
		if lists != "map[t:[[0:3] []]]" || len(c.Records("t", 0)) != 300 {
			t.Errorf("throttled: %s", lists)
		}
	})
}

// Cruise Control 2385: the removal of a throttle hung on one that the broker inherited.
func TestBalanceLeavesAnInheritedThrottleAlone(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 4, 1)
		c.fill("t", 4)
		const key = "follower.replication.throttled.rate"
		_, err := c.Admin().AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: key, Value: new("9999347")}})
		c.must(err)
		c.Start(c.Add(2, Broker))
		c.startBalancing("balance --execute").wantExit(0, "Broker 2 has a throttle of its own")
		c.wantEven(1, 2)
		configs, err := c.Admin().DescribeBrokerConfigs(t.Context(), 2)
		c.must(err)
		for _, config := range configs[0].Configs {
			own := config.Source == kmsg.ConfigSourceDynamicBrokerConfig
			if own || config.Key == key && *config.Value != "9999347" {
				t.Errorf("%s is %s", config.Key, config.MaybeValue())
			}
		}
	})
}

func TestDecommissionInZooKeeperMode(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 3, 2)
		run := c.startBalancing("decommission 3")
		run.awaitOutput("Stop it now")
		c.CreateTopicOn("late", []int32{3})
		c.AwaitPartition("late", 0, func(p Partition) bool { return !slices.Contains(p.Replicas, 3) })
		c.Node(3).Stop()
		run.wantExit(0, "cannot be cordoned", "is marked")
		c.wantNoThrottles()
	})
}

// Metadata omits the topics that the user may not describe, so a broker can look empty.
func TestDecommissionNeedsToSeeAllTopics(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		authorize(c)
		c.Start()
		c.CreateTopicOn("hidden", []int32{2})
		grant := func(rule *kadm.ACLBuilder) {
			rule.ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)
			_, err := c.Admin().CreateACLs(t.Context(), rule)
			c.must(err)
			time.Sleep(time.Second)
		}
		grant(kadm.NewACLs().Clusters().Allow("User:alice").AllowHosts("*"))
		login := kgo.SASL(plain.Auth{User: "alice", Pass: "pw"}.AsMechanism())
		b := balancerOver(c.Client(kgo.SeedBrokers("node1:9094"), login))
		view, err := b.Read(t.Context())
		c.must(err)
		if err := b.CheckRemoval(t.Context(), view, []int32{2}); !strings.Contains(fmt.Sprint(err), "all topics") {
			t.Fatal("without the right to describe topics:", err)
		}
		grant(kadm.NewACLs().Topics("*").Allow("User:alice").AllowHosts("*"))
		grant(kadm.NewACLs().Topics("hidden").Deny("User:alice").DenyHosts("*"))
		cfg := balance.Config{MaxDiskPercent: 100, Remove: []int32{2}, MovesPerBroker: 1}
		if err := b.Decommission(t.Context(), cfg, false); !strings.Contains(fmt.Sprint(err), "topic hidden") {
			t.Fatal("with one topic denied:", err)
		}
		c.Node(2).Stop()
		if err := b.Decommission(t.Context(), cfg, true); !strings.Contains(fmt.Sprint(err), "topic hidden") {
			t.Fatal("after the broker with that topic has stopped:", err)
		}
	})
}
