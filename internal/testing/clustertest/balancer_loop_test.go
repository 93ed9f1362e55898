//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

const (
	loopInterval = 5 * time.Second
	rebuildDelay = 40 * time.Second
	slowMoves    = "kalda.balancer.throttle.bytes.per.second=20000"
)

// withBalancer turns the balancer on. Nodes report the space of this machine's /data, if any.
func withBalancer(config Config, more ...string) Config {
	config.Properties = append([]string{
		"kalda.balancer.enable=true", "kalda.balancer.max.disk.percent=100", "metadata.max.idle.interval.ms=5000",
		fmt.Sprint("kalda.balancer.interval.ms=", loopInterval.Milliseconds()),
		fmt.Sprint("kalda.balancer.rebuild.delay.ms=", rebuildDelay.Milliseconds()),
		"replica.fetch.max.bytes=20000", // A throttle lets one whole fetch pass.
	}, more...)
	return config
}

func (c *Cluster) logged(text string) int { return strings.Count(c.log.text(""), text) }

func (c *Cluster) awaitLogged(text string) {
	c.t.Helper()
	c.Eventually(func(context.Context) error {
		if c.logged(text) == 0 {
			return fmt.Errorf("no node has logged %q", text)
		}
		return nil
	})
}

// awaitIdleBalancer waits until the balancer has moved something, and its last word is that it is idle.
func (c *Cluster) awaitIdleBalancer() {
	c.t.Helper()
	c.Eventually(func(context.Context) error {
		text := c.log.text("")
		last := text[max(0, strings.LastIndex(text, "the balancer is ")):]
		if !strings.Contains(text, "moving a partition") || !strings.HasPrefix(last, "the balancer is idle") {
			return fmt.Errorf("%.100s", last)
		}
		return nil
	})
	time.Sleep(time.Second) // for the requests of that round
}

func (c *Cluster) wantNoMoveFor(d time.Duration) {
	c.t.Helper()
	before := c.logged("moving a partition")
	if time.Sleep(d); c.logged("moving a partition") > before {
		c.t.Fatal("the balancer moved a partition")
	}
}

func (c *Cluster) awaitReplicas(topic string, ids ...int32) {
	c.t.Helper()
	c.AwaitPartition(topic, 0, func(p Partition) bool {
		return slices.Equal(slices.Sorted(slices.Values(p.Replicas)), ids)
	})
}

// createLarge creates a topic of one partition with 100 records and 1 MB.
func (c *Cluster) createLarge(topic string, replicas ...int32) {
	c.CreateTopicOn(topic, replicas)
	for range 10 {
		c.fill(topic, 1)
	}
}

func (c *Cluster) setBrokerConfig(key, value string, ids ...int32) {
	c.t.Helper()
	_, err := c.Admin().AlterBrokerConfigs(c.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, ids...)
	c.must(err)
}

func TestTheBalancerIsOffByDefault(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 4, 1)
		c.Start(c.Add(2, Broker, "kalda.balancer.enable=true"))
		c.awaitLogged("has no effect on a broker")
		if c.wantNoMoveFor(2 * time.Minute); c.logged("runs the balancer") > 0 {
			t.Error("the balancer runs")
		}
	})
}

// Cruise Control 2111: a wrong capacity file blocked every plan. These nodes usually report no space at all.
func TestTheBalancerFillsNewBrokersAndRebuildsADeadOneUnderLoad(t *testing.T) {
	t.Parallel()
	config := withBalancer(Config{Combined: 3}, "transaction.state.log.num.partitions=2")
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopic("load", 2, 3, "min.insync.replicas=2")
		c.CreateTopic("bulk", 10, 2)
		c.fill("bulk", 10)
		load := c.StartWorkload("load", 2)
		load.AwaitProgress()
		c.Start(c.Add(4, Broker), c.Add(5, Broker))
		c.awaitLogged("even out the topic")
		c.awaitIdleBalancer()
		replicas := c.wantEven(1, 2, 3, 4, 5)
		load.AwaitProgress()
		c.Node(5).Kill()

		c.awaitLogged("rebuild a replica of dead broker 5")
		c.awaitIdleBalancer()
		load.AwaitProgress()
		load.Verify()
		if left := c.wantEven(1, 2, 3, 4); left != replicas {
			t.Errorf("%d of %d replicas are left", left, replicas)
		}
		c.wantNoThrottles()
		c.wantNoMoveFor(time.Minute)
		for p := range int32(10) {
			if n := len(c.Records("bulk", p)); n != 10 {
				t.Errorf("bulk-%d has %d records", p, n)
			}
		}
	})
}

// Cruise Control 1865, 2187 and 147: the dead broker was needed for its own removal. Redpanda 12307 and 26054:
// its single replicas flooded the log.
func TestTheBalancerWaitsThenRebuildsAndNamesWhatItCannot(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 3}), func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("double", []int32{2, 4})
		c.CreateTopicOn("single", []int32{4})
		c.CreateTopicOn("other", []int32{3, 2})
		c.Produce("double", 0, "a")
		c.Node(4).Stop()
		c.wantNoMoveFor(rebuildDelay - loopInterval)
		c.Node(4).Start() // The wait begins again.
		c.wantNoMoveFor(2 * loopInterval)
		c.Node(4).Stop()
		c.wantNoMoveFor(rebuildDelay - time.Second)
		c.awaitReplicas("double", 2, 3)
		wantValues(t, c.Consume("double", 0), "a")
		time.Sleep(time.Minute)
		if n := c.logged(`no running leader to copy from" partitions=single-0`); n != 1 {
			t.Errorf("the blocked partition was named %d times", n)
		}
		c.awaitReplicas("single", 4)
		c.wantNoThrottles()
	})
}

func TestTheBalancerStandsStillWhileManyBrokersAreDown(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 4}), func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("a", []int32{2, 4})
		c.CreateTopicOn("b", []int32{3, 5})
		c.Node(4).Stop()
		c.Node(5).Stop()
		c.wantNoMoveFor(3 * rebuildDelay)
		c.awaitLogged("too many brokers are down: [4 5]")
		c.Node(4).Start()
		c.wantNoMoveFor(rebuildDelay - loopInterval)
		c.AwaitPartition("b", 0, func(p Partition) bool { return !slices.Contains(p.Replicas, 5) })
	})
}

// The dead broker has the only copy of a record, and the leader waits for it.
func TestARebuildKeepsTheReplicaThatALeaderWaitsFor(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 3}), func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=2")
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		c.PowerOff(LoseUnsynced, c.Node(2))
		c.Node(2).Start()
		time.Sleep(4 * rebuildDelay)
		c.awaitLogged("a broker counts as dead")
		c.Node(3).Start()
		c.AwaitPartition("t", 0, func(p Partition) bool { return len(p.ISR) == 2 && len(p.Replicas) == 2 })
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// Cruise Control 2382: more moves were started at a broker whose replicas had fallen behind.
func TestTheBalancerStartsNoMoveAtABrokerThatFallsBehind(t *testing.T) {
	t.Parallel()
	config := withBalancer(Config{Controllers: 1, Brokers: 3}, "replica.lag.time.max.ms=3000")
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("lagging", []int32{2, 3})
		c.CreateTopicOn("t", []int32{4})
		time.Sleep(3 * loopInterval)
		c.Net.Partition(c.Node(2).Host, c.Node(3).Host)
		c.Produce("lagging", 0, "a")
		c.AwaitISR("lagging", 0, 2)
		c.setBrokerConfig("cordoned.log.dirs", "*", 4)
		if time.Sleep(time.Minute); c.logged("copies=1") > 0 {
			t.Error("a copy was started")
		}
		c.awaitLogged("a replica of lagging-0 has left the ISR")
		c.Net.Heal()
		c.AwaitPartition("t", 0, func(p Partition) bool { return !slices.Contains(p.Replicas, 4) })
	})
}

// Cruise Control 150: moves saturated the brokers. 1511: a throttle was removed while its move still ran.
func TestTheBalancersThrottledMoveSurvivesAFailover(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 3, Brokers: 2}, slowMoves), func(t *testing.T, c *Cluster) {
		c.createLarge("t", 4)
		c.setBrokerConfig("cordoned.log.dirs", "*", 4)
		c.awaitMoveTo(5)
		began, first := time.Now(), c.ActiveController()
		c.Isolate(first) // It keeps running, and must give the loop up.
		time.Sleep(4 * loopInterval)
		c.Net.Heal()
		if view := c.balancerView(); view.Brokers[1].Rates[balance.FollowerSide] != 19_346 {
			t.Errorf("during the move: %+v", view.Brokers)
		}
		c.awaitReplicas("t", 5)
		if took := time.Since(began); took < 30*time.Second {
			t.Errorf("1 MB was moved in %v", took)
		}
		c.awaitIdleBalancer()
		c.wantNoThrottles()
		running := c.logged("node runs the balancer") - c.logged("no longer runs the balancer")
		if running != 1 || c.logged("moving a partition") != 1 || len(c.Records("t", 0)) != 100 {
			t.Errorf("%d balancers, %d moves", running, c.logged("moving a partition"))
		}
	})
}

// Cruise Control 664: the destination died, and the plan hung for ever.
func TestTheBalancerPlansAgainIfADestinationFails(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*Node){
		"broker": (*Node).Kill,
		"directory": func(n *Node) {
			n.Faults().Fail(vfstest.OpWrite, "/one/t-0", 1, vfstest.Fault{Err: syscall.EIO, Forever: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := withBalancer(Config{Controllers: 1, Brokers: 3, Stopped: true},
				"kalda.balancer.throttle.bytes.per.second=50000")
			Run(t, config, func(t *testing.T, c *Cluster) {
				c.Node(2).Properties = []string{"log.dirs=/one,/two", "metadata.log.dir=/metadata"}
				c.Start()
				c.CreateTopicOn("other", []int32{4})
				c.createLarge("t", 3)
				c.setBrokerConfig("cordoned.log.dirs", "*", 3)
				c.awaitMoveTo(2)
				fail(c.Node(2))
				c.awaitLogged("Cancelled the move of t-0")
				c.AwaitPartition("t", 0, func(p Partition) bool { return !slices.Contains(p.Replicas, 3) })
				if !c.Node(2).Running() {
					c.Node(2).Start() // It has kept its rates.
					time.Sleep(2 * loopInterval)
				}
				c.awaitIdleBalancer()
				if c.wantNoThrottles(); len(c.Records("t", 0)) != 100 {
					t.Error("records are missing")
				}
			})
		})
	}
}

// Cruise Control 2382: moves piled on one broker. 942: they looked finished at once. Redpanda 9593: they ran
// in batches. Redpanda 5839: those in flight were not counted.
func TestTheBalancerLimitsItsMovesAndRefillsThem(t *testing.T) {
	t.Parallel()
	config := withBalancer(Config{Combined: 1}, slowMoves, "kalda.balancer.moves.per.broker=2")
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 10, 1)
		c.fill("t", 10)
		c.CreateTopic("large", 2, 1) // One of these must move, although small replicas go first.
		for range 6 {
			c.fill("large", 2)
		}
		c.Start(c.Add(2, Broker))
		c.awaitMoveTo(2)
		reader, overtaken := balancerOver(c.Client()), false
		c.Eventually(func(ctx context.Context) error {
			view, err := reader.Read(ctx)
			c.must(err)
			moving := slices.DeleteFunc(view.Partitions, func(p balance.Partition) bool { return !p.Reassigning() })
			if len(moving) > 2 {
				t.Fatalf("in flight: %+v", moving)
			}
			requested := c.logged("moving a partition")
			overtaken = overtaken || requested > 2 && len(moving) > 0 && moving[0].ID.Topic == "large"
			if requested < 6 {
				return errors.New("moves remain")
			}
			return nil
		})
		c.awaitIdleBalancer()
		if c.wantEven(1, 2); !overtaken || c.logged("moving a partition") != 6 {
			t.Errorf("%d moves; one started beside the large one: %v", c.logged("moving a partition"), overtaken)
		}
	})
}

// Redpanda 9452: a removal made no progress under load, and nothing said so.
func TestTheBalancerSaysWhenTheBytesLeftDoNotFall(t *testing.T) {
	t.Parallel()
	config := withBalancer(Config{Combined: 1, Brokers: 1}, slowMoves)
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.createLarge("t", 2)
		c.setBrokerConfig("cordoned.log.dirs", "*", 2)
		for i := 0; c.logged("the bytes left to copy have not decreased") == 0; i++ {
			if c.fill("t", 1); i > 60 {
				t.Fatal("the stall was not reported")
			}
			time.Sleep(3 * time.Second)
		}
		if c.logged("raise kalda.balancer.throttle.bytes.per.second") == 0 {
			t.Error("the log does not name the rate to raise")
		}
	})
}

// Cruise Control 2385: the removal of a throttle hung on an inherited one.
func TestTheBalancerLeavesTheOperatorsMovesAndThrottlesAlone(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 4}), func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("rebuilt", []int32{2, 5})
		c.createLarge("t", 3)
		c.setBrokerConfig(balance.FollowerSide.RateKey(), "5000")
		c.setBrokerConfig(balance.LeaderSide.RateKey(), "7777777", 2)
		list := kadm.AlterConfig{Name: balance.FollowerSide.ReplicasKey(), Value: new("0:4")}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{list}, "t")
		c.must(err)
		c.moveAsOperator("t", 4)
		c.CreateTopicOn("uneven", []int32{2})
		c.Node(5).Stop()

		c.awaitReplicas("rebuilt", 2, 3)
		time.Sleep(3 * loopInterval)
		view := c.balancerView()
		if p := view.Partitions[1]; !slices.Equal(p.Adding, []int32{4}) || c.logged("moving a partition") != 1 {
			t.Fatalf("%d moves, and the operator's is %+v", c.logged("moving a partition"), p)
		}
		if fmt.Sprint(view.Throttled) != "map[t:[[] [0:4]]]" || view.Brokers[0].Rates != [2]int64{7777777, 1} {
			t.Errorf("the throttled replicas are %v, the brokers %+v; want map[t:[[] [0:4]]], and the rates [7777777 1] on the first",
				view.Throttled, view.Brokers)
		}
	})
}

func TestDecommissionWorksBesideTheBalancer(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Combined: 1, Brokers: 2}), func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("other", []int32{1})
		c.createLarge("t", 3)
		time.Sleep(3 * loopInterval)
		began := time.Now()
		c.startBalancing("decommission 3 --no-unregister --throttle 20000").wantExit(0)
		if took := time.Since(began); took < 30*time.Second || c.logged("moving a partition") > 0 {
			t.Errorf("the balancer interfered; the move took %v", took)
		}
		c.wantNoThrottles()
	})
}

func TestInternalTopicsGrowBesideTheBalancer(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Combined: 1}), func(t *testing.T, c *Cluster) {
		c.Eventually(func(ctx context.Context) error {
			return c.Admin().FindGroupCoordinators(ctx, "g").Error()
		})
		for id := int32(2); id <= 3; id++ {
			c.Start(c.Add(id, Broker))
			time.Sleep(6 * loopInterval)
		}
		c.AwaitISR("__consumer_offsets", 0, 1, 2, 3)
	})
}

func TestAControllerThatCannotLogInToTheBrokersDoesNotStartWithTheBalancer(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Stopped: true}), func(t *testing.T, c *Cluster) {
		n := c.Node(1)
		n.Properties = []string{
			"inter.broker.listener.name=INTERNAL", "sasl.mechanism.inter.broker.protocol=PLAIN",
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:SASL_PLAINTEXT",
		}
		if n.Launch(); !strings.Contains(fmt.Sprint(n.AwaitStarted()), "kalda.balancer.enable needs") {
			t.Error(n.AwaitStarted())
		}
	})
}

// The balancer has the rights of the nodes' own principal, and no others.
func TestTheBalancerLogsInAndObeysACLs(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 2, Stopped: true}), func(t *testing.T, c *Cluster) {
		secureLinks(c, certtest.NewCA(t))
		for _, n := range c.Nodes {
			superUsers := "super.users=User:ANONYMOUS"
			if n.Roles == Controller {
				superUsers += ";User:node"
				n.Properties = append(n.Properties, "listeners=CONTROLLER://"+n.ControllerAddr())
			}
			n.Properties = append(n.Properties, superUsers,
				"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		}
		c.Start()
		grant := func(rule *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
			rule.Allow("User:node").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral)
			_, err := c.Admin().CreateACLs(t.Context(), rule.Operations(operations...))
			c.must(err)
		}
		grant(kadm.NewACLs().Clusters(), kadm.OpClusterAction)
		c.CreateTopicOn("t", []int32{2})
		c.Produce("t", 0, "a")
		c.setBrokerConfig("cordoned.log.dirs", "*", 2)
		c.awaitLogged("CLUSTER_AUTHORIZATION_FAILED")
		c.wantNoMoveFor(4 * loopInterval)

		grant(kadm.NewACLs().Clusters(), kadm.OpAlter, kadm.OpAlterConfigs)
		grant(kadm.NewACLs().Topics("*"), kadm.OpDescribe, kadm.OpAlterConfigs)
		c.awaitReplicas("t", 3)
		c.awaitIdleBalancer()
		c.wantNoThrottles()
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestTheRebuildDelayBeginsAgainAfterATotalOutage(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 3}), func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("a", []int32{2, 4})
		c.CreateTopicOn("b", []int32{3, 2})
		c.CreateTopicOn("c", []int32{4, 3})
		time.Sleep(3 * loopInterval)
		c.Node(4).Stop()
		time.Sleep(2 * loopInterval)
		c.Node(2).Kill()
		c.Node(3).Kill()
		time.Sleep(3 * rebuildDelay)
		c.Start(c.Node(2), c.Node(3))
		if time.Sleep(rebuildDelay / 2); c.logged("counts as dead") > 0 {
			t.Fatal("the delay did not begin again")
		}
		c.awaitLogged("counts as dead")
	})
}

func TestTheBalancerCopiesAPartitionWithUncleanElectionsOnlyToDrain(t *testing.T) {
	t.Parallel()
	const key = "unclean.leader.election.enable"
	for name, enable := range map[string]func(*Cluster){
		"topic":   func(c *Cluster) { c.Start(); c.CreateTopic("t", 2, 1, key+"=true") },
		"cluster": func(c *Cluster) { c.Start(); c.CreateTopic("t", 2, 1); c.setBrokerConfig(key, "true") },
		"broker, against the cluster's default": func(c *Cluster) {
			c.Start()
			c.CreateTopic("t", 2, 1)
			c.setBrokerConfig(key, "false")
			c.Start(c.Add(4, Broker, "cordoned.log.dirs=*"))
			c.setBrokerConfig(key, "true", 4)
		},
		"broker's file, overridden": func(c *Cluster) {
			c.Node(2).Properties = append(c.Node(2).Properties, key+"=true")
			c.Start()
			c.CreateTopic("t", 2, 1)
			c.setBrokerConfig(key, "false")
		},
		"stopped node's dynamic value": func(c *Cluster) {
			c.Start()
			c.CreateTopic("t", 2, 1)
			c.Start(c.Add(4, Broker, "cordoned.log.dirs=*"))
			c.setBrokerConfig(key, "true", 4)
			c.Node(4).Stop()
		},
		"controller's file": func(c *Cluster) {
			c.Node(1).Properties = append(c.Node(1).Properties, key+"=true")
			c.Start()
			c.CreateTopic("t", 2, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, withBalancer(Config{Controllers: 1, Brokers: 1, Stopped: true}), func(t *testing.T, c *Cluster) {
				enable(c)
				c.Start(c.Add(3, Broker))
				c.awaitLogged("a partial copy could become its leader")
				if time.Sleep(3 * loopInterval); c.logged("moving a partition") > 0 {
					t.Fatal("the balancer moved a partition")
				}
				c.setBrokerConfig("cordoned.log.dirs", "*", 2)
				c.awaitIdleBalancer()
				c.wantEven(3)
			})
		})
	}
}

func TestADecommissionedBrokerWithoutACordonStaysEmptyUntilItsMarkIsDeleted(t *testing.T) {
	t.Parallel()
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 2, Stopped: true}), func(t *testing.T, c *Cluster) {
		for _, n := range c.Nodes {
			n.Format.Release = "4.1"
		}
		c.Start()
		c.CreateTopic("t", 4, 1)
		c.startBalancing("decommission 3 --no-unregister").wantExit(0, "is marked", "Broker 3 holds no replicas")
		c.Node(3).Stop()
		c.Node(3).Start()
		c.wantNoMoveFor(4 * loopInterval)
		c.startBalancing("balance").wantExit(0, "draining", "No move is planned")
		c.wantEven(2)

		lift := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "kalda.decommissioned"}}
		_, err := c.Admin().AlterBrokerConfigs(t.Context(), lift, 3)
		c.must(err)
		c.awaitIdleBalancer()
		c.wantEven(2, 3)
	})
}

func TestTheBalancerFirstRebuildsThePartitionWithTheFewestReplicasInSync(t *testing.T) {
	t.Parallel()
	config := withBalancer(Config{Controllers: 1, Brokers: 4}, slowMoves, "kalda.balancer.moves.per.broker=1")
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.Node(5).Stop()
		for _, name := range []string{"a", "b", "c", "d"} {
			c.CreateTopicOn(name, []int32{2, 4, 3}, "min.insync.replicas=2")
		}
		c.CreateTopicOn("z", []int32{2, 4}, "min.insync.replicas=2")
		c.Node(5).Start()
		c.Node(4).Kill()
		c.awaitLogged("dead broker 4")
		if _, moves, _ := strings.Cut(c.log.text(""), "moving a partition "); !strings.HasPrefix(moves, "partition=z-0") {
			t.Errorf("z-0 is under its min ISR, but the first move is %.100s", moves)
		}
	})
}

func TestDecommissionWithThrottleListsThatHaveRoomForOneMove(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 9, 1)
		c.Start(c.Add(3, Broker))
		var entries []string
		for i := range (32_768 - 24) / len("10000:2,") {
			entries = append(entries, strconv.Itoa(10_000+i)+":2")
		}
		list := kadm.AlterConfig{Name: balance.LeaderSide.ReplicasKey(), Value: new(strings.Join(entries, ","))}
		_, err := c.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{list}, "t")
		c.must(err)
		c.startBalancing("decommission 2 --no-unregister").wantExit(0, "Broker 2 holds no replicas")
	})
}

func TestBalancingLeavesAPartitionWithFewerReplicasThanItsMinimumISR(t *testing.T) {
	t.Parallel()
	config := Config{Controllers: 1, Brokers: 2, Properties: []string{"min.insync.replicas=2"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("a", []int32{2})
		c.CreateTopicOn("b", []int32{2})
		c.startBalancing("balance").wantExit(0, "No move is planned", "fewer replicas than min.insync.replicas")
		c.startBalancing("decommission 2 --no-unregister").wantExit(0, "Broker 2 holds no replicas")
	})
}

func TestABalancerThatIsTurnedOffLeavesNoThrottles(t *testing.T) {
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 2}, slowMoves), func(t *testing.T, c *Cluster) {
		c.createLarge("t", 2)
		c.setBrokerConfig("cordoned.log.dirs", "*", 2)
		c.awaitMoveTo(3)
		controller := c.Node(1)
		controller.Stop()
		controller.Properties = append(controller.Properties, "kalda.balancer.enable=false")
		controller.Start()
		time.Sleep(15 * time.Second)
		if view := c.balancerView(); view.Brokers[1].Rates[balance.FollowerSide] != 19_346 {
			t.Errorf("during the move: %+v", view.Brokers)
		}
		c.awaitReplicas("t", 3)
		time.Sleep(15 * time.Second)
		c.wantNoThrottles()
	})
}
