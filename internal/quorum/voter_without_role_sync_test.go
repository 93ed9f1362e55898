package quorum

import (
	"errors"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// fetchRecorder is an Outbox that keeps the offset of the last Fetch.
type fetchRecorder struct{ offset kraft.Offset }

func (*fetchRecorder) Reply(kraft.Reply) {}

func (r *fetchRecorder) Send(s kraft.Send) {
	if fetch, ok := s.Body.(*kraft.FetchRequest); ok {
		r.offset = fetch.Offset
	}
}

// A leader counts a voter's fetches even if that voter was restarted without the controller role.
func TestVoterReportsOnlyDurableRecordsAfterKill(t *testing.T) {
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	open := func(fsys vfs.FS) *diskStore {
		cfg := Config{Dir: "/data", FS: fsys}
		cfg.setDefaults()
		s, err := openDiskStore(&cfg)
		check(err)
		return s
	}
	for _, canVote := range []bool{true, false} {
		disk, now := vfs.NewMem(), time.Unix(0, 0)
		killed := open(disk)
		data, err := batch.Build(nil, batch.MetaWithoutProducer(0, 1, 0), []batch.Record{{Value: []byte("v")}})
		check(err, killed.SaveElection(kraft.Election{Epoch: 1, Leader: 2, Voted: kraft.Key{ID: kraft.NoID}}),
			killed.Sync(), killed.Append([]kraft.Batch{{Data: data}}))

		cfg := VoterConfig(1, 2, 3)
		cfg.Core.CanVote = canVote
		var sent fetchRecorder
		e, err := NewEngine(cfg, open(disk), newListMachine(), &sent, now)
		check(err)
		check(e.Flush(now))
		if end := open(disk.AfterPowerLoss(0)).log.EndOffset(); sent.offset != 1 || end != 1 {
			t.Errorf("CanVote=%v: fetched from offset %d; after a power loss the log ends at %d", canVote, sent.offset, end)
		}
	}
}
