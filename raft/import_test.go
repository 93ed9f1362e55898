package raft

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func (c *cluster) export(id int) []byte {
	c.Helper()
	var out bytes.Buffer
	_, err := c.nodes[id].Export(c.ctx(), &out)
	c.must(err)
	return out.Bytes()
}

func (c *cluster) importInto(id int, snapshot []byte) error {
	if c.disks[id] == nil {
		c.disks[id] = vfs.NewMem()
	}
	cfg := c.config
	cfg.ID = id
	return importSnapshot(cfg, bytes.NewReader(snapshot), c.disks[id])
}

// exportOf returns the export of a journal with one command.
func exportOf(command string) []byte {
	var out bytes.Buffer
	writeExport(&out, 41, 7, strings.NewReader(`["`+command+`"]`))
	return out.Bytes()
}

func TestExportAndImport(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		large := strings.Repeat("x", 5*chunkBytes)
		c.startLedByOne()
		c.export(2)
		c.propose(1, "a", large)
		snapshot, old := c.export(2), c.nodes[2].Status()
		c.propose(1, "not exported")
		wantError(c, c.importInto(1, snapshot), "locked")
		c.stop(1, 2, 3)
		wantError(c, c.importInto(1, snapshot), "already holds a log")

		c.config.Peers = []Peer{member(4), member(5)}
		c.stored = map[int]*storedJournal{5: {}}
		c.must(c.importInto(4, snapshot))
		c.must(c.importInto(5, snapshot))
		c.start(4, 5)
		c.expect(5, "a", large)
		if s := c.nodes[5].Status(); s.AppliedIndex <= old.AppliedIndex || s.Term <= old.Term || !s.IsVoter {
			c.Errorf("%+v does not continue %+v", s, old)
		}
		c.propose(4, "b")
		c.stop(4, 5)
		c.config.Peers = append(c.config.Peers, member(6))
		c.start(4, 5, 6)
		c.must(c.nodes[4].AddVoter(c.ctx(), member(6)))
		for id := 4; id <= 6; id++ {
			c.expect(id, "a", large, "b")
		}
	})
}

func TestExportReportsFailures(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		failure := errors.New("broken")
		c.template.onWrite = func(io.Writer) error { return failure }
		c.start(1)
		_, err := c.nodes[1].Export(c.ctx(), io.Discard)
		wantError(c, err, "export", failure)
		failure = nil
		r, w := io.Pipe()
		r.Close()
		_, err = c.nodes[1].Export(c.ctx(), w)
		wantError(c, err, "export", io.ErrClosedPipe)
		c.stop(1)
		_, err = c.nodes[1].Export(c.ctx(), io.Discard)
		wantError(c, err, "export", ErrClosed)
	})
}

func TestExportDoesNotUseAnOlderSnapshotInProgress(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		c.config.SnapshotBytes = 1000
		c.template.onWrite = func(io.Writer) error { time.Sleep(time.Second); return nil }
		c.start(1)
		c.propose(1, strings.Repeat("x", 1000), "next", "latest")
		if !bytes.Contains(c.export(1), []byte("latest")) {
			c.Error("the export lacks a committed command")
		}
	})
}

func TestDamagedImportStartsNoCluster(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		good := exportOf("a")
		for i := range good {
			changed := slices.Clone(good)
			changed[i] ^= 0x80
			for _, bad := range [][]byte{changed, good[:i], slices.Concat(good, good[i:])} {
				wantError(c, c.importInto(1, bad), "snapshot")
				wantError(c, c.open(1), "repeat it")
			}
		}
		c.must(c.importInto(1, good))
		c.start(1)
		c.expect(1, "a")
	})
}

func FuzzReadExport(f *testing.F) {
	const stored = "kalda-raft\x00\x01\x00\x00\x00\x00\x00\x00\x00\x29\x00\x00\x00\x07" + `["a"]`
	if got := exportOf("a"); string(got[:len(got)-32]) != stored {
		f.Fatalf("the format has changed: %q", got)
	}
	f.Add(exportOf("a"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var state, again bytes.Buffer
		s, err := readExport(bytes.NewReader(data), int64(len(data)), &state)
		if err != nil {
			return
		}
		if err := writeExport(&again, s.Index, s.Term, &state); !bytes.Equal(again.Bytes(), data) {
			t.Errorf("the export does not survive encoding: %v", err)
		}
	})
}
