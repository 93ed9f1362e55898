//go:build long

package zkcontroller_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/zkclient"
)

var seeds = flag.Uint64("seeds", 8, "the number of seeds for TestTreeAlwaysReloadsToTheImage")

// The old controller keeps its session and has seen no event, so only the epoch check can stop it.
func TestPausedControllerIsFenced(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1, 2})
		for _, req := range []kmsg.Request{
			createRequest("other", []int32{1}),
			&kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}},
			&kmsg.ControlledShutdownRequest{BrokerID: 1, BrokerEpoch: -1},
			&kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: r.brokers[1].epoch},
			r.brokers[1].proposal("t", 0, 1),
		} {
			old := r.active()
			old.paused.Store(true)
			r.must(r.zk.Delete(r.t.Context(), znode.ControllerPath, zkclient.AnyVersion))
			r.settle()
			before := r.tree()
			r.equal("it believes that it leads", old.Active(), true)
			r.equal("NOT_CONTROLLER", controller.IsNotController(old.call(req)), true)
			r.verify()
			r.equal("it still believes that it leads", old.Active(), false)
			r.equal("the tree", r.tree(), before)
		}
	})
}

func TestOverwrittenElectionZnodesCauseAnElection(t *testing.T) {
	run(t, func(r *rig) {
		r.settle()
		r.put(znode.ControllerEpochPath, "41")
		r.create("t", []int32{1})
		r.put(znode.ControllerPath, "junk")
		r.verify()
		r.equal("the epoch", string(r.tree()[znode.ControllerEpochPath].Data), 43)
	})
}

func TestRestartWithoutControllerIsNoticed(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1, 2}, []int32{2, 3})
		r.create("single", []int32{1})
		r.active().stop()
		r.brokers[1].stop()
		r.brokers[1].start()
		r.want("t-0", "leader 2 isr [2] of [1 2]")
		r.equal("the restarted leader's epoch", r.settle().Topic("single").Partitions[0].LeaderEpoch, 1)
		r.equal("another leader's epoch", r.settle().Topic("t").Partitions[1].LeaderEpoch, 0)
	})
}

func TestMalformedZnodesAreNamedAndSkipped(t *testing.T) {
	run(t, func(r *rig) {
		r.config.Controller.Unclean = true
		r.create("t", []int32{1, 2}, []int32{1, 2})
		r.active().stop()
		tree, state := r.tree(), znode.PartitionStatePath("t", 1)
		bad := map[string]string{
			"/brokers/topics/bad": "{", "/brokers/topics/a b": `{"partitions":{"0":[1]}}`,
			"/brokers/topics/copy": string(tree["/brokers/topics/t"].Data), state: "{}", "/config/topics/t": "[]",
			"/brokers/topics/gap": `{"partitions":{"2000000000":[1]}}`, "/brokers/ids/x": "", "/brokers/ids/7": "{}",
			"/config/users/u": "x", znode.ReassignmentsPath: "x", znode.PreferredElectionPath: "",
			znode.FeaturesPath: "x", znode.ProducerIDBlockPath: "x", znode.LogDirEventPrefix + "0": "x",
		}
		for path, data := range bad {
			r.put(path, data)
		}
		r.brokers[1].stop()
		r.want("t-0", "leader 2 isr [2] of [1 2]")
		r.equal("creating a skipped topic", r.create("bad", []int32{2}), kerr.TopicAlreadyExists)
		after := r.tree()
		for path, data := range bad {
			r.wantLogged(path)
			r.equal(path, string(after[path].Data), data)
		}
		r.put(state, string(tree[state].Data))
		r.want("t-1", "leader 2 isr [2] of [1 2]")
		r.put("/brokers/topics/bad", `{"partitions":{"0":[3]}}`)
		r.want("bad-0", "leader 3 isr [3] of [3]")

		r.put("/brokers/topics/bad", "{") // A topic that the controller knows stays in service.
		r.brokers[3].stop()
		r.want("bad-0", "leader -1 isr [3] of [3]")
	})
}

func TestUnwritableTopicDoesNotBlockOthers(t *testing.T) {
	run(t, func(r *rig) {
		r.create("locked", []int32{1, 2})
		r.create("t", []int32{1, 2})
		setACL := func(permissions int32) {
			_, err := r.zk.SetACL(r.t.Context(), znode.PartitionStatePath("locked", 0), worldACL(permissions), -1)
			r.must(err)
		}
		const write = 2
		setACL(allPermissions &^ write)
		r.brokers[1].stop()
		r.want("t-0", "leader 2 isr [2] of [1 2]")
		r.wantLogged("NoAuth for /brokers/topics/locked/partitions/0/state")
		setACL(allPermissions)
		time.Sleep(time.Minute)
		r.want("locked-0", "leader 2 isr [2] of [1 2]")
	})
}

func TestZnodesRemovedByHandDeleteNoLog(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1})
		r.must(r.zk.DeleteAll(r.t.Context(), []string{
			znode.PartitionStatePath("t", 0), znode.PartitionPath("t", 0), znode.PartitionsPath("t"),
			znode.TopicPath("t"), znode.DeleteTopicsPath,
		}))
		r.equal("topics", r.settle().TopicCount(), 0)
		r.equal("the log exists", r.brokers[1].hasLog("t-0"), true)
		r.create("u", []int32{1})
		r.delete("u")
		r.AwaitNoZnode("/brokers/topics/u")
	})
}

func TestFailedLogDirectory(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1, 2})
		r.create("single", []int32{1})
		b := r.brokers[1]
		b.locked(func() { b.diskFailed = true })
		r.put(znode.LogDirEventPrefix+"0", string(znode.EncodeLogDirEvent(1)))
		r.want("t-0", "leader 2 isr [2] of [1 2]")
		r.want("single-0", "leader -1 isr [1] of [1]")
		b.locked(func() { r.equal("offline replicas", b.metadata["t-0"].OfflineReplicas, "[1]") })
		r.delete("t")
		r.active().stop()
		r.want("single-0", "leader -1 isr [1] of [1]")
		r.equal("the topic awaits the failed disk", r.exists("/brokers/topics/t"), true)
		b.stop()
		b.locked(func() { b.diskFailed = false })
		b.start()
		r.want("single-0", "leader 1 isr [1] of [1]")
		r.AwaitNoZnode("/brokers/topics/t")
	})
}

func TestLogDirectoryRecoversWithoutRestart(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1})
		for i, want := range []string{"leader -1 isr [1] of [1]", "leader 1 isr [1] of [1]"} {
			r.brokers[1].locked(func() { r.brokers[1].diskFailed = i == 0 })
			r.put(znode.LogDirEventPrefix+"0", string(znode.EncodeLogDirEvent(1)))
			r.want("t-0", want)
		}
	})
}

func TestReplicaMovedWhileDownIsDeleted(t *testing.T) {
	run(t, func(r *rig) {
		r.create("t", []int32{1, 2})
		r.brokers[1].stop()
		r.settle()
		r.reassign("t", 2)
		r.brokers[1].start()
		r.verify()
		r.equal("the moved log exists", r.brokers[1].hasLog("t-0"), false)
	})
}

// One story is told once for each of its writes, with the controller dying, or losing the reply, at that one.
func TestFailureAtEveryWrite(t *testing.T) {
	for _, crash := range []bool{true, false} {
		for n, reached := int32(1), true; reached && !t.Failed(); n++ {
			run(t, func(r *rig) {
				r.Logf("crash: %v, at write %d", crash, n)
				first := r.addCandidate()
				first.crash.Store(crash)
				first.writesLeft.Store(n)
				time.Sleep(time.Second)
				r.create("t", []int32{1, 2}, []int32{2, 1})
				r.reassign("t", 3, 2)
				r.want("t-0", "leader 1 isr [1 2] of [3 2 1]")
				r.brokers[1].alterISR("t", 0, 1, 2, 3)
				r.want("t-0", "leader 3 isr [2 3] of [3 2]")
				r.brokers[2].stop()
				r.want("t-1", "leader 1 isr [1] of [2 1]")
				r.verify()
				r.equal("the config", string(r.tree()["/config/topics/t"].Data),
					`{"version":1,"config":{"cleanup.policy":"compact"}}`)
				r.delete("t")
				r.equal("creating it too early", r.create("t", []int32{1}), kerr.TopicAlreadyExists)
				r.brokers[2].start()
				r.verify()
				r.equal("something is left", r.exists("/brokers/topics/t") || r.exists("/config/topics/t") ||
					r.exists("/admin/delete_topics/t"), false)
				for _, b := range r.brokers {
					b.locked(func() { r.equal("logs on "+b.host(), b.logs, "map[]") })
				}
				if reached = first.writesLeft.Load() <= 0; !reached && n < 20 {
					r.t.Fatalf("only %d writes were counted", n)
				}
			})
		}
	}
}

func TestTreeAlwaysReloadsToTheImage(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, func(r *rig) {
				random := rand.New(rand.NewPCG(seed, 0))
				r.config.Protocol, r.config.Controller.Unclean = []int{28, 39}[seed%2], seed%3 == 0
				for step := range 100 {
					if r.randomStep(random); step%5 == 4 {
						r.verify()
					}
				}
			})
		})
	}
}

func (r *rig) randomStep(random *rand.Rand) {
	topic, b := fmt.Sprint("t", random.IntN(3)), r.brokers[1+random.Int32N(3)]
	replicas := []int32{1, 2, 3}
	random.Shuffle(3, func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	action := random.IntN(16)
	r.Logf("action %d on %s, %s, %v", action, topic, b.host(), replicas)
	switch action {
	case 0, 1:
		r.create(topic, replicas[:2], replicas[1:])
	case 2:
		if path := znode.TopicPath(topic); !r.exists(path) {
			r.put(path, fmt.Sprintf(`{"partitions":{"0":[%d]}}`, b.id))
		}
	case 3:
		r.delete(topic)
	case 4, 5:
		r.reassign(topic, append([]int32(nil), replicas[:random.IntN(4)]...)...) // None cancels.
	case 6:
		r.call(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 3}}})
	case 7:
		r.call(&kmsg.ElectLeadersRequest{})
		r.call(&kmsg.AllocateProducerIDsRequest{BrokerID: b.id, BrokerEpoch: b.epoch})
	case 8:
		if random.IntN(2) == 0 {
			r.call(&kmsg.ControlledShutdownRequest{BrokerID: b.id, BrokerEpoch: b.epoch})
		}
		b.stop()
	case 9, 10:
		b.stop()
		b.start()
	case 11, 12:
		c := r.active()
		c.crash.Store(action == 11)
		c.writesLeft.Store(1 + random.Int32N(6))
	default:
		if p := r.settle().Topic(topic).Partition(0); p != nil && p.Leader >= 0 {
			r.brokers[int32(p.Leader)].alterISR(topic, 0, slices.DeleteFunc(replicas, func(id int32) bool {
				return !slices.Contains(p.Replicas, znode.NodeID(id)) || action == 13 && id == b.id
			})...)
		}
	}
}
