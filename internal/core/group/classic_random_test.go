package group

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
)

// classicSimulation drives a core with random clients of the classic protocol. A twin gets the same inputs
// and must have the same effects, which shows that the core is deterministic.
type classicSimulation struct {
	core, twin *Core
	now        time.Time
	log        []batch.Record
	ref        Ref
	waiting    map[Ref]bool
	ids        []string // all member ids that replies have contained
	generation map[string]int32
}

// TestClassicGroupsRandom checks the package comment's invariants for classic groups after every step.
func TestClassicGroupsRandom(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := Defaults()
		cfg.OffsetsRetention, cfg.RetentionCheckInterval, cfg.ClassicMaxSize = 50*time.Second, 20*time.Second, 4
		m := &classicSimulation{
			core: New(cfg, [32]byte{1}), twin: New(cfg, [32]byte{1}), now: time.UnixMilli(1e12),
			waiting:    map[Ref]bool{},
			generation: map[string]int32{}, ids: []string{"", "nobody"},
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			m.step(t)
			m.check(t)
		}
		m.checkReplay(t, cfg)
	})
}

func (m *classicSimulation) step(t *rapid.T) {
	mark := m.core.Mark()
	if rapid.IntRange(0, 3).Draw(t, "action") == 0 {
		d := rapid.SampledFrom([]time.Duration{
			time.Second, 3 * time.Second, 11 * time.Second,
			time.Minute,
		}).Draw(t, "wait")
		m.now = m.now.Add(d)
		m.core.Tick(m.now)
		m.twin.Tick(m.now)
	} else {
		in := m.input(t)
		m.ref++
		m.waiting[m.ref] = true
		m.core.Step(m.now, m.ref, in)
		m.twin.Step(m.now, m.ref, in)
	}
	m.drain(t, mark, rapid.IntRange(0, 9).Draw(t, "fails") == 0)
}

func (m *classicSimulation) drain(t *rapid.T, mark int, fails bool) {
	e, twin := m.core.Drain(), m.twin.Drain()
	if d := cmp.Diff(e, twin); d != "" {
		t.Fatalf("the same inputs had different effects:\n%s", d)
	}
	for _, r := range e.Replies {
		if !m.waiting[r.Ref] {
			t.Fatalf("request %d answered twice: %+v", r.Ref, r.Out)
		}
		delete(m.waiting, r.Ref)
		if j, ok := r.Out.(*Joined); ok && j.Member != "" {
			m.ids = append(m.ids, j.Member)
		}
	}
	if fails && len(e.Append) > 0 {
		m.core.Rollback(m.now, mark)
		m.twin.Rollback(m.now, mark)
		m.drain(t, m.core.Mark(), false)
		return
	}
	m.log = append(m.log, e.Append...)
	m.core.DiscardUndoLog()
	m.twin.DiscardUndoLog()
}

func (m *classicSimulation) input(t *rapid.T) Input {
	id := rapid.SampledFrom([]string{"g", "h"}).Draw(t, "group")
	member := rapid.SampledFrom(m.ids[max(0, len(m.ids)-6):]).Draw(t, "member")
	generation := int32(-1)
	if g := m.core.group(id); g != nil {
		if len(g.members) > 0 && rapid.IntRange(0, 3).Draw(t, "known") > 0 {
			member = rapid.SampledFrom(g.members).Draw(t, "one").id
		}
		generation = g.generation - int32(rapid.IntRange(0, 5).Draw(t, "late")/5)
	}
	var instance *string
	if i := rapid.SampledFrom([]string{"", "", "", "i", "j"}).Draw(t, "instance"); i != "" {
		instance = &i
	}
	switch rapid.IntRange(0, 12).Draw(t, "api") {
	case 0, 1, 2, 3:
		if rapid.Bool().Draw(t, "new") {
			member = ""
		}
		names := rapid.SampledFrom([]string{"x", "xy", "yx", "y"}).Draw(t, "protocols")
		in := &Join{
			Group: id, Member: member, Instance: instance, SessionTimeout: 10 * time.Second,
			RebalanceTimeout: 30 * time.Second,
			ProtocolType:     "consumer", RequireKnownMemberID: rapid.Bool().Draw(t, "v4"), CanSkipAssignment: true,
		}
		for _, n := range names {
			in.Protocols = append(in.Protocols, Protocol{string(n), encodeSubscription([]string{"t"})})
		}
		return in
	case 4, 5, 6:
		in := &Sync{Group: id, Member: member, Instance: instance, Generation: generation}
		for _, x := range m.ids {
			in.Assignments = append(in.Assignments, Assignment{x, []byte(x)})
		}
		return in
	case 7:
		return &Heartbeat{Group: id, Member: member, Instance: instance, Generation: generation}
	case 8:
		return &Leave{Group: id, Members: []LeaveMember{{Member: member, Instance: instance}}}
	case 9:
		return &Delete{Group: id}
	case 10:
		return &TopicsDeleted{Topics: []string{"u"}}
	}
	if rapid.Bool().Draw(t, "simple") {
		member, generation, instance = "", -1, nil
	}
	in := &Commit{Group: id, Member: member, Instance: instance, Generation: generation, Retention: -1}
	for i := range rapid.IntRange(1, 3).Draw(t, "offsets") {
		in.Offsets = append(in.Offsets, CommitOffset{
			Topic: string("tu"[i%2]), Partition: int32(i),
			Offset: int64(m.ref),
		})
	}
	return in
}

// check verifies the core's internal state, and that every unanswered request is parked.
func (m *classicSimulation) check(t *rapid.T) {
	parked := map[Ref]bool{}
	m.core.groups.Scan(func(id string, g *group) bool {
		m.checkGroup(t, g, parked)
		if g.generation < m.generation[id] && g.generation != 0 {
			t.Fatalf("generation of %s went from %d to %d", id, m.generation[id], g.generation)
		}
		m.generation[id] = g.generation
		return true
	})
	if !maps.Equal(parked, m.waiting) {
		t.Fatalf("waiting %v, parked %v", m.waiting, parked)
	}
	if len(m.core.undo) > 0 {
		t.Fatal("the undo log is not empty")
	}
}

func (m *classicSimulation) checkGroup(t *rapid.T, g *group, parked map[Ref]bool) {
	awaiting, supported, static := 0, map[string]int{}, 0
	for _, x := range g.members {
		if x.joinRef != 0 {
			awaiting++
			parked[x.joinRef] = true
		}
		if x.syncRef != 0 {
			parked[x.syncRef] = true
		}
		if x.joinRef != 0 && x.syncRef != 0 {
			t.Fatalf("%s waits for two replies", x.id)
		}
		for _, p := range x.protocols {
			supported[p.Name]++
		}
		if x.instance != nil {
			static++
			if g.staticMembers[*x.instance] != x {
				t.Fatalf("instance %s does not map to member %s", *x.instance, x.id)
			}
		}
		if g.membersByID[x.id] != x {
			t.Fatalf("%s is missing from membersByID", x.id)
		}
		if !x.sessionTimer.armed() && x.joinRef == 0 && x.syncRef == 0 {
			t.Fatalf("%s has no session", x.id)
		}
		if x.joinRef != 0 && g.state != statePreparing || x.syncRef != 0 && g.state != stateCompleting {
			t.Fatalf("%s has a parked request in the state %v", x.id, g.state)
		}
	}
	if awaiting != g.parkedJoinCount || len(g.membersByID) != len(g.members) || static != len(g.staticMembers) {
		t.Fatalf("%s: the indexes or awaitingJoin disagree with the members", g.id)
	}
	if len(supported) > 0 && !maps.Equal(supported, g.protocolCounts) {
		t.Fatalf("%s: protocols %v, counted %v", g.id, supported, g.protocolCounts)
	}
	if (g.state == stateEmpty) != (len(g.members) == 0) && g.state != statePreparing {
		t.Fatalf("%s: %v with %d members", g.id, g.state, len(g.members))
	}
	if len(g.members) > 0 && g.member(g.leader) == nil {
		t.Fatalf("%s: leader %q is not a member", g.id, g.leader)
	}
	if g.state == statePreparing && !g.joinTimer.armed() {
		t.Fatalf("%s: PreparingRebalance without a join timer", g.id)
	}
}

// checkReplay rebuilds the state from the log. No offset may be lost or restored after its deletion, and
// stable groups must have the same generation and members.
func (m *classicSimulation) checkReplay(t *rapid.T, cfg Config) {
	reloaded := New(cfg, [32]byte{2})
	for i, r := range m.log {
		if err := reloaded.Replay(int64(i), -1, 0, r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	reloaded.Loaded(m.now)
	m.core.groups.Scan(func(id string, g *group) bool {
		replayed := reloaded.group(id)
		if replayed == nil && g.state != stateStable && len(g.offsets) == 0 {
			return true // The group had neither offsets nor a completed generation to lose.
		}
		if replayed == nil {
			t.Fatalf("group %s is lost", id)
		}
		if d := cmp.Diff(g.offsetsAsText(), replayed.offsetsAsText()); d != "" {
			t.Fatalf("offsets of %s:\n%s", id, d)
		}
		if g.state != stateStable {
			return true
		}
		if replayed.state != stateStable || replayed.generation != g.generation || len(replayed.members) != len(g.members) ||
			replayed.leader != g.leader {
			t.Fatalf("group %s: %v %d %d, was stable %d %d", id, replayed.state, replayed.generation, len(replayed.members), g.generation,
				len(g.members))
		}
		for _, x := range g.members {
			if y := replayed.member(x.id); y == nil || string(y.assignment) != string(x.assignment) || replayed.validateMember(x.id,
				x.instance) != kerr.None {
				t.Fatalf("member %s differs after the reload", x.id)
			}
		}
		return true
	})
	if reloaded.GroupCount() > m.core.GroupCount() {
		t.Fatalf("the reload restored %d deleted groups", reloaded.GroupCount()-m.core.GroupCount())
	}
}

func (g *group) offsetsAsText() (out []string) {
	for _, tp := range g.committedPartitions() {
		out = append(out, fmt.Sprint(tp, g.offsets[tp].offset))
	}
	return out
}

// FuzzReplay replays arbitrary records. The core may refuse them, but must keep serving requests.
func FuzzReplay(f *testing.F) {
	f.Add([]byte{0, 1, 0, 1, 'g', 0, 1, 't', 0, 0, 0, 0}, []byte(nil), int64(-1))
	f.Add([]byte{0, 2, 0, 1, 'g'}, []byte{
		0, 3, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0,
		0, 0, 0, 0, 0,
	}, int64(7))
	f.Add([]byte{0, 5, 0, 1, 'g'}, []byte{0, 0}, int64(-1))
	f.Fuzz(func(t *testing.T, key, value []byte, producer int64) {
		c := New(Defaults(), [32]byte{})
		_ = c.Replay(0, producer, 0, key, value)
		_ = c.Replay(1, -1, 0, key, nil)
		_ = c.Replay(2, producer, 0, key, value)
		c.ReplayTxnMarker(producer, true)
		c.Loaded(time.UnixMilli(1))
		c.Step(time.UnixMilli(1e6), 1, &List{})
		for _, g := range c.Drain().Replies[0].Out.(*Listed).Groups {
			c.Step(time.UnixMilli(1e9), 2, &Describe{Group: g.Group})
			c.Step(time.UnixMilli(1e9), 3, &Delete{Group: g.Group})
		}
	})
}

// FuzzEmbedded decodes arbitrary subscriptions and assignments of the embedded consumer protocol.
func FuzzEmbedded(f *testing.F) {
	assigned := encodeAssignment(3, []namedPartitions{{topic: "t", partitions: []int32{0, 2}}, {topic: "u"}})
	f.Add(assigned)
	f.Add([]byte{0, 1, 0, 0, 0, 2, 0, 1, 't', 0, 1, 'u', 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, ok := parseSubscription(b); ok && !slices.IsSorted(s.topics) {
			t.Fatalf("topics %v", s.topics)
		}
		if ts, _, ok := parseAssignment(b); ok && len(b) > 0 {
			again, _, ok := parseAssignment(encodeAssignment(int16(b[1]), ts))
			if !ok || !cmp.Equal(ts, again, cmp.AllowUnexported(namedPartitions{}), cmpopts.EquateEmpty()) {
				t.Fatalf("decoded %v, and %v after encoding it again", ts, again)
			}
		}
	})
}

// A subscription carries the member's rack from version 3 on.
func TestSubscriptionRack(t *testing.T) {
	b := append(encodeSubscription([]string{"t"}), 0, 0, 0, 0, 0, 0, 0, 7, 0, 2, 'r', '1')
	for version, want := range []string{"", "", "", "r1", "r1"} {
		b[1] = byte(version)
		if s, ok := parseSubscription(b); !ok || nullable.ValueOr(s.rack, "") != want {
			t.Errorf("version %d: rack %q, ok %v", version, nullable.ValueOr(s.rack, ""), ok)
		}
	}
	if _, ok := parseSubscription(b[:len(b)-1]); ok {
		t.Error("a truncated rack was accepted")
	}
}
