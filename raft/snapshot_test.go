package raft

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

const logDir = "/var/lib/raft/__cluster_metadata-0/"

func (c *cluster) files(id int, suffix string) (count int, size int64) {
	entries, _ := c.disks[id].ReadDir(logDir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) {
			count, size = count+1, size+info.Size()
		}
	}
	return count, size
}

func TestSnapshotsBoundTheLog(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.config.SnapshotBytes, c.config.SegmentBytes = 1000, 500
		c.startLedByOne()
		c.stop(3)
		c.propose(1, numbered(200)...)
		time.Sleep(time.Second)
		snapshots, _ := c.files(1, ".checkpoint")
		if _, size := c.files(1, ".log"); snapshots != 3 || size > 3000 { // two, and the initial voters
			c.Errorf("%d snapshots and %d bytes of log remain", snapshots, size)
		}
		c.start(3)
		c.expect(3, numbered(200)...)
		c.stop(1, 2, 3)
		c.start(1, 3)
		c.expect(3, numbered(200)...)
	})
}

func TestSnapshotStreamsWhileCommitsGoOn(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		payload := make([]byte, 3<<20+17)
		rand.NewChaCha8([32]byte{}).Read(payload)
		c.config.SnapshotInterval = 10 * time.Second
		c.template.onWrite = func(w io.Writer) error {
			_, err := w.Write(payload)
			time.Sleep(5 * time.Second)
			return err
		}
		c.template.onRestore = func(r io.Reader) error {
			got, err := io.ReadAll(r)
			if !bytes.Equal(got, payload) {
				c.Errorf("Restore got %d other bytes", len(got))
			}
			return err
		}
		c.start(1)
		c.propose(1, "before")
		status := c.nodes[1].Status
		time.Sleep(11 * time.Second)
		c.propose(1, "during")
		c.expect(1, "before", "during")
		if _, size := c.files(1, ".part"); size < int64(len(payload))-512<<10 || status().SnapshotIndex != 0 {
			c.Errorf("%d bytes are on disk while the snapshot is written; %+v", size, status())
		}
		time.Sleep(5 * time.Second)
		c.config.Peers = append(c.config.Peers, member(2))
		c.start(2)
		if c.expect(2, "before", "during"); c.states[2].restores != 1 {
			c.Error("the new member did not restore the snapshot")
		}
	})
}

func TestFailedSnapshotIsDiscarded(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		var writes atomic.Int32
		c.config.SnapshotInterval = time.Second
		c.template.onWrite = func(io.Writer) error {
			writes.Add(1)
			return errors.New("broken")
		}
		c.start(1)
		c.faults[1].Fail(vfstest.OpOpen, ".part", 1, vfstest.Fault{Err: syscall.ENOSPC})
		for _, command := range numbered(3) {
			c.propose(1, command)
			time.Sleep(2 * time.Second)
		}
		if parts, _ := c.files(1, ".part"); parts != 0 || writes.Load() != 3 || c.nodes[1].Status().SnapshotIndex != 0 {
			c.Errorf("%d writes left %d files; %+v", writes.Load(), parts, c.nodes[1].Status())
		}
		c.stop(1)
		c.start(1)
		c.expect(1, numbered(3)...)
	})
}

func TestRestoreAndCloseAbortASnapshot(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.config.SnapshotBytes = 1000
		c.start(1, 2)
		var writing atomic.Bool
		c.template.onWrite = func(w io.Writer) (err error) {
			writing.Store(true)
			defer writing.Store(false)
			for ; err == nil; time.Sleep(time.Second) {
				_, err = w.Write(make([]byte, chunkBytes))
			}
			return err
		}
		c.template.onRestore = func(io.Reader) error {
			if writing.Load() {
				return errors.New("a snapshot is being written")
			}
			return nil
		}
		c.start(3)
		c.must(c.nodes[1].TransferLeadership(c.ctx(), 1))
		c.read(3)
		c.propose(1, numbered(20)...)
		c.net.Isolate(host(3))
		c.propose(1, numbered(100)...)
		c.net.Heal()
		c.read(3)
		c.propose(1, numbered(20)...)
		if c.read(3); c.states[3].restores == 0 || !writing.Load() {
			c.Error("the test needs a Restore, and then another snapshot")
		}
		if c.stop(3); writing.Load() {
			c.Error("the snapshot outlived Close")
		}
	})
}

func TestFailingRestore(t *testing.T) {
	withCluster(t, 3, func(c *cluster) {
		c.config.SnapshotBytes = 1000
		c.startLedByOne()
		c.stop(3)
		c.propose(1, numbered(50)...)
		broken := errors.New("broken")
		c.template.onRestore = func(io.Reader) error { return broken }
		c.start(3)
		wantError(c, c.nodes[3].Read(c.ctx(), nil), "Restore", ErrClosed, broken)
		wantError(c, c.failureOf(3), "Restore", broken)
		wantError(c, c.open(3), "Restore", broken)
		c.template.onRestore = nil
		c.start(3)
		c.expect(3, numbered(50)...)
	})
}
