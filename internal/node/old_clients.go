package node

import (
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// oldClients implements wire.OldClients for all of a node's listeners. Controllers need it too, because a
// broker of Kafka 3 offers its clients only those versions of forwarded APIs that the controller advertises.
type oldClients struct{ node *Node }

// support says how long the node serves the old request versions. A broker serves nothing before it has its
// metadata. A controller does, and then assumes the lowest metadata.version, because brokers remember its
// answer for as long as they stay connected.
func (o oldClients) support() health.OldVersionSupport {
	switch n := o.node; {
	case n.keepsOldVersions.Load():
		return health.OldVersionsKept
	case n.cfg.ZooKeeper != nil || meta.HasOldRequestVersions(n.image.Load().MetadataVersion()):
		return health.OldVersionsUntilUpgrade
	}
	return health.OldVersionsRefused
}

// Served implements wire.OldClients.
func (o oldClients) Served() bool { return o.support() != health.OldVersionsRefused }

// Observe implements wire.OldClients.
func (o oldClients) Observe(c *wire.Conn, clientID, request string) {
	client := health.Client{
		ID: clientID, Software: strings.TrimSpace(c.Software + " " + c.SoftwareVersion),
		User: c.Principal.String(), Address: c.Remote.Addr().Unmap().String(),
	}
	v := &o.node.vitals
	v.mu.Lock()
	defer v.mu.Unlock()
	v.oldClients.Observe(time.Now(), client, request)
}

func (o oldClients) report() *health.OldClients {
	v := &o.node.vitals
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.oldClients.Report(time.Now(), o.support())
}
