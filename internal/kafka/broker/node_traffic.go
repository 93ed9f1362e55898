package broker

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// isFromNode reports whether a request may use the memory that is kept for traffic between nodes. Any client
// can make its header look like a broker's, so the listener and the principal have to be a broker's too. A
// cluster with one listener and no authorizer cannot tell the two apart, here or anywhere else.
func (b *Broker) isFromNode(r *wire.Request) bool {
	return claimsToBeNode(r) && b.cfg.Node.IsLinkListener(r.Conn.Listener) &&
		b.cfg.Authorizer.Session(r.Conn.Principal, r.Conn.Remote.Addr()).
			Allows(acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// claimsToBeNode reports whether a request's header is one that brokers and controllers send.
func claimsToBeNode(r *wire.Request) bool {
	switch kmsg.Key(r.Key) {
	case kmsg.LeaderAndISR, kmsg.StopReplica, kmsg.UpdateMetadata, kmsg.ControlledShutdown, kmsg.AlterPartition,
		kmsg.AllocateProducerIDs, kmsg.WriteTxnMarkers, kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState,
		kmsg.WriteShareGroupState, kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary:
		return true
	case kmsg.AddPartitionsToTxn:
		return r.Version >= 4 // KIP-890
	case kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch:
		// Since version 15, a Fetch has its replica id at its very end, which cannot be read before memory is
		// reserved for the body. Kalda's and Apache's fetchers both have client ids like "broker-1-fetcher-0".
		id, ok := strings.CutPrefix(r.ClientID, "broker-")
		return ok && id != "" && id[0] >= '0' && id[0] <= '9'
	}
	return false
}
