package kraft

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/kalda/kalda/internal/format/kerr"
)

// TestScenarios runs testdata/*.txt on a few cores, whose messages wait until the scenario delivers them.
// Rewrite the expected output with -rewrite, and review it as a diff.
//
//	new voters=(1,2,3)         create a cluster
//	expire N                   run node N's timers until its state changes
//	tick D                     let the time D pass for all nodes
//	pass A B D                 let the time D pass for A and B only, and deliver their messages to each other
//	deliver [A B]              deliver the messages from A to B, or all messages, until none is left
//	drop [A B]                 drop those messages instead
//	fail A B                   fail A's requests to B
//	append N words...          the leader N appends a batch for each word
//	snapshot N                 N takes a snapshot at its high watermark
//	trim N                     N deletes its log below its latest snapshot
//	lose-snapshots N           delete N's snapshots without telling its core
//	corrupt-snapshots N        every snapshot that N fetches is unreadable
//	resign N, shutdown N       give N that input
//	shutdown-complete N        print whether N's shutdown may finish
//	restart N                  restart N from its disk
//	state                      print the state of every node
//
// new also takes observers=(4) for brokers, controllers=(4) for observers that could vote, and the flags
// dynamic (the voter set is in the log, as in KIP-853), auto-join and fast-failover. fail takes the flags
// unsupported, refused and foreign (another cluster id). restart takes port=P for a new address, and
// stateless to lose the quorum-state file. runOperatorCommand lists further commands.
//
// Each output line starts with a node's id. "-> N" is a request to node N, and "=> N" a reply to it, where -1
// is the operator. With the flag brief, a command prints only log messages and replies to the operator.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		s := &scenario{t: t, now: time.Unix(1000, 0)}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.out.Reset()
			s.run(d)
			if d.HasArg("brief") {
				return regexp.MustCompile(`(?m)^\d+:   ([^=]|=> \d).*\n`).ReplaceAllString(s.out.String(), "")
			}
			return s.out.String()
		})
	})
}

type scenario struct {
	t        *testing.T
	now      time.Time
	nodes    []*scenarioNode
	inFlight []message
	out      strings.Builder
}

type scenarioNode struct {
	core             *Core
	cfg              Config
	disk             DiskState
	batches          []Batch
	tag              uint64
	unanswered       map[uint64]message // The requests that await this node's reply, by tag.
	snapshots        map[SnapshotID][]byte
	partialSnapshot  []byte    // The snapshot that is being downloaded.
	snapshotControl  []Control // The control records of the snapshot at which the log starts.
	corruptSnapshots bool      // Every snapshot that this node fetches is unreadable.
}

// message is a request or a response in flight.
type message struct {
	from, to ID
	req      *Send
	resp     Response
	tag      uint64
}

// between selects the messages from ids[0] to ids[1], or all messages if ids is empty.
func between(ids []ID) func(message) bool {
	return func(w message) bool { return len(ids) == 0 || w.from == ids[0] && w.to == ids[1] }
}

func (s *scenario) node(id ID) *scenarioNode {
	for _, n := range s.nodes {
		if n.cfg.Self.ID == id {
			return n
		}
	}
	s.t.Fatalf("no node %d", id)
	return nil
}

func (s *scenario) run(d *datadriven.TestData) {
	var ids []ID
	var words []string
	for _, a := range d.CmdArgs {
		if n, err := strconv.Atoi(a.Key); err == nil {
			ids = append(ids, ID(n))
		} else if a.Key != "brief" {
			words = append(words, a.Key)
		}
	}
	switch d.Cmd {
	case "new":
		s.create(d)
	case "expire":
		s.expire(s.node(ids[0]))
	case "tick":
		duration, err := time.ParseDuration(words[0])
		if err != nil {
			s.t.Fatal(err)
		}
		s.now = s.now.Add(duration)
		for _, n := range s.nodes {
			s.step(n, nil)
		}
	case "deliver":
		s.deliver(ids)
	case "pass":
		s.pass(ids, words[0])
	case "drop":
		s.inFlight = slices.DeleteFunc(s.inFlight, between(ids))
	case "append":
		n := s.node(ids[0])
		for _, w := range words {
			if _, ok := n.core.Append(s.now, [][]byte{[]byte(w)}); !ok {
				fmt.Fprintln(&s.out, "not the leader")
			}
		}
		s.flush(n)
	case "snapshot":
		n := s.node(ids[0])
		st := n.core.State()
		id := SnapshotID{st.HighWatermark, st.Log.endOfEpoch(st.Epoch).Epoch}
		n.snapshots[id] = []byte("snapshot " + id.String())
		s.step(n, SnapshotTaken{id})
	case "trim":
		n := s.node(ids[0])
		at, _ := n.core.log.latestSnapshot()
		n.batches = slices.DeleteFunc(n.batches, func(b Batch) bool { return b.Last < at.Offset })
		s.step(n, LogTrimmed{at.Offset})
	case "restart":
		n := s.node(ids[0])
		for _, a := range d.CmdArgs {
			switch a.Key {
			case "port":
				port, _ := strconv.Atoi(a.Vals[0])
				n.cfg.Endpoints = []Endpoint{{Name: "CONTROLLER", Host: n.cfg.Endpoints[0].Host, Port: uint16(port)}}
			case "stateless":
				n.disk.Election = Election{Leader: NoID, Voted: Key{ID: NoID}}
			}
		}
		s.restart(n)
	case "state":
		s.printState()
	default:
		s.runFaultCommand(d, ids)
	}
}

// runFaultCommand runs the commands that inject a fault or end a leadership.
func (s *scenario) runFaultCommand(d *datadriven.TestData, ids []ID) {
	n := s.node(ids[0])
	switch d.Cmd {
	case "lose-snapshots":
		n.snapshots = map[SnapshotID][]byte{}
	case "corrupt-snapshots":
		n.corruptSnapshots = true
	case "fail":
		for _, w := range s.inFlight {
			if between(ids)(w) && w.req != nil {
				s.step(n, failure(d, w.tag))
			}
		}
		s.inFlight = slices.DeleteFunc(s.inFlight, between(ids))
	case "resign":
		s.step(n, Resign{n.core.epoch})
	case "shutdown":
		s.step(n, Shutdown{})
		fmt.Fprintf(&s.out, "shutdown complete: %t\n", n.core.ShutdownComplete())
	case "shutdown-complete":
		fmt.Fprintln(&s.out, n.core.ShutdownComplete())
	default:
		s.runOperatorCommand(d, ids)
	}
}

func failure(d *datadriven.TestData, tag uint64) Input {
	if d.HasArg("foreign") {
		return IncomingResponse{RequestID: tag, Body: &FetchResponse{TopLevelError: kerr.InconsistentClusterID}}
	}
	return RequestFailed{RequestID: tag, Unsupported: d.HasArg("unsupported"), ConnectionRefused: d.HasArg("refused")}
}

// runOperatorCommand runs the commands of an operator.
//
//	describe N         ask N to describe the quorum
//	add-voter N M      ask N to add the voter M
//	remove-voter N M   ask N to remove the voter M
//	read N             ask N for a linearizable read
//	transfer N M       ask N to transfer the leadership to M
//	upgrade N          ask N to raise kraft.version
//	wipe N             restart N with an empty disk and a new directory id
func (s *scenario) runOperatorCommand(d *datadriven.TestData, ids []ID) {
	n, subject := s.node(ids[0]), s.node(ids[len(ids)-1]).core.selfAsVoter()
	ask := func(r Request) {
		n.tag++
		n.unanswered[n.tag] = message{from: NoID}
		s.step(n, IncomingRequest{RequestID: n.tag, Body: r})
	}
	switch d.Cmd {
	case "describe":
		ask(DescribeRequest{})
	case "read":
		ask(ReadRequest{})
	case "transfer":
		ask(TransferRequest{To: subject.ID})
	case "add-voter":
		ask(&AddVoterRequest{Voter: subject, Timeout: time.Second, AckWhenCommitted: true})
	case "remove-voter":
		ask(&RemoveVoterRequest{Voter: subject.ReplicaKey})
	case "upgrade":
		s.printf(n, "error: %v", n.core.UpgradeVersion(s.now, false))
		s.flush(n)
	case "wipe":
		*n = scenarioNode{cfg: n.cfg, disk: DiskState{Election: Election{Leader: NoID, Voted: Key{ID: NoID}}}}
		n.cfg.Self.Dir[1]++
		s.restart(n)
	default:
		d.Fatalf(s.t, "unknown command")
	}
}

func (s *scenario) create(d *datadriven.TestData) {
	var voters, observers, controllers []int
	d.MaybeScanArgs(s.t, "controllers", &controllers)
	d.ScanArgs(s.t, "voters", &voters)
	if d.HasArg("observers") {
		d.ScanArgs(s.t, "observers", &observers)
	}
	var set []Voter
	at := func(id int) Endpoint { return Endpoint{Name: "CONTROLLER", Host: fmt.Sprint("host", id), Port: 9093} }
	for _, id := range voters {
		v := Voter{ID: ID(id), Endpoints: []Endpoint{at(id)}}
		if d.HasArg("dynamic") {
			v.Dir[0], v.MaxVersion = byte(id), MaxKRaftVersion
		}
		set = append(set, v)
	}
	s.nodes, s.inFlight = nil, nil
	for _, id := range slices.Concat(voters, controllers, observers) {
		n := &scenarioNode{snapshots: map[SnapshotID][]byte{}}
		n.cfg = Config{
			Self: Key{ID: ID(id), Dir: [16]byte{byte(id)}}, CanVote: !slices.Contains(observers, id),
			AutoJoin: d.HasArg("auto-join"), FastFailover: d.HasArg("fast-failover"),
			Listener:  "CONTROLLER",
			Endpoints: []Endpoint{at(id)}, StaticVoters: set, ElectionTimeout: time.Second, ElectionBackoffMax: time.Second,
			FetchTimeout: 2 * time.Second, FetchWait: 500 * time.Millisecond, RequestTimeout: 2 * time.Second,
			RetryBackoff: 20 * time.Millisecond, FetchMaxBytes: 1 << 20, FetchSnapshotMaxBytes: 8, Seed: 1,
		}
		n.disk.Election = Election{Leader: NoID, Voted: Key{ID: NoID}}
		if d.HasArg("dynamic") { // This is what kafka-storage format writes.
			n.cfg.StaticVoters, n.cfg.BootstrapServers = nil, []Endpoint{at(voters[0])}
			if slices.Contains(voters, id) {
				n.snapshotControl = []Control{{Offset: -1, KRaftVersion: 1}, {Offset: -1, Voters: set, KRaftVersion: -1}}
			}
		}
		s.nodes = append(s.nodes, n)
		s.restart(n)
	}
}

func (s *scenario) restart(n *scenarioNode) {
	n.unanswered, n.disk.Control = map[uint64]message{}, slices.Clone(n.snapshotControl)
	for _, b := range n.batches {
		n.disk.Control = append(n.disk.Control, b.Control...)
	}
	if n.core != nil {
		n.disk.Log = n.core.log
	}
	var err error
	if n.core, err = New(n.cfg, n.disk, s.now); err != nil {
		s.t.Fatal(err)
	}
	s.step(n, nil)
}

// expire advances the time from deadline to deadline and steps only this node, until its state changes.
func (s *scenario) expire(n *scenarioNode) {
	role := n.core.role
	for range 100 {
		if at := n.core.Deadline(); at.After(s.now) {
			s.now = at
		}
		s.step(n, nil)
		if n.core.role != role {
			return
		}
	}
	fmt.Fprintln(&s.out, "nothing expires")
}

func (s *scenario) pass(ids []ID, d string) {
	duration, err := time.ParseDuration(d)
	if err != nil {
		s.t.Fatal(err)
	}
	before := s.out.String()
	for end := s.now.Add(duration); s.now.Before(end); s.now = s.now.Add(100 * time.Millisecond) {
		for i, id := range ids {
			s.step(s.node(id), nil)
			s.deliver([]ID{id, ids[1-i]})
			s.deliver([]ID{ids[1-i], id})
		}
	}
	lines := strings.Count(s.out.String(), "\n") - strings.Count(before, "\n")
	s.out.Reset()
	s.out.WriteString(before)
	fmt.Fprintf(&s.out, "(%d lines omitted)\n", lines)
}

// deliver delivers the selected messages, and those that they cause, until none is left. Parked fetches stay
// with the leader.
func (s *scenario) deliver(ids []ID) {
	for range 300 {
		i := slices.IndexFunc(s.inFlight, between(ids))
		if i < 0 {
			return
		}
		w := s.inFlight[i]
		s.inFlight = slices.Delete(s.inFlight, i, i+1)
		s.deliverMessage(w)
	}
	fmt.Fprintln(&s.out, "the nodes never stop sending messages")
}

func (s *scenario) deliverMessage(w message) {
	n := s.node(w.to)
	if w.req != nil {
		n.tag++
		n.unanswered[n.tag] = w
		s.step(n, IncomingRequest{RequestID: n.tag, Body: w.req.Body})
	} else {
		s.step(n, IncomingResponse{RequestID: w.tag, Body: w.resp})
	}
}

func (s *scenario) step(n *scenarioNode, in Input) {
	n.core.Step(s.now, in)
	s.flush(n)
}

func (s *scenario) printf(n *scenarioNode, format string, args ...any) {
	fmt.Fprintf(&s.out, "%d: "+format+"\n", append([]any{n.cfg.Self.ID}, args...)...)
}

func (s *scenario) flush(n *scenarioNode) {
	for {
		e := n.core.Drain()
		if e.Fatal != nil {
			s.printf(n, "FATAL %v", e.Fatal)
			return
		}
		if e.Empty() {
			return
		}
		for _, note := range append(e.InfoMessages, e.Warnings...) {
			s.printf(n, "%s", note)
		}
		if e.Election != nil {
			n.disk.Election = *e.Election
			s.printf(n, "  saves epoch %d leader %d voted %d", e.Election.Epoch, e.Election.Leader, e.Election.Voted.ID)
		}
		for _, op := range e.Disk {
			s.performDiskOp(n, op)
		}
		for _, r := range e.Replies {
			s.reply(n, r)
		}
		for _, m := range e.Sends {
			to := m.To
			if to < 0 { // The id of a bootstrap server follows from its host name.
				id, _ := strconv.Atoi(strings.TrimPrefix(m.Endpoint.Host, "host"))
				to = ID(id)
			}
			s.printf(n, "  -> %d %s", to, formatMessage(m.Body))
			s.inFlight = append(s.inFlight, message{from: n.cfg.Self.ID, to: to, req: &m, tag: m.RequestID})
		}
		if len(e.Disk) > 0 {
			n.core.Step(s.now, LogSynced{n.core.log.End})
		}
	}
}

func (s *scenario) performDiskOp(n *scenarioNode, op DiskOp) {
	switch op := op.(type) {
	case Append:
		s.printf(n, "  appends %d-%d of epoch %d", op.Batch.Base, op.Batch.Last, op.Batch.Epoch)
		n.batches = append(n.batches, op.Batch)
	case Truncate:
		s.printf(n, "  truncates to %d", op.To)
		n.batches = slices.DeleteFunc(n.batches, func(b Batch) bool { return b.Last >= op.To })
	case WriteSnapshotChunk:
		s.printf(n, "  writes %d bytes at %d of snapshot %v", len(op.Data), op.Position, op.ID)
		n.partialSnapshot = append(n.partialSnapshot[:op.Position], op.Data...)
	case DiscardSnapshot:
		s.printf(n, "  discards snapshot %v", op.ID)
	case InstallSnapshot:
		if n.corruptSnapshots {
			s.printf(n, "  cannot install snapshot %v", op.ID)
			n.core.Step(s.now, SnapshotInstalled{ID: op.ID, Corrupt: true})
			return
		}
		s.printf(n, "  installs snapshot %v: %q", op.ID, n.partialSnapshot)
		n.snapshots[op.ID], n.batches = n.partialSnapshot, nil
		n.core.Step(s.now, SnapshotInstalled{ID: op.ID})
	}
}

// reply fills in the records or the snapshot chunk that the core named, as a driver does, and sends the
// reply.
func (s *scenario) reply(n *scenarioNode, r Reply) {
	w := n.unanswered[r.RequestID]
	delete(n.unanswered, r.RequestID)
	switch b := r.Body.(type) {
	case *FetchResponse:
		for _, l := range n.batches {
			if b.NeedsLogRead && l.Base >= b.ReadFrom && l.Last < b.ReadTo {
				b.Batches = append(b.Batches, l)
			}
		}
	case *FetchSnapshotResponse:
		if data, ok := n.snapshots[b.ID]; ok && b.Error == kerr.None {
			b.Size = int64(len(data))
			b.Data = data[b.Position:min(b.Size, b.Position+int64(b.MaxBytes))]
		} else if b.Error == kerr.None {
			b.Error = kerr.SnapshotNotFound
		}
	}
	s.printf(n, "  => %d %s", w.from, formatMessage(r.Body))
	if w.from != NoID {
		s.inFlight = append(s.inFlight, message{from: n.cfg.Self.ID, to: w.from, resp: r.Body, tag: w.tag})
	}
}

func (s *scenario) printState() {
	for _, n := range s.nodes {
		st := n.core.State()
		role := st.Role.String()
		if st.Observer {
			role = "observing " + role
		}
		fmt.Fprintf(&s.out, "%d: %s epoch %d leader %d voted %d log %d-%d epochs %v snapshots %v hw %d\n",
			n.cfg.Self.ID, role, st.Epoch, st.Leader, st.Voted.ID, st.Log.Start, st.Log.End, st.Log.Epochs,
			st.Log.Snapshots, st.HighWatermark)
	}
}

func formatMessage(body any) string {
	switch m := body.(type) {
	case *VoteRequest:
		kind := "Vote"
		if m.PreVote {
			kind = "PreVote"
		}
		return fmt.Sprintf("%s: epoch %d, log end %d, last epoch %d", kind, m.Epoch, m.End, m.LastEpoch)
	case *VoteResponse:
		return fmt.Sprintf("Vote: granted %t%s", m.Granted, m.Status.format())
	case *BeginQuorumEpochRequest:
		return fmt.Sprintf("BeginQuorumEpoch: leader %d, epoch %d", m.Leader, m.Epoch)
	case *BeginQuorumEpochResponse:
		return "BeginQuorumEpoch" + m.Status.format()
	case *EndQuorumEpochRequest:
		return fmt.Sprintf("EndQuorumEpoch: leader %d, epoch %d, successors %v", m.Leader, m.Epoch, keyIDs(m.Successors))
	case *EndQuorumEpochResponse:
		return "EndQuorumEpoch" + m.Status.format()
	case *FetchRequest:
		return fmt.Sprintf("Fetch: epoch %d, offset %d, last epoch %d, hw %d", m.Epoch, m.Offset, m.LastEpoch,
			m.HighWatermark)
	case *FetchResponse:
		return formatFetchResponse(m)
	case *FetchSnapshotRequest:
		return fmt.Sprintf("FetchSnapshot: %v, position %d", m.ID, m.Position)
	case *FetchSnapshotResponse:
		return fmt.Sprintf("FetchSnapshot: %v, %d of %d bytes at %d%s", m.ID, len(m.Data), m.Size, m.Position,
			m.Status.format())
	case *AddVoterRequest:
		return fmt.Sprint("AddVoter: ", m.Voter.ID)
	case *RemoveVoterRequest:
		return fmt.Sprint("RemoveVoter: ", m.Voter.ID)
	case *UpdateVoterRequest:
		return fmt.Sprint("UpdateVoter: ", m.Voter.Endpoints)
	case *VoterResponse:
		return cmp.Or(m.Message, "accepted") + m.Status.format()
	case *ReadResponse:
		return fmt.Sprintf("read at %d%s", m.HighWatermark, m.Status.format())
	case VersionsRequest:
		return "ApiVersions"
	case *VersionsResponse:
		return fmt.Sprintf("ApiVersions: kraft.version %d to %d", m.Min, m.Max)
	case *DescribeResponse:
		out := fmt.Sprintf("DescribeQuorum: hw %d, voters%s, observers%s, endpoints", m.HighWatermark, formatReplicas(m.Voters),
			formatReplicas(m.Observers))
		for _, v := range m.Nodes {
			out += fmt.Sprintf(" %s:%d", v.Endpoints[0].Host, v.Endpoints[0].Port)
		}
		return out + m.Status.format()
	}
	return fmt.Sprintf("%+v", body)
}

// formatReplicas shows each replica's log end offset, and the times of its last fetch and when it was last
// caught up, in ms since the start.
func formatReplicas(rs []Replica) (out string) {
	at := func(ms int64) int64 { return max(ms-1_000_000, -1) }
	for _, r := range rs {
		out += fmt.Sprintf(" %d:%d (%d, %d)", r.ID, r.End, at(r.LastFetch), at(r.LastCaughtUp))
	}
	return out
}

func formatFetchResponse(m *FetchResponse) string {
	out := fmt.Sprintf("Fetch: %d batches, hw %d", len(m.Batches), m.HighWatermark)
	if m.Diverging != nil {
		out = fmt.Sprintf("Fetch: diverging epoch %d ends at %d", m.Diverging.Epoch, m.Diverging.End)
	}
	if m.Snapshot != nil {
		out = fmt.Sprintf("Fetch: use snapshot %v", *m.Snapshot)
	}
	return out + m.Status.format()
}

func (s *Status) format() string {
	out := fmt.Sprintf(" (epoch %d, leader %d)", s.Epoch, s.Leader)
	if s.Error != kerr.None {
		out = fmt.Sprintf(" error %d%s", s.Error, out)
	}
	return out
}

func keyIDs(keys []Key) (ids []ID) {
	for _, k := range keys {
		ids = append(ids, k.ID)
	}
	return ids
}
