package node

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/quorum"
)

// ErrNoVoters says that no controller can ever lead.
var ErrNoVoters = errors.New("nobody may vote")

// checkVoters refuses a controller that would wait for itself for ever. Data that was made with
// controller.quorum.voters, as that of a node without a file is, has no voters in its log (kraft.version 0):
// the configuration must go on naming them. Apache's node says nothing, and waits.
func (n *kraftNode) checkVoters() error {
	if !n.lacksStaticVoters(n.quorum.Status()) {
		return nil
	}
	what := fmt.Sprintf("the metadata in %s was made with controller.quorum.voters, which isn't set now",
		n.cfg.MetadataLogDir)
	if n.cfg.BootstrapsFromItself() {
		return fmt.Errorf("%s, and controller.quorum.bootstrap.servers=%s is this node itself: %w", what,
			strings.Join(n.cfg.List(setting.ControllerQuorumBootstrapServers), ","), ErrNoVoters)
	}
	n.log.Warn(what + ": this controller has no vote, and follows the others")
	return nil
}

// lacksStaticVoters reports whether this is a controller for which neither the log nor the configuration
// names the voters. An empty log does not tell yet.
func (n *kraftNode) lacksStaticVoters(s quorum.Status) bool {
	return n.cfg.Controller && s.Voters == 0 && s.LogEnd > 0
}
