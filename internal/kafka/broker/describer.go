package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/obs"
)

// Describer serves the APIs that any node answers from its own metadata. Controller listeners use it too.
type Describer struct {
	NodeID     meta.NodeID
	Node       *config.Server
	Logs       *obs.Logs
	Image      func() *meta.Image
	Authorizer *authorizer.Authorizer
	Tokens     meta.TokenRules
	Memory     memory.Limit
}

func (b *Broker) describer() *Describer {
	c := &b.cfg
	return &Describer{
		NodeID: c.NodeID, Node: c.Node, Logs: c.Logs, Image: b.Image, Authorizer: c.Authorizer, Tokens: c.Tokens,
		Memory: c.Memory,
	}
}

// APIs returns the APIs that the Describer serves.
func (d *Describer) APIs() []wire.API {
	needsDescribe := d.Authorizer.RequireClusterPermission(acl.Describe, refuseRequest)
	return []wire.API{
		{
			Key: int16(kmsg.DescribeConfigs), Min: 1, Max: 4, Serve: wire.Decoded(d.serveDescribeConfigs),
			Access: needs{Topic: acl.DescribeConfigs, Group: acl.DescribeConfigs, Cluster: acl.DescribeConfigs},
		},
		{
			Key: int16(kmsg.DescribeACLs), Min: 1, Max: 3, Serve: wire.Decoded(d.serveDescribeACLs),
			Access: needsDescribe,
		},
		{
			Key: int16(kmsg.DescribeUserSCRAMCredentials), Serve: wire.Decoded(d.serveDescribeUserScram),
			Access: needsDescribe,
		},
		{
			Key: int16(kmsg.DescribeDelegationToken), Min: 1, Max: 3,
			Serve:  wire.Decoded(d.serveDescribeDelegationToken),
			Access: needs{Token: acl.Describe, User: acl.DescribeTokens},
		},
	}
}
