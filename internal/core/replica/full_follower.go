package replica

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
)

// YieldsElections reports whether a replica on a full disk leaves elections to another one. Below
// min.insync.replicas it stays an eligible leader replica (KIP-966), however far it falls behind. As the
// leader it could store nothing, and would have the others truncate what was written with acks=1 since.
// So it yields to any other candidate that has a usable directory, even to one that is restarting. A leader
// that returns after a kill is no candidate: the controller does not elect it while the ELR has a member.
func YieldsElections(state *meta.Partition, self meta.NodeID, allowUnclean bool) bool {
	if allowUnclean || !slices.Contains(state.ELR, self) {
		return false
	}
	for i, id := range state.Replicas {
		eligible := slices.Contains(state.ISR, id) || slices.Contains(state.ELR, id)
		if id != self && eligible && i < len(state.Dirs) && state.Dirs[i] != meta.DirLost {
			return true
		}
	}
	return false
}
