package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/streams"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// streamsApp drives the group "g" with simulated stream threads. Its topology reads "in" and has the changelog "log".
type streamsApp struct {
	t            *testing.T
	core         *Core
	now          time.Time
	image        *meta.Image
	log          []batch.Record
	refuseAppend bool // The log refuses the records of the next step.
	jobs         pendingJobs
	onlyJobs     bool // No assignment is computed inline.
}

// streamThread simulates a client. It runs the tasks in owned. It starts newly assigned tasks at once, and
// revokes the others only in a later step.
type streamThread struct {
	id, process     string
	instance        *string
	epoch           int32
	owned, assigned streams.Assignment
}

func newStreamsApp(t *testing.T) *streamsApp {
	a := &streamsApp{t: t, now: time.UnixMilli(1e12), image: imageOf(0, nil, nil)}
	a.setTopics(map[string]int32{"in": 4, "log": 4}, 1)
	a.load(nil)
	return a
}

func (a *streamsApp) setTopics(topics map[string]int32, standbys int) {
	a.image = imageOf(a.image.Offset+1, topics, map[string]string{"streams.num.standby.replicas": fmt.Sprint(standbys)})
}

func (a *streamsApp) load(log []batch.Record) {
	cfg := Defaults()
	cfg.Streams.InitialDelay.Default, cfg.Streams.AssignmentInterval.Default = 0, 0
	if a.onlyJobs {
		cfg.MaxInlineCost, cfg.MaxInlineCostAlone = nothingInline, nothingInline
	}
	cfg.CurrentImage = func() *meta.Image { return a.image }
	a.core, a.log = New(cfg, [32]byte{byte(len(log))}), log
	for i, r := range log {
		if err := a.core.Replay(int64(i), -1, 0, r.Key, r.Value); err != nil {
			a.t.Fatal(err)
		}
	}
	a.core.Loaded(a.now)
}

// compactedLog keeps the last record of each key, unless that is a tombstone.
func (a *streamsApp) compactedLog() (kept []batch.Record) {
	last := map[string]int{}
	for i, r := range a.log {
		last[string(r.Key)] = i
	}
	for i, r := range a.log {
		if last[string(r.Key)] == i && r.Value != nil {
			kept = append(kept, r)
		}
	}
	return kept
}

// step runs an input or, if that is nil, the timers.
func (a *streamsApp) step(in Input) (out Output) {
	if in == nil {
		a.core.Tick(a.now)
	} else {
		a.core.Step(a.now, 1, in)
	}
	e := a.jobs.drain(a.core)
	if refuse := a.refuseAppend && len(e.Append) > 0; refuse {
		a.core.Rollback(a.now, 0)
		if a.jobs.drain(a.core); in == nil {
			return nil
		}
		return in.Reject(kerr.CoordinatorNotAvailable)
	}
	a.log = append(a.log, e.Append...)
	a.core.DiscardUndoLog()
	for _, r := range e.Replies {
		out = r.Out
	}
	return out
}

func (a *streamsApp) finishJobs() {
	for len(a.jobs) > 0 {
		a.step(a.jobs.run(a.t, 0))
	}
}

func testTopology() *streams.Topology {
	return streams.NewTopology(record.StreamsTopology{Subtopologies: []record.Subtopology{
		{ID: "0", Sources: []string{"in"}, Changelogs: []record.StreamsTopic{{Name: "log"}}},
	}})
}

func (th *streamThread) heartbeat() *StreamsHeartbeat {
	in := &StreamsHeartbeat{
		Group: "g", Member: th.id, Epoch: th.epoch, Instance: th.instance, ProcessID: &th.process,
		RebalanceTimeout: 30_000, Owned: th.owned.ByRole(nil), Endpoint: &record.StreamsEndpoint{Host: th.process},
	}
	for role := range in.Owned {
		in.Owned[role] = append([]record.TaskIDs{}, in.Owned[role]...)
	}
	if th.epoch == 0 {
		in.Topology = testTopology()
	}
	return in
}

func (a *streamsApp) send(in *StreamsHeartbeat) *StreamsHeartbeatReply {
	return a.step(in).(*StreamsHeartbeatReply)
}

func (th *streamThread) receive(t *testing.T, out *StreamsHeartbeatReply) {
	switch out.Code {
	case kerr.None:
		if th.epoch = out.Epoch; out.Tasks != nil {
			th.assigned = streams.AssignmentOf(out.Tasks)
			th.owned = streams.NewAssignment(slices.Concat(th.owned, th.assigned)) // It revokes only later.
		}
	case kerr.FencedMemberEpoch, kerr.UnknownMemberID, kerr.GroupIDNotFound:
		th.epoch, th.owned, th.assigned = 0, nil, nil
	case kerr.CoordinatorNotAvailable, kerr.UnreleasedInstanceID:
	default:
		t.Fatalf("the heartbeat of %s got %v (%s); want success, or an error that a member recovers from",
			th.id, out.Code, out.Message)
	}
}

// settle lets the threads send heartbeats and adopt their assignments, often enough for any rebalance.
func (a *streamsApp) settle(threads ...*streamThread) {
	for range 8 {
		for _, th := range threads {
			th.receive(a.t, a.send(th.heartbeat()))
			th.owned = th.assigned
		}
		a.finishJobs()
	}
}

func (a *streamsApp) describe() *StreamsDescribed {
	return a.core.onDescribeStreams(&DescribeStreams{Group: "g"}).(*StreamsDescribed)
}

// recordedState formats the state that a new coordinator must recover from the log.
func (a *streamsApp) recordedState() string {
	g := a.core.group("g")
	if g == nil || g.streams == nil {
		return "none"
	}
	s := g.streams
	text := fmt.Sprintln(s.metadata, s.assignmentMetadata, string(s.topology.Encode()), s.target, s.staticMembers, len(s.sessions))
	for m := range s.members.Values() {
		text += fmt.Sprintln(m.id, string(m.Encode()), m.epoch, m.previousEpoch, m.state, m.assigned.ByRole(m.assignedInEpoch),
			m.revoking.ByRole(m.assignedInEpoch))
	}
	return text
}

// checkExclusive checks the invariants on what the threads run. One that the group has removed does not count,
// because its commits are refused.
func (a *streamsApp) checkExclusive(threads []*streamThread) {
	g, seen := a.core.group("g"), map[string]string{}
	for _, th := range threads {
		if g == nil || g.streams.member(th.id) == nil {
			continue
		}
		for _, r := range th.owned {
			keys := []string{fmt.Sprint(th.process, r.Task)}
			if r.Role == streams.Active {
				keys = append(keys, fmt.Sprint(r))
			}
			for _, key := range keys {
				if other, ok := seen[key]; ok && other != th.id {
					a.t.Fatalf("%s and %s both run %s", other, th.id, key)
				}
				seen[key] = th.id
			}
		}
	}
}

func (a *streamsApp) randomStep(r *rand.Rand, th *streamThread) {
	a.refuseAppend = r.IntN(10) == 0
	switch n := r.IntN(40); {
	case n < 20:
		th.receive(a.t, a.send(th.heartbeat()))
	case n < 22: // The reply is lost.
		a.send(th.heartbeat())
	case n < 32:
		th.owned = th.assigned
	case n < 34: // The thread ends, and another one takes its place.
		leave := &StreamsHeartbeat{Group: "g", Member: th.id, Epoch: -1, Instance: th.instance}
		if th.instance != nil && r.IntN(2) == 0 {
			leave.Epoch = staticLeaveEpoch
		}
		a.send(leave)
		if th.id, th.epoch, th.owned, th.assigned = th.id+"'", 0, nil, nil; th.instance != nil {
			th.process = []string{"a", "b"}[r.IntN(2)]
		}
	case n < 36:
		a.now = a.now.Add(time.Duration(r.IntN(35)) * time.Second)
		a.step(nil)
	case n < 38:
		n := r.Int32N(7)
		a.setTopics(map[string]int32{"in": n, "log": n + int32(r.IntN(8)/7)}, r.IntN(3))
	default:
		before := a.recordedState()
		if a.load([][]batch.Record{a.log, a.compactedLog()}[r.IntN(2)]); a.recordedState() != before {
			a.t.Fatalf("before the load:\n%safter it:\n%s", before, a.recordedState())
		}
	}
	a.refuseAppend = false
	if len(a.jobs) > 0 && r.IntN(4) == 0 { // A result comes late, out of order, or to a later coordinator.
		a.step(a.jobs.run(a.t, r.IntN(len(a.jobs))))
	}
	checkJobs(a.t, a.core)
}

func (a *streamsApp) commit(th *streamThread, epoch, partition int32) kerr.Code {
	offsets := []CommitOffset{{Topic: "in", Partition: partition, Offset: 7}}
	return a.step(&Commit{Group: "g", Member: th.id, Generation: epoch, SupportsMemberEpochs: true, Retention: -1, Offsets: offsets}).(*PartitionCodes).Code
}

func TestStreamsCommitsAreFencedByTheEpochOfTheTask(t *testing.T) {
	a := newStreamsApp(t)
	first, second := &streamThread{id: "a", process: "a"}, &streamThread{id: "b", process: "b"}
	a.settle(first)
	old := first.epoch
	a.settle(first, second)
	kept, moved := first.owned[0].Partition, second.owned[0].Partition
	for i, k := range []struct {
		th                         *streamThread
		epoch, parseTopicPartition int32
		want                       kerr.Code
	}{
		{first, first.epoch, kept, kerr.None},
		{first, old, kept, kerr.None},
		{first, old, moved, kerr.StaleMemberEpoch}, // It has that task as a standby now.
		{first, first.epoch + 1, kept, kerr.StaleMemberEpoch},
		{second, old, moved, kerr.StaleMemberEpoch},
		{&streamThread{}, -1, kept, kerr.UnknownMemberID},
	} {
		if got := a.commit(k.th, k.epoch, k.parseTopicPartition); got != k.want {
			t.Errorf("%d: %v, want %v", i, got, k.want)
		}
	}
	a.send(&StreamsHeartbeat{Group: "g", Member: "b", Epoch: -1})
	if a.settle(first); a.commit(first, old, moved) != kerr.StaleMemberEpoch {
		t.Error("a commit from before the task's absence was accepted")
	}
}

func TestAMemberThatDoesNotRevokeIsRemoved(t *testing.T) {
	a := newStreamsApp(t)
	stuck, other := &streamThread{id: "a", process: "a"}, &streamThread{id: "b", process: "b"}
	a.settle(stuck)
	for range 7 {
		a.settle(other)
		a.send(stuck.heartbeat())
		a.now = a.now.Add(5 * time.Second)
	}
	if a.settle(other); len(other.owned) != 4 || len(a.describe().Members) != 1 {
		t.Errorf("the other member owns %d tasks in the group %+v; want 4, as the only member",
			len(other.owned), a.describe())
	}
}

// KAFKA-20254: after compaction the offsets precede the records of the group that replaced the classic one.
func TestEmptyGroupsChangeBetweenClassicAndStreamsWithTheirOffsets(t *testing.T) {
	a, th := newStreamsApp(t), &streamThread{id: "a", process: "a"}
	want := func(kind string) {
		t.Helper()
		a.load(a.compactedLog())
		listed, fetched := a.step(&List{}).(*Listed), a.step(&Fetch{Group: "g", MemberEpoch: -1, All: true}).(*Fetched)
		if len(listed.Groups) != 1 || listed.Groups[0].Type != kind || len(fetched.Offsets) != 1 {
			t.Fatalf("after a reload, List = %+v and Fetch = %+v; want one %s group with one offset",
				listed, fetched, kind)
		}
	}
	join := classicJoin()
	join.Group, join.RequireKnownMemberID = "g", true
	a.commit(&streamThread{}, -1, 0)
	a.settle(th)
	want("streams")
	if out := a.step(join).(*Joined); out.Code != kerr.InconsistentGroupProtocol {
		t.Errorf("a classic member got %v", out.Code)
	}
	if out := a.step(&Delete{Group: "g"}).(*Deleted); out.Code != kerr.NonEmptyGroup {
		t.Errorf("the deletion got %v", out.Code)
	}
	a.now = a.now.Add(time.Minute) // The member expires.
	a.step(join)
	want("classic")
	a.settle(th)
	want("streams")
	a.now = a.now.Add(time.Minute)
	if a.step(&Delete{Group: "g"}); len(a.compactedLog()) > 0 {
		t.Errorf("%d records are left", len(a.compactedLog()))
	}
}

func TestStreamsHeartbeatsThatAreRefusedChangeNothing(t *testing.T) {
	a, th := newStreamsApp(t), &streamThread{id: "a", process: "a", instance: new("i")}
	a.settle(th)
	rejoin := func(in *StreamsHeartbeat) { *in = *(&streamThread{id: "new"}).heartbeat() }
	changes := map[string]func(*StreamsHeartbeat){
		"greater member epoch":       func(in *StreamsHeartbeat) { in.Epoch++ },
		"was fenced by member a":     func(in *StreamsHeartbeat) { in.Member = "x" },
		"Instance id j is unknown":   func(in *StreamsHeartbeat) { in.Instance = new("j") },
		"all must be non-null":       func(in *StreamsHeartbeat) { in.Owned[1] = nil },
		"Task 4 for subtopology 0":   func(in *StreamsHeartbeat) { in.Owned[0][0].Partitions = []int32{4} },
		"longer than":                func(in *StreamsHeartbeat) { in.Endpoint.Host = strings.Repeat("x", 1<<15) },
		"is not UTF-8":               func(in *StreamsHeartbeat) { in.ClientTags = []record.KeyValue{{Key: "\xfe"}, {Key: "\xff"}} },
		"too many owned tasks":       func(in *StreamsHeartbeat) { in.Owned[0][0].Partitions = make([]int32, 200_001) },
		"Streams group h not found":  func(in *StreamsHeartbeat) { in.Group = "h" },
		"instance id is owned by a":  func(in *StreamsHeartbeat) { rejoin(in); in.Instance = new("i") },
		"updates are not supported":  func(in *StreamsHeartbeat) { rejoin(in); in.Topology.Epoch++ },
		"it has no source topic":     func(in *StreamsHeartbeat) { rejoin(in); in.Group, in.Topology.Subtopologies[0].Sources = "h", nil },
		"Topology must be non-null":  func(in *StreamsHeartbeat) { rejoin(in); in.Topology = nil },
		"an undefined partition cou": func(in *StreamsHeartbeat) { rejoin(in); in.Topology.Subtopologies[0].Changelogs[0].Partitions = 1 },
	}
	for _, want := range slices.Sorted(maps.Keys(changes)) {
		in, records := th.heartbeat(), len(a.log)
		changes[want](in)
		if out := a.send(in); !strings.Contains(out.Message, want) || len(a.log) != records || a.core.GroupCount() != 1 {
			t.Errorf("%s: %v, %q, %d new records", want, out.Code, out.Message, len(a.log)-records)
		}
	}
}

func TestStreamsStatusesAndEndpoints(t *testing.T) {
	a := newStreamsApp(t)
	first, second := &streamThread{id: "a", process: "a"}, &streamThread{id: "b", process: "b"}
	want := func(state string, codes ...streams.StatusCode) *StreamsHeartbeatReply {
		t.Helper()
		a.settle(first)
		out := a.send(first.heartbeat())
		equal := slices.EqualFunc(out.Statuses, codes, func(s streams.Status, c streams.StatusCode) bool { return s.Code == c })
		if !equal || a.describe().State != state {
			t.Fatalf("%s with %v", a.describe().State, out.Statuses)
		}
		return out
	}
	a.core.cfg.Streams.InitialDelay.Default = time.Second
	want("Assigning", streams.AssignmentDelayed)
	a.now = a.now.Add(time.Second)
	a.setTopics(nil, 0)
	want("NotReady", streams.MissingSourceTopics)
	a.setTopics(map[string]int32{"in": 2}, 0)
	if out := want("NotReady", streams.MissingInternalTopics); out.MissingTopics[0].Partitions != 2 {
		t.Errorf("the missing topics are %+v; want the first to have 2 partitions", out.MissingTopics)
	}
	a.setTopics(map[string]int32{"in": 2, "log": 2}, 1)
	a.settle(first, second)
	if got := fmt.Sprint(want("Stable").Endpoints); got != "[{a 0 [{in [0]}] [{in [1]}]} {b 0 [{in [1]}] [{in [0]}]}]" {
		t.Error(got)
	}
	a.send(&StreamsHeartbeat{Group: "g", Member: "b", Epoch: -1, RequestsShutdown: true})
	want("Stable", streams.ShutdownApplication)
	a.send(&StreamsHeartbeat{Group: "g", Member: "a", Epoch: -1})
	want("Assigning", streams.AssignmentDelayed)
}

// If a task left the member, the client would drop the state of its in-memory stores.
func TestATaskChangesItsRoleWithoutLeavingTheMember(t *testing.T) {
	a := newStreamsApp(t)
	threads := []*streamThread{{id: "a", process: "a"}, {id: "b", process: "b"}}
	a.settle(threads[0])
	wantAllTasks := func(th *streamThread, threads ...*streamThread) {
		t.Helper()
		for range 5 {
			for _, each := range threads {
				each.receive(t, a.send(each.heartbeat()))
				if each.owned = each.assigned; len(th.assigned) != 4 {
					t.Fatalf("%s has only %v", th.id, th.assigned)
				}
			}
		}
	}
	wantAllTasks(threads[0], threads...)
	a.send(&StreamsHeartbeat{Group: "g", Member: "a", Epoch: -1})
	if wantAllTasks(threads[1], threads[1]); threads[1].assigned[3].Role != streams.Active {
		t.Errorf("the remaining member is assigned %v; want the fourth task to be active",
			threads[1].assigned)
	}
}

// logCompactedDuringLoad returns what a load reads if the log is compacted after it has read n records. All
// tombstones that are the last record of their key stay, as under HoldDeletes.
func (a *streamsApp) logCompactedDuringLoad(n int) (read []batch.Record) {
	last := map[string]int{}
	for i, r := range a.log {
		last[string(r.Key)] = i
	}
	for i, r := range a.log {
		if i < n || last[string(r.Key)] == i {
			read = append(read, r)
		}
	}
	return read
}

func TestARecreatedStreamsGroupDoesNotInheritTheAssignmentEpoch(t *testing.T) {
	a := newStreamsApp(t)
	for i := range 5 {
		a.settle(&streamThread{id: fmt.Sprint(i), process: "a"})
		a.send(&StreamsHeartbeat{Group: "g", Member: fmt.Sprint(i), Epoch: -1})
	}
	beforeDeletion := len(a.log)
	a.step(&Delete{Group: "g"})
	a.core.cfg.Streams.InitialDelay.Default = 3 * time.Second
	th := &streamThread{id: "new", process: "a"}
	a.settle(th)
	a.load(a.logCompactedDuringLoad(beforeDeletion))
	for range 20 {
		a.now = a.now.Add(5 * time.Second)
		a.settle(th)
	}
	if d := a.describe(); len(th.owned) != 4 {
		t.Errorf("%s with %d tasks, group epoch %d, assignment epoch %d",
			d.State, len(th.owned), d.Epoch, d.AssignmentEpoch)
	}
}

// The reply to a join can be lost. The member then joins again with the same member id and instance id.
func TestAStaticStreamsMemberIsNotFencedByItsOwnInstanceID(t *testing.T) {
	a, th := newStreamsApp(t), &streamThread{id: "a", process: "a", instance: new("i")}
	a.send(th.heartbeat())
	out := a.send(th.heartbeat())
	if th.receive(t, out); out.Code != kerr.None || len(th.assigned) != 4 {
		t.Errorf("the second join got %v and the tasks %v, want NONE and 4 tasks", out.Code, th.assigned)
	}
}
