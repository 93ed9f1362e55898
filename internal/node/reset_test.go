package node

import (
	"io"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// A shell's "rm -rf DIR/*" keeps the lock file and the clean shutdown marker.
func TestEmptiedAndFormattedDirectoriesStart(t *testing.T) {
	s := newSite(t, "stopped")
	s.removeAll("?/[^.]*")
	node := storage.Node{ID: 1, Controller: true, LogDirs: s.paths(), SoleVoter: true, StaticVoters: true}
	s.must(storage.Format(vfs.OS(), &storage.Options{Node: node, ClusterID: storage.NewID().String()}, io.Discard))
	r, err := s.boot()
	s.must(err)
	s.must(r.end())
}
