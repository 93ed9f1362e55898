package replica

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestYieldsElections_OnlyToAUsableCandidate(t *testing.T) {
	state := &meta.Partition{Replicas: []meta.NodeID{1, 2}, ELR: []meta.NodeID{1, 2}, Dirs: []meta.UUID{{1}, {2}}}
	if !YieldsElections(state, 2, false) {
		t.Error("it does not yield to a leader that restarts")
	}
	if YieldsElections(state, 2, true) {
		t.Error("it yields although unclean elections are allowed")
	}
	state.Dirs[0] = meta.DirLost
	if YieldsElections(state, 2, false) {
		t.Error("it yields to a replica without a directory")
	}
}
