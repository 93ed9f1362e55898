//go:build processes

package storage

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const smallNodes = 1_000_000

// zkHandover passes one pair of directories between the two kinds of server. Each adds a dataset, and each
// must serve the tree as the last one left it: data, stats, ACLs, ephemerals of live sessions, and TTLs. Both
// kinds also keep digests of the tree. Those that one recorded while it ran, the other must compute from the
// files.
type zkHandover struct {
	*suite.Env
	n        *launch.ZooKeeper
	tool     string            // clients/go/zk
	treeFile string            // the tree as the last writer served it, in JSON
	digests  map[string]string // the last server's, by zxid
}

func newZooKeeperHandover(e *suite.Env) *zkHandover {
	tool, errTool := e.BuildGoClient("zk")
	n, err := e.SingleZooKeeper("server", "")
	suite.Must(e.T, errTool, err)
	return &zkHandover{Env: e, n: n, tool: tool}
}

// runAs starts the server as the given kind, calls body, and stops the server with a signal.
func (h *zkHandover) runAs(kind string, end syscall.Signal, body func()) bool {
	h.n.Kind = kind
	if !h.Check(kind+" starts", h.n.Start) {
		return false
	}
	body()
	h.Check(kind+" reports its digests", h.recordDigests)
	return h.Check(fmt.Sprintf("%s stops on %v", kind, end), func() error { return h.n.Stop(end) })
}

func (h *zkHandover) run(args ...string) (string, error) {
	return h.Output(h.Work, []string{"ZOOKEEPER=" + h.n.Address()}, append([]string{h.tool}, args...)...)
}

// writeDataset adds a dataset with a number of small nodes, and records the whole tree.
func (h *zkHandover) writeDataset(prefix string, small int) {
	h.Check(h.n.Kind+" stores dataset "+prefix, func() error {
		_, err := h.run("fill", prefix, strconv.Itoa(small))
		return err
	})
	h.Check(h.n.Kind+" has a digest after its last snapshot", func() error { return h.writePastSnapshot(prefix) })
	h.Check(h.n.Kind+" serves the tree", func() error {
		text, err := h.run("see")
		if err != nil {
			return err
		}
		h.treeFile = filepath.Join(h.n.Dir, prefix+".json")
		return os.WriteFile(h.treeFile, []byte(text), 0o644)
	})
}

// writePastSnapshot writes until the newest digest belongs to a transaction that is in no snapshot. The next
// server then computes that digest when it replays the log.
func (h *zkHandover) writePastSnapshot(prefix string) error {
	for range 20 {
		if _, err := h.run("more", prefix); err != nil {
			return err
		}
		newest, err := h.newestSnapshot()
		if err != nil {
			return err
		}
		found, err := h.readDigests()
		if err != nil {
			return err
		}
		if newest == math.MaxUint64 {
			time.Sleep(time.Second) // A snapshot is being written.
		}
		for zxid := range found {
			if z, err := strconv.ParseUint(zxid, 16, 64); err == nil && z > newest {
				return nil
			}
		}
	}
	return fmt.Errorf("there is a newer snapshot each time")
}

// newestSnapshot returns the highest zxid for which a snapshot holds the digest. That may be much later than
// the zxid in the file's name, because Apache writes the digest after the nodes.
func (h *zkHandover) newestSnapshot() (newest uint64, err error) {
	names, err := filepath.Glob(filepath.Join(h.n.Dir, "data", "version-2", "snapshot.*"))
	for _, name := range names {
		z, err := strconv.ParseUint(filepath.Ext(name)[1:], 16, 64)
		if err != nil {
			continue // A snapshot has a temporary name until it is complete.
		}
		digest, err := snapshotDigestZxid(name)
		if err != nil {
			return 0, err
		}
		newest = max(newest, z, digest)
	}
	return newest, err
}

// snapshotDigestZxid returns the zxid of a snapshot's digest, which is at a fixed distance from the end of
// the file. For an incomplete file it returns the highest possible value.
func snapshotDigestZxid(name string) (uint64, error) {
	const seal, digest, last = 8 + 5, 8 + 4 + 8, 8
	text, err := os.ReadFile(name)
	if err != nil || len(text) < 2*seal+digest+last || !strings.HasSuffix(string(text), "\x00\x00\x00\x01/") {
		return math.MaxUint64, err
	}
	return binary.BigEndian.Uint64(text[len(text)-2*seal-digest-last:]), nil
}

// readDigests returns the digests that the server remembers, by zxid. Both are hexadecimal.
func (h *zkHandover) readDigests() (map[string]string, error) {
	text, err := h.n.Word("hash")
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for line := range strings.Lines(text) {
		zxid, d, ok := strings.Cut(strings.TrimSpace(line), ": ")
		if !ok {
			return nil, fmt.Errorf("no digest: %.200s", text)
		}
		out[zxid] = d
	}
	return out, nil
}

func (h *zkHandover) recordDigests() (err error) {
	h.digests, err = h.readDigests()
	return err
}

// checkTree checks that the tree and its digests are as the last server left them.
func (h *zkHandover) checkTree() {
	h.Check(h.n.Kind+" serves the tree unchanged", func() error {
		_, err := h.run("check", h.treeFile)
		return err
	})
	h.Check(h.n.Kind+" computes the same digests", func() error {
		now, err := h.readDigests()
		if err != nil {
			return err
		}
		same := 0
		for zxid, d := range now {
			was, both := h.digests[zxid]
			switch {
			case both && was != d:
				return fmt.Errorf("the digest at zxid %s is %s, and was %s", zxid, d, was)
			case both:
				same++
			}
		}
		if same == 0 {
			return fmt.Errorf("nothing to compare: %d digests before, %d now", len(h.digests), len(now))
		}
		fmt.Fprintf(h.Out, "%d digests of %d compared\n", same, len(now))
		return nil
	})
	h.Check(h.n.Kind+" found no digest mismatch in the log", func() error {
		text, err := h.n.Word("mntr")
		if err != nil {
			return err
		}
		for line := range strings.Lines(text) {
			if name, value, _ := strings.Cut(strings.TrimSpace(line), "\t"); name == "zk_digest_mismatches_count" {
				if value != "0" {
					return fmt.Errorf("%s mismatches", value)
				}
				return nil
			}
		}
		return fmt.Errorf("mntr has no zk_digest_mismatches_count: %.300s", text)
	})
}

// TestZooKeeperFromApache begins with a million nodes that Apache wrote.
func TestZooKeeperFromApache(t *testing.T) {
	h := newZooKeeperHandover(suite.New(t))
	ok := h.runAs("apache", syscall.SIGTERM, func() { h.writeDataset("a", smallNodes) })
	ok = ok && h.runAs("kalda", syscall.SIGKILL, func() {
		h.checkTree()
		h.writeDataset("b", 2000)
	})
	ok = ok && h.runAs("apache", syscall.SIGKILL, func() {
		h.checkTree()
		h.writeDataset("c", 2000)
	})
	if ok {
		h.runAs("kalda", syscall.SIGTERM, h.checkTree)
	}
}

// TestZooKeeperFromKalda begins with a million nodes that Kalda wrote before it was killed.
func TestZooKeeperFromKalda(t *testing.T) {
	h := newZooKeeperHandover(suite.New(t))
	ok := h.runAs("kalda", syscall.SIGKILL, func() { h.writeDataset("a", smallNodes) })
	ok = ok && h.runAs("apache", syscall.SIGKILL, func() {
		h.checkTree()
		h.writeDataset("b", 2000)
	})
	ok = ok && h.runAs("kalda", syscall.SIGTERM, func() {
		h.checkTree()
		h.writeDataset("c", 2000)
	})
	if ok {
		h.runAs("apache", syscall.SIGTERM, h.checkTree)
	}
}
