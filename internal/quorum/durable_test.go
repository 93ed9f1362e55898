package quorum

import (
	"path"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// A sole voter makes its election and its LeaderChange record durable with one Store.Sync. Syncs are costly
// at startup, because each waits for everything that the previous run left in the page cache.
func TestStartSyncsOnce(t *testing.T) {
	mem := vfs.NewMem()
	n := newSingleVoter(t, mem)
	n.start()
	write(t, n.q, "a", "b")
	n.kill()
	faults := vfstest.NewFaults(mem)
	var ops []string
	faults.Watch(func(_ int, op vfstest.Op, name string) {
		if op == vfstest.OpSync || op == vfstest.OpSyncDir {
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
		t.Errorf("the start did %q; want %q", ops, want)
	}
}
