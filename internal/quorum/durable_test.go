package quorum

import (
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// ioRecorder is a Store and an Outbox that records the order of the calls to both.
type ioRecorder struct {
	*MemStore
	lines []string
}

func (d *ioRecorder) add(s string) { d.lines = append(d.lines, s) }

func (d *ioRecorder) SaveElection(e kraft.Election) error {
	d.add(fmt.Sprintf("save epoch %d voted %d", e.Epoch, e.Voted.ID))
	return d.MemStore.SaveElection(e)
}

func (d *ioRecorder) Append(b []kraft.Batch) error { d.add("append"); return d.MemStore.Append(b) }
func (d *ioRecorder) Sync() error                  { d.add("sync"); return d.MemStore.Sync() }
func (d *ioRecorder) Reply(r kraft.Reply)          { d.add(fmt.Sprintf("reply %T", r.Body)) }
func (d *ioRecorder) Send(s kraft.Send)            { d.add(fmt.Sprintf("send %T", s.Body)) }

// newVoterEngine returns the engine of node 1 in a static quorum of the given voters.
func newVoterEngine(t *testing.T, d *ioRecorder, voters ...kraft.ID) *Engine {
	t.Helper()
	cfg := kraft.Config{
		Self: kraft.Key{ID: 1}, CanVote: true, Listener: "C", ElectionTimeout: time.Second,
		ElectionBackoffMax: time.Second, FetchTimeout: 2 * time.Second, FetchWait: time.Second,
		RequestTimeout: time.Second, RetryBackoff: time.Millisecond, FetchMaxBytes: 1 << 20,
		FetchSnapshotMaxBytes: 1 << 20, Seed: 1,
	}
	for _, id := range voters {
		cfg.StaticVoters = append(cfg.StaticVoters, kraft.Voter{
			ReplicaKey: kraft.Key{ID: id}, Endpoints: []kraft.Endpoint{{Name: "C", Host: "h", Port: uint16(id)}},
		})
	}
	e, err := NewEngine(EngineConfig{
		Core: cfg, RetentionBytes: -1, Retention: -1, Logger: slog.New(slog.DiscardHandler),
	}, d, newListMachine(), d, time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// If a crash could undo a vote that was sent, the node might vote again for another candidate (Ongaro, Raft,
// section 3.8).
func TestVoteIsDurableBeforeItIsSent(t *testing.T) {
	d := &ioRecorder{MemStore: NewMemStore()}
	e := newVoterEngine(t, d, 1, 2, 3)
	now := time.Unix(0, 0)
	flush := func() {
		t.Helper()
		if err := e.Flush(now); err != nil {
			t.Fatal(err)
		}
	}
	flush()
	d.lines = nil
	e.Step(now, kraft.IncomingRequest{RequestID: 7, Body: &kraft.VoteRequest{
		Epoch: 5, Candidate: kraft.Key{ID: 2}, Voter: kraft.Key{ID: 1},
	}})
	flush()
	want := []string{"save epoch 5 voted 2", "sync", "reply *kraft.VoteResponse"}
	if len(d.lines) < 3 || !slices.Equal(d.lines[:3], want) {
		t.Errorf("operations for a granted vote: %q", d.lines)
	}
	if c := d.MemStore.Crash(0).Election(); c == nil || c.Voted.ID != 2 {
		t.Errorf("after a crash the vote is %+v", c)
	}
}

// What a killed process wrote may be only in the page cache. A voter must sync its log before it reports the
// log's end to a leader.
func TestLoadedLogIsSyncedBeforeAnythingIsSent(t *testing.T) {
	d := &ioRecorder{MemStore: NewMemStore()}
	e := newVoterEngine(t, d, 1, 2, 3)
	if err := e.Flush(time.Unix(0, 0)); err != nil {
		t.Fatal(err)
	}
	i, j := slices.Index(d.lines, "sync"), slices.IndexFunc(d.lines, func(s string) bool {
		return strings.HasPrefix(s, "send")
	})
	if i < 0 || j >= 0 && j < i {
		t.Errorf("%q", d.lines)
	}
}

// A sole voter makes its election and its LeaderChange record durable with one Store.Sync. Syncs are costly
// at startup, because each waits for everything that the previous run left in the page cache.
func TestStartSyncsOnce(t *testing.T) {
	mem := vfs.NewMem()
	n := newSingleVoter(t, mem)
	n.start()
	write(t, n.q, "a", "b")
	n.kill()
	faults := vfs.NewFaults(mem)
	var ops []string
	faults.Watch(func(_ int, op vfs.Op, name string) {
		if op == vfs.OpSync || op == vfs.OpSyncDir {
			ops = append(ops, string(op)+" "+path.Base(name))
		}
	})
	n = newSingleVoter(t, faults)
	n.start()
	faults.Watch(nil)
	defer n.stop()
	if !n.m.leads() {
		t.Fatal("the sole voter does not lead")
	}
	want := []string{
		"syncdir data", "syncdir __cluster_metadata-0", // The killed process may not have synced the log's names.
		"sync quorum-state.tmp", "sync 00000000000000000000.log", "syncdir __cluster_metadata-0",
	}
	if !slices.Equal(ops, want) {
		t.Errorf("%q", ops)
	}
}
