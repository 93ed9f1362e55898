package quorum_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/quorum"
	"github.com/kalda/kalda/internal/quorum/quorumtest"
)

// ioRecorder is a Store and an Outbox that records the order of the calls to both.
type ioRecorder struct {
	*quorumtest.MemStore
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
func newVoterEngine(t *testing.T, d *ioRecorder, voters ...kraft.ID) *quorum.Engine {
	t.Helper()
	e, err := quorum.NewEngine(quorum.VoterConfig(voters...), d, quorum.NewListMachine(), d, time.Unix(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// If a crash could undo a vote that was sent, the node might vote again for another candidate (Ongaro, Raft,
// section 3.8).
func TestVoteIsDurableBeforeItIsSent(t *testing.T) {
	d := &ioRecorder{MemStore: quorumtest.NewMemStore()}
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
	d := &ioRecorder{MemStore: quorumtest.NewMemStore()}
	e := newVoterEngine(t, d, 1, 2, 3)
	if err := e.Flush(time.Unix(0, 0)); err != nil {
		t.Fatal(err)
	}
	i, j := slices.Index(d.lines, "sync"), slices.IndexFunc(d.lines, func(s string) bool {
		return strings.HasPrefix(s, "send")
	})
	if i < 0 || j >= 0 && j < i {
		t.Errorf("Flush() did %q; want a sync before any send", d.lines)
	}
}
