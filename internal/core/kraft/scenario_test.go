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
)

// TestScenarios plays testdata/*.txt: a few cores, whose messages wait until the scenario delivers them.
// Rewrite the expected output with -rewrite, and review it as a diff.
//
//	new voters=(1,2,3) observers=(4)   a fresh cluster; logged: its voter set is in the log (KIP-853)
//	expire N                           let node N's timers run until its state changes
//	tick D                             let the time D pass for everybody
//	pass A B D                         let the time D pass for A and B alone, who hear each other
//	deliver [A B]                      deliver what A has for B, or everything, until nothing is left
//	drop [A B]                         lose it instead
//	append N words...                  node N, as leader, appends a batch for each word
//	snapshot N, trim N                 node N snapshots at its high watermark; and cuts its log there
//	lose-snapshots N                   without N's core knowing; spoil-snapshots N: they arrive broken
//	fail A B [unsupported]             A's requests to B get no answer
//	resign N, shutdown N
//	restart N [port=P] [stateless]     keeps the disk alone, or not even the election; listens on P from now on
//	describe N                         asks N how the replicas are
//	state
//
// new also takes controllers=(4), observers that could vote, and the flags auto-join and fast-failover; fail
// takes refused and foreign (another cluster id). With brief, a command prints only notes and what an operator
// is told. For changes of the voters see operate.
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
	t     *testing.T
	now   time.Time
	nodes []*scNode
	wires []wire
	out   strings.Builder
}

type scNode struct {
	core *Core
	cfg  Config
	disk Loaded
	logs []Batch
	tag  uint64
	held map[uint64]wire
	snap map[SnapshotID][]byte
	part []byte
	told []Control // of the snapshot that the log starts at
	bad  bool      // no snapshot that arrives can be used
}

// wire is a message under way.
type wire struct {
	from, to ID
	req      *Send
	resp     Response
	tag      uint64
}

// between is the messages from one node to another, or all.
func between(ids []ID) func(wire) bool {
	return func(w wire) bool { return len(ids) == 0 || w.from == ids[0] && w.to == ids[1] }
}

func (s *scenario) node(id ID) *scNode {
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
		by, err := time.ParseDuration(words[0])
		if err != nil {
			s.t.Fatal(err)
		}
		s.now = s.now.Add(by)
		for _, n := range s.nodes {
			s.step(n, nil)
		}
	case "deliver":
		s.deliver(ids)
	case "pass":
		s.pass(ids, words[0])
	case "drop":
		s.wires = slices.DeleteFunc(s.wires, between(ids))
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
		id := SnapshotID{st.HighWatermark, st.Log.endOf(st.Epoch).Epoch}
		n.snap[id] = []byte("snapshot " + id.String())
		s.step(n, Taken{id})
	case "trim":
		n := s.node(ids[0])
		at, _ := n.core.log.latest()
		n.logs = slices.DeleteFunc(n.logs, func(b Batch) bool { return b.Last < at.Offset })
		s.step(n, Trimmed{at.Offset})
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
		s.state()
	default:
		s.trouble(d, ids)
	}
}

// trouble runs the commands for what goes wrong or ends.
func (s *scenario) trouble(d *datadriven.TestData, ids []ID) {
	n := s.node(ids[0])
	switch d.Cmd {
	case "lose-snapshots":
		n.snap = map[SnapshotID][]byte{}
	case "spoil-snapshots":
		n.bad = true
	case "fail":
		for _, w := range s.wires {
			if between(ids)(w) && w.req != nil {
				s.step(n, failure(d, w.tag))
			}
		}
		s.wires = slices.DeleteFunc(s.wires, between(ids))
	case "resign":
		s.step(n, Resign{n.core.epoch})
	case "shutdown":
		s.step(n, Shutdown{})
		fmt.Fprintf(&s.out, "quiet: %t\n", n.core.Quiet())
	case "quiet":
		fmt.Fprintln(&s.out, n.core.Quiet())
	default:
		s.operate(d, ids)
	}
}

func failure(d *datadriven.TestData, tag uint64) Input {
	if d.HasArg("foreign") {
		return Answered{Tag: tag, Body: &FetchResponse{Status: Status{Top: WrongClusterID}}}
	}
	return Failed{Tag: tag, Unsupported: d.HasArg("unsupported"), Refused: d.HasArg("refused")}
}

// operate runs an operator's commands.
//
//	add-voter N M, remove-voter N M   asks N to add or remove M
//	read N, transfer N M              asks N for a linearizable read; to hand over to M
//	upgrade N                         asks N to raise kraft.version
//	wipe N                            restarts N with an empty disk and a new directory id
func (s *scenario) operate(d *datadriven.TestData, ids []ID) {
	n, subject := s.node(ids[0]), s.node(ids[len(ids)-1]).core.self()
	ask := func(r Request) {
		n.tag++
		n.held[n.tag] = wire{from: NoID}
		s.step(n, Received{Tag: n.tag, Body: r})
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
		s.say(n, "error: %v", n.core.UpgradeVersion(s.now, false))
		s.flush(n)
	case "wipe":
		*n = scNode{cfg: n.cfg, disk: Loaded{Election: Election{Leader: NoID, Voted: Key{ID: NoID}}}}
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
		v := Voter{ReplicaKey: Key{ID: ID(id)}, Endpoints: []Endpoint{at(id)}}
		if d.HasArg("logged") {
			v.Dir[0], v.MaxVersion = byte(id), MaxVersion
		}
		set = append(set, v)
	}
	s.nodes, s.wires = nil, nil
	for _, id := range slices.Concat(voters, controllers, observers) {
		n := &scNode{snap: map[SnapshotID][]byte{}}
		n.cfg = Config{
			Self: Key{ID: ID(id), Dir: [16]byte{byte(id)}}, CanVote: !slices.Contains(observers, id),
			AutoJoin: d.HasArg("auto-join"), FastFailover: d.HasArg("fast-failover"),
			Listener:  "CONTROLLER",
			Endpoints: []Endpoint{at(id)}, Static: set, ElectionTimeout: time.Second, BackoffMax: time.Second,
			FetchTimeout: 2 * time.Second, FetchWait: 500 * time.Millisecond, RequestTimeout: 2 * time.Second,
			RetryBackoff: 20 * time.Millisecond, FetchMaxBytes: 1 << 20, SnapshotMaxBytes: 8, Seed: 1,
		}
		n.disk.Election = Election{Leader: NoID, Voted: Key{ID: NoID}}
		if d.HasArg("logged") { // as kafka-storage format writes it
			n.cfg.Static, n.cfg.Bootstrap = nil, []Endpoint{at(voters[0])}
			if slices.Contains(voters, id) {
				n.told = []Control{{Offset: -1, Version: 1}, {Offset: -1, Voters: set, Version: -1}}
			}
		}
		s.nodes = append(s.nodes, n)
		s.restart(n)
	}
}

func (s *scenario) restart(n *scNode) {
	n.held, n.disk.Control = map[uint64]wire{}, slices.Clone(n.told)
	for _, b := range n.logs {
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

// expire jumps from deadline to deadline, for this node alone.
func (s *scenario) expire(n *scNode) {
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
	by, err := time.ParseDuration(d)
	if err != nil {
		s.t.Fatal(err)
	}
	quiet := s.out.String()
	for end := s.now.Add(by); s.now.Before(end); s.now = s.now.Add(100 * time.Millisecond) {
		for i, id := range ids {
			s.step(s.node(id), nil)
			s.deliver([]ID{id, ids[1-i]})
			s.deliver([]ID{ids[1-i], id})
		}
	}
	lines := strings.Count(s.out.String(), "\n") - strings.Count(quiet, "\n")
	s.out.Reset()
	s.out.WriteString(quiet)
	fmt.Fprintf(&s.out, "(%d lines)\n", lines)
}

// deliver is until the fetches that wait for news are all there is.
func (s *scenario) deliver(ids []ID) {
	for range 300 {
		i := slices.IndexFunc(s.wires, between(ids))
		if i < 0 {
			return
		}
		w := s.wires[i]
		s.wires = slices.Delete(s.wires, i, i+1)
		n := s.node(w.to)
		if w.req != nil {
			n.tag++
			n.held[n.tag] = w
			s.step(n, Received{Tag: n.tag, Body: w.req.Body})
		} else {
			s.step(n, Answered{Tag: w.tag, Body: w.resp})
		}
	}
	fmt.Fprintln(&s.out, "there is no end to it")
}

func (s *scenario) step(n *scNode, in Input) {
	n.core.Step(s.now, in)
	s.flush(n)
}

func (s *scenario) say(n *scNode, format string, args ...any) {
	fmt.Fprintf(&s.out, "%d: "+format+"\n", append([]any{n.cfg.Self.ID}, args...)...)
}

func (s *scenario) flush(n *scNode) {
	for {
		e := n.core.Drain()
		if e.Fatal != nil {
			s.say(n, "FATAL %v", e.Fatal)
			return
		}
		if e.Empty() {
			return
		}
		for _, note := range append(e.Notes, e.Warnings...) {
			s.say(n, "%s", note)
		}
		if e.Election != nil {
			n.disk.Election = *e.Election
			s.say(n, "  saves epoch %d leader %d voted %d", e.Election.Epoch, e.Election.Leader, e.Election.Voted.ID)
		}
		for _, op := range e.Disk {
			s.disk(n, op)
		}
		for _, r := range e.Replies {
			s.reply(n, r)
		}
		for _, m := range e.Sends {
			to := m.To
			if to < 0 { // a bootstrap server, whose id nobody knows yet
				id, _ := strconv.Atoi(strings.TrimPrefix(m.At.Host, "host"))
				to = ID(id)
			}
			s.say(n, "  -> %d %s", to, show(m.Body))
			s.wires = append(s.wires, wire{from: n.cfg.Self.ID, to: to, req: &m, tag: m.Tag})
		}
		if len(e.Disk) > 0 {
			n.core.Step(s.now, Synced{n.core.log.End})
		}
	}
}

func (s *scenario) disk(n *scNode, op DiskOp) {
	switch op := op.(type) {
	case Append:
		s.say(n, "  appends %d-%d of epoch %d", op.Batch.Base, op.Batch.Last, op.Batch.Epoch)
		n.logs = append(n.logs, op.Batch)
	case Truncate:
		s.say(n, "  truncates to %d", op.To)
		n.logs = slices.DeleteFunc(n.logs, func(b Batch) bool { return b.Last >= op.To })
	case WritePart:
		s.say(n, "  writes %d bytes at %d of snapshot %v", len(op.Data), op.Position, op.ID)
		n.part = append(n.part[:op.Position], op.Data...)
	case Discard:
		s.say(n, "  discards snapshot %v", op.ID)
	case Install:
		if n.bad {
			s.say(n, "  can't install snapshot %v", op.ID)
			n.core.Step(s.now, Installed{ID: op.ID, Broken: true})
			return
		}
		s.say(n, "  installs snapshot %v: %q", op.ID, n.part)
		n.snap[op.ID], n.logs = n.part, nil
		n.core.Step(s.now, Installed{ID: op.ID})
	}
}

// reply does what a driver does: read what the core named.
func (s *scenario) reply(n *scNode, r Reply) {
	w := n.held[r.Tag]
	delete(n.held, r.Tag)
	switch b := r.Body.(type) {
	case *FetchResponse:
		for _, l := range n.logs {
			if b.Read && l.Base >= b.ReadFrom {
				b.Batches = append(b.Batches, l)
			}
		}
	case *SnapshotResponse:
		if data, ok := n.snap[b.ID]; ok && b.Error == None {
			b.Size = int64(len(data))
			b.Data = data[b.Position:min(b.Size, b.Position+int64(b.MaxBytes))]
		} else if b.Error == None {
			b.Error = SnapshotNotFound
		}
	}
	s.say(n, "  => %d %s", w.from, show(r.Body))
	if w.from != NoID {
		s.wires = append(s.wires, wire{from: n.cfg.Self.ID, to: w.from, resp: r.Body, tag: w.tag})
	}
}

func (s *scenario) state() {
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

func show(body any) string {
	switch m := body.(type) {
	case *VoteRequest:
		kind := "vote"
		if m.Pre {
			kind = "pre-vote"
		}
		return fmt.Sprintf("%s? epoch %d, log ends at %d of epoch %d", kind, m.Epoch, m.End, m.LastEpoch)
	case *VoteResponse:
		return fmt.Sprintf("granted %t%s", m.Granted, m.Status.show())
	case *BeginRequest:
		return fmt.Sprintf("begin: %d leads epoch %d", m.Leader, m.Epoch)
	case *BeginResponse:
		return "begun" + m.Status.show()
	case *EndRequest:
		return fmt.Sprintf("end of %d's epoch %d, next of %v", m.Leader, m.Epoch, keyIDs(m.Successors))
	case *EndResponse:
		return "ended" + m.Status.show()
	case *FetchRequest:
		return fmt.Sprintf("fetch? epoch %d, from %d after epoch %d, hw %d", m.Epoch, m.Offset, m.LastEpoch,
			m.HighWatermark)
	case *FetchResponse:
		return showFetch(m)
	case *SnapshotRequest:
		return fmt.Sprintf("snapshot %v? from %d", m.ID, m.Position)
	case *SnapshotResponse:
		return fmt.Sprintf("snapshot %v, %d of %d bytes at %d%s", m.ID, len(m.Data), m.Size, m.Position,
			m.Status.show())
	case *AddVoterRequest:
		return fmt.Sprint("add voter? ", m.Voter.ID)
	case *RemoveVoterRequest:
		return fmt.Sprint("remove voter? ", m.Voter.ID)
	case *UpdateVoterRequest:
		return fmt.Sprint("update voter? ", m.Voter.Endpoints)
	case *VoterResponse:
		return cmp.Or(m.Message, "voter change") + m.Status.show()
	case *ReadResponse:
		return fmt.Sprintf("read at %d%s", m.HighWatermark, m.Status.show())
	case VersionsRequest:
		return "versions?"
	case *VersionsResponse:
		return fmt.Sprintf("versions %d to %d", m.Min, m.Max)
	case *DescribeResponse:
		out := fmt.Sprintf("hw %d, voters%s, observers%s, at", m.HighWatermark, showReplicas(m.Voters),
			showReplicas(m.Observers))
		for _, v := range m.Nodes {
			out += fmt.Sprintf(" %s:%d", v.Endpoints[0].Host, v.Endpoints[0].Port)
		}
		return out + m.Status.show()
	}
	return fmt.Sprintf("%+v", body)
}

// showReplicas tells of each how far it is, and when it fetched and was caught up, in ms since the start.
func showReplicas(rs []Replica) (out string) {
	at := func(ms int64) int64 { return max(ms-1_000_000, -1) }
	for _, r := range rs {
		out += fmt.Sprintf(" %d:%d (%d, %d)", r.ID, r.End, at(r.LastFetch), at(r.LastCaughtUp))
	}
	return out
}

func showFetch(m *FetchResponse) string {
	out := fmt.Sprintf("%d batches, hw %d", len(m.Batches), m.HighWatermark)
	if m.Diverging != nil {
		out = fmt.Sprintf("diverging: epoch %d ends at %d", m.Diverging.Epoch, m.Diverging.End)
	}
	if m.Snapshot != nil {
		out = fmt.Sprintf("fetch snapshot %v", *m.Snapshot)
	}
	return out + m.Status.show()
}

func (s *Status) show() string {
	out := fmt.Sprintf(" (epoch %d, leader %d)", s.Epoch, s.Leader)
	if s.Error != None {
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
