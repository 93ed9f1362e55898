package canstop

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/format/ident"
)

var orders = ident.TopicPartition{Topic: "orders", Partition: 0}

func seesAll(string) bool { return true }

func quorumOf(voters, members int64) *Quorum {
	q := &Quorum{Current: map[int64]bool{}, NotReady: map[int64]bool{}}
	for id := int64(1); id <= members; id++ {
		q.Membership.Members = append(q.Membership.Members, zab.Member{ID: id, Observer: id > voters, Weight: 1})
		q.Current[id] = true
	}
	return q
}

// healthy returns five brokers that all vote, with one partition that is led by its first replica.
func healthy(minISR int, replicas ...int32) *Cluster {
	c := &Cluster{
		Quorum: quorumOf(5, 5), Brokers: map[int32]*Broker{}, Moves: map[ident.TopicPartition]Move{}, SeesAnyTopic: true,
	}
	for id := range int32(5) {
		c.Brokers[id+1] = &Broker{
			Partitions: map[ident.TopicPartition]Partition{orders: {replicas[0], replicas, replicas, minISR}},
			FirstEnds:  map[ident.TopicPartition]int64{orders: 7}, LastEnds: map[ident.TopicPartition]int64{orders: 7},
		}
	}
	return c
}

func want(t *testing.T, v Verdict, canStop bool, text string) {
	t.Helper()
	if got := v.Text(seesAll); v.CanStop() != canStop || !strings.Contains(got, text) {
		t.Errorf("got %q, want %v with %q", got, canStop, text)
	}
}

func TestCluster_CountsOnlyProvenReplicas(t *testing.T) {
	for text, fault := range map[string]func(*Cluster){
		"is down":                 func(c *Cluster) { delete(c.Brokers, 3) },
		"does not answer":         func(c *Cluster) { c.Brokers[3] = nil },
		"cannot be reached":       func(c *Cluster) { c.Brokers[3].Unreachable = true },
		"is not ready":            func(c *Cluster) { c.Brokers[3].NotReady = true },
		"does not keep up":        func(c *Cluster) { c.Quorum.Current[3] = false },
		"does not keep up with t": func(c *Cluster) { c.Quorum, c.Brokers[3].CutOff = nil, true },
		"does not serve":          func(c *Cluster) { c.Brokers[3].LastEnds = nil },
		"is behind":               func(c *Cluster) { c.Brokers[3].LastEnds[orders] = 6 },
		"cannot fetch":            func(c *Cluster) { c.Brokers[3].CannotReach = []int32{2} },
		"is out of sync": func(c *Cluster) { // Only one broker knows it yet.
			p := c.Brokers[2].Partitions[orders]
			p.ISR = []int32{1, 2}
			c.Brokers[2].Partitions[orders] = p
		},
	} {
		for minISR := 1; minISR <= 3; minISR++ {
			c := healthy(minISR, 1, 2, 3)
			want(t, c.Decide(1), true, "")
			fault(c)
			want(t, c.Decide(3), true, "")
			if minISR == 1 {
				want(t, c.Decide(1), true, "")
			} else {
				want(t, c.Decide(1), false, "broker 3 "+text)
			}
		}
	}
}

func TestCluster_NamesWhatHasNoRedundancy(t *testing.T) {
	want(t, healthy(2, 1).Decide(1), true, "only replica is offline during the stop (1 partition of orders)")
	want(t, healthy(2, 1, 2).Decide(1), true, "needs every replica")
}

// moving returns a cluster in which a reassignment adds broker 5, which has not caught up.
func moving(minISR int, from []int32, removing ...int32) *Cluster {
	c := healthy(minISR, from...)
	c.Moves[orders] = Move{Adding: []int32{5}, Removing: removing}
	for _, b := range c.Brokers {
		b.Partitions[orders] = Partition{from[0], append([]int32{5}, from...), from, minISR}
	}
	return c
}

func TestCluster_AStopMustBeSafeBeforeAndAfterAMove(t *testing.T) {
	c := moving(2, []int32{1, 2, 3}, 3)
	for _, node := range []int32{1, 2, 3, 5} {
		want(t, c.Decide(node), true, "")
	}
	c.Brokers[3] = nil
	want(t, c.Decide(1), false, "broker 3 does not answer")

	c = moving(2, []int32{1, 2, 3, 4}, 3, 4)
	c.Brokers[2] = nil
	want(t, c.Decide(1), false, "a reassignment removes")

	want(t, moving(2, []int32{1, 2}).Decide(1), false, "a reassignment is under way")
	want(t, moving(2, []int32{1, 2}, 2).Decide(1), true, "needs every replica")
	want(t, moving(1, []int32{1}, 1).Decide(1), true, "only replica")
}

func TestCluster_SaysNoOnPartialKnowledge(t *testing.T) {
	want(t, healthy(0, 1, 2, 3).Decide(1), false, "unknown")
	for _, hide := range []func(*Cluster){
		func(c *Cluster) { c.Brokers[1].HiddenTopics = true },
		func(c *Cluster) { c.Brokers[1], c.SeesAnyTopic = nil, false },
		func(c *Cluster) { c.Brokers[1], c.Brokers[2].HiddenTopics = nil, true },
		func(c *Cluster) { clear(c.Quorum.Current) },
	} {
		c := healthy(1, 1, 2, 3)
		hide(c)
		want(t, c.Decide(1), false, "cannot tell")
	}
	empty := Cluster{Brokers: map[int32]*Broker{1: {}}, SeesAnyTopic: true}
	want(t, empty.Decide(9), false, "no node 9")
}

func TestQuorum_EverySetOfVoters(t *testing.T) {
	for voters := int64(1); voters <= 6; voters++ {
		for set := range 1 << voters {
			q := quorumOf(voters, 7)
			var others int64
			for id := int64(1); id <= voters; id++ {
				q.Current[id] = set>>(id-1)&1 == 1
				if id != 1 && q.Current[id] {
					others++
				}
			}
			want(t, q.Decide(1), 2*others > voters || others == voters-1, "")
		}
	}
	want(t, quorumOf(2, 2).Decide(1), true, "by design")
	q := quorumOf(3, 4)
	q.NotReady[2] = true
	want(t, q.Decide(1), false, "voter 2 is not ready")
	want(t, q.Decide(4), true, "")
	want(t, q.Decide(5), false, "no node 5")
	q.Membership.Members[2].Weight = 3
	want(t, q.Decide(1), true, "")
}

func TestVerdict_TextIsBoundedAndHidesTopics(t *testing.T) {
	texts := map[ident.TopicPartition]string{}
	for i := range 30 {
		texts[ident.TopicPartition{Topic: fmt.Sprint("secret", i), Partition: 0}] = "a"
		texts[ident.TopicPartition{Topic: "secret", Partition: int32(i)}] = fmt.Sprint("b", i)
	}
	v := Verdict{Obstacles: groupByText(texts)}
	want(t, v, false, "and 20 more)")
	want(t, v, false, "- 11 more")
	if text := v.Text(func(string) bool { return false }); strings.Contains(text, "secret") {
		t.Error(text)
	}
}

func TestQuorum_MustSurviveUnderEachListOfMembers(t *testing.T) {
	views := []*Quorum{quorumOf(3, 3), quorumOf(4, 4)}
	want(t, DecideForAll(views, 2), true, "")
	want(t, DecideForAll(views, 5), false, "no node 5")
	views[1].Current[4] = false
	want(t, DecideForAll(views, 4), true, "")
	want(t, DecideForAll(views, 2), false, "voter 4 is down")
	want(t, DecideForAll(views[:1], 2), true, "")
}

func TestQuorum_TwoVotersDoNotBlockAChangeOfMembers(t *testing.T) {
	views := []*Quorum{quorumOf(2, 2), quorumOf(3, 3)}
	want(t, DecideForAll(views, 1), true, "no quorum while this voter is stopped")
	views[1].Current[3] = false
	want(t, DecideForAll(views, 1), false, "voter 3 is down")
	// The new servers are a quorum by themselves, and may never have had the data.
	want(t, DecideForAll([]*Quorum{quorumOf(1, 1), quorumOf(3, 3)}, 1), false, "disagree")
	want(t, DecideForAll([]*Quorum{quorumOf(2, 2), quorumOf(5, 5)}, 1), false, "disagree")
	want(t, DecideForAll([]*Quorum{quorumOf(3, 3), quorumOf(7, 7)}, 1), false, "disagree")
}

func TestVerdict_AFailingRestartIsNoObstacle(t *testing.T) {
	want(t, Verdict{Restart: RestartFails}, true, "warning: it would not work after a restart")
}

func TestVerdict_ForRestart(t *testing.T) {
	want(t, Verdict{Restart: RestartFails}.ForRestart(false), false, "- it would not work after a restart")
	want(t, Verdict{Restart: RestartWorks}.ForRestart(true), true, "")
	want(t, Verdict{}.ForRestart(true), false, "cannot tell")
	if v := (Verdict{}).ForRestart(false); !v.CanStop() || len(v.Remarks) != 1 {
		t.Errorf("ForRestart() = %+v for a node that does not say; want a yes with a remark", v)
	}
}
