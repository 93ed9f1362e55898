package wire

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OldClients decides whether a listener serves the request versions that Kafka 4.0 removed (KIP-896), and
// learns who sends them.
type OldClients interface {
	// Served reports whether the old versions are served now. A change also applies to open connections.
	Served() bool
	// Observe is told of an old request of an authenticated connection, whether or not it is served. request is
	// a description such as "Fetch v2". Observe runs on the connection's goroutine.
	Observe(c *Conn, clientID, request string)
}

// WithOldVersions lets clients decide whether t serves and advertises the old versions. Their handlers must
// implement all versions from 0.
func (t *Table) WithOldVersions(clients OldClients) *Table {
	t.oldClients = clients
	return t
}

func (t *Table) servesOldVersions() bool { return t.oldClients != nil && t.oldClients.Served() }

// hasOldVersions reports whether the versions below an API's Min are those that Kafka 4.0 took from clients.
func (t *Table) hasOldVersions(key int16) bool {
	if t.oldClients == nil {
		return false
	}
	switch kmsg.Key(key) {
	case kmsg.Fetch:
		return !t.isController // The quorum has never used them.
	case kmsg.Produce, kmsg.ListOffsets, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.OffsetForLeaderEpoch,
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DescribeConfigs, kmsg.WriteTxnMarkers,
		kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.AlterReplicaLogDirs, kmsg.DescribeLogDirs,
		kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
		kmsg.DescribeDelegationToken:
		return true
	}
	return false
}

// observeInterval is how often a connection reports its old requests of one API, so that busy clients do
// not contend for the observer.
const observeInterval = time.Minute

// observedAPIs holds the APIs that a connection has reported in the current observeInterval.
type observedAPIs struct {
	since time.Time
	keys  [maxAPIKey + 1]bool
}

// admitOldVersion reports whether a request of an old version is served. If not, the connection closes.
func (c *Conn) admitOldVersion(r *Request) bool {
	if c.observed == nil || c.reader.lastReadTime.Sub(c.observed.since) >= observeInterval {
		c.observed = &observedAPIs{since: c.reader.lastReadTime}
	}
	if !c.observed.keys[r.Key] {
		c.observed.keys[r.Key] = true
		c.table.oldClients.Observe(c, r.ClientID, fmt.Sprintf("%s v%d", kmsg.NameForKey(r.Key), r.Version))
	}
	if c.table.servesOldVersions() {
		return true
	}
	reason := c.table.unsupportedReason(r.Key, r.Version)
	return c.rejectFrame(reason + ", or set kalda.keep.old.request.versions=true")
}
