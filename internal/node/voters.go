package node

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/quorum"
)

// ErrNoVoters says that no controller can ever lead.
var ErrNoVoters = errors.New("the quorum has no voters")

// checkVoters refuses to start a controller that would wait for itself forever. A metadata log that was
// created with controller.quorum.voters (kraft.version 0) does not list the voters, so the configuration must
// continue to name them. A node without a configuration file creates such a log too. Apache Kafka waits
// silently in this case.
func (n *kraftNode) checkVoters() error {
	if !n.lacksStaticVoters(n.quorum.Status()) {
		return nil
	}
	what := fmt.Sprintf("the metadata in %s was created with controller.quorum.voters, which is no longer set",
		n.cfg.MetadataLogDir)
	if n.cfg.BootstrapsFromItself() {
		return fmt.Errorf("%s, and controller.quorum.bootstrap.servers=%s is this node itself: %w", what,
			strings.Join(n.cfg.List(setting.ControllerQuorumBootstrapServers), ","), ErrNoVoters)
	}
	n.log.Warn(what + ": this controller has no vote, and only follows the other controllers")
	return nil
}

// lacksStaticVoters reports whether this is a controller for which neither the log nor the configuration
// names the voters. It returns false while the log is empty, because the log may still get voters.
func (n *kraftNode) lacksStaticVoters(s quorum.Status) bool {
	return n.cfg.Controller && s.Voters == 0 && s.LogEnd > 0
}
