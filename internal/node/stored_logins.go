package node

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/storage"
)

// SCRAM credentials are in the metadata log, which a node applies only once a leader has committed it. But
// controllers that use SCRAM with each other must log in to elect that leader. So until it has caught up, a
// controller checks the logins on its controller listeners against its own copy of the log.

// loadStoredLogins reads that copy. It runs after the quorum has repaired the log, and before it starts.
func (n *kraftNode) loadStoredLogins() {
	usesScram := strings.HasPrefix(n.cfg.String(setting.SASLMechanismControllerProtocol), "SCRAM")
	if !n.cfg.Controller || !usesScram {
		return
	}
	stored := storage.ReadOwnLog(n.fs, storage.NodeOf(n.cfg))
	if stored.Err == nil && stored.Image.Feature(meta.FeatureMetadata) == 0 {
		// A new quorum has only the users of `storage format --add-scram`.
		stored.Image, _, stored.Err = meta.Empty().FromSnapshot(0, 0, 0, slices.Values(n.quorum.Bootstrap()))
	}
	if stored.Err != nil {
		n.log.Warn("cannot read the stored SCRAM credentials; other nodes can log in once this one has caught up",
			"error", stored.Err)
		return
	}
	n.storedLogins.Store(stored)
}

// controllerLogins returns the metadata whose SCRAM users may log in to a controller listener.
func (n *Node) controllerLogins() *meta.Image {
	kraft, ok := n.source.(*kraftNode)
	if !ok {
		return n.source.newestImage()
	}
	stored := kraft.storedLogins.Load()
	committed := kraft.newestImage()
	if stored == nil {
		return committed
	}
	// After a record of a later epoch, each stored record has either been committed or been truncated.
	caughtUp := committed.Offset >= stored.End-1 || committed.Epoch > stored.Epoch
	if !caughtUp || committed.Feature(meta.FeatureMetadata) == 0 {
		return stored.Image
	}
	kraft.storedLogins.Store(nil)
	return committed
}
