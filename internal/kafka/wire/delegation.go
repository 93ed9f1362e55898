package wire

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/security/onbehalf"
)

// maxDelegatedMute bounds how long a connection that acts for a user is not read. The node obeys the whole
// throttle time by itself, or hangs up. A muted connection does not notice that, so a user who reloads a page
// would otherwise pile up connections on the inter-broker listener.
const maxDelegatedMute = time.Second

// Delegate makes the connection act for a user until it closes. It returns false if it already acts for one,
// or has not authenticated. Principal and Remote remain those of the sender. Only a handler may call it.
func (c *Conn) Delegate(user onbehalf.Client) bool {
	if !c.login.delegate(user) {
		return false
	}
	c.AuthorizerCache = nil
	c.updateIdentity()
	return true
}

// OnBehalfOf returns the user for whom the connection acts, or nil.
func (c *Conn) OnBehalfOf() *onbehalf.Client { return c.login.onBehalfOf }

// QuotaUser returns the name of the user whose quotas the connection's requests count against.
func (c *Conn) QuotaUser() string {
	if c.login.onBehalfOf != nil {
		return c.login.onBehalfOf.Principal.Name
	}
	return c.Principal.Name
}

// isDelegable reports whether an API is served on a connection that acts for a user. An API can be added if
// its handler decides only through the authorizer's session. One that is forwarded to the controller goes
// there under the user's name. An Envelope has room for only one principal, so the handler must first check
// the sender's own permission.
func isDelegable(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
		kmsg.Fetch, kmsg.ListOffsets, kmsg.DescribeConfigs, kmsg.DescribeLogDirs,
		kmsg.ListGroups, kmsg.OffsetFetch, kmsg.DescribeShareGroupOffsets,
		kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe,
		kmsg.Produce, kmsg.OffsetCommit, kmsg.AlterShareGroupOffsets,
		kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics, kmsg.IncrementalAlterConfigs,
		kmsg.CreateACLs, kmsg.DeleteACLs:
		return true
	}
	return false
}
