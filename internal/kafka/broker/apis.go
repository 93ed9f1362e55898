package broker

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/fetch"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/sharefetch"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// APITable returns the APIs of a broker listener. An API is listed only in the versions that are fully
// implemented. The Access of an entry says which ACL operations the API needs. Min is Kafka 4's; the node
// adds the versions below it with wire.Table.WithOldVersions.
func (b *Broker) APITable() *wire.Table {
	apis := slices.Concat(b.dataAPIs(), b.adminAPIs(), b.forwardedAPIs(), b.describer().APIs(), b.securityAPIs(),
		b.groupAPIs(), b.txnAPIs(), b.shareGroupAPIs(), b.sharePartitionAPIs(), b.telemetryAPIs(), wire.SASLAPIs())
	if b.cfg.ZooKeeper != nil {
		apis = b.adaptAPIsToZooKeeper(apis)
	}
	return wire.NewTable(apis...).IdentifyNodes(b.isFromNode)
}

// dataAPIs returns the APIs that read and write partitions.
func (b *Broker) dataAPIs() []wire.API {
	// ApiVersions advertises Produce from version 0 on, as Apache Kafka does, although Min is higher.
	zero := int16(0)
	return []wire.API{
		{
			Key: 0, Min: 3, Max: 13, AdvertiseMin: &zero, MaxBody: math.MaxInt, ReuseRequest: true, Pipelined: true,
			Serve: b.serveProduce, Access: needs{Txn: acl.Write, Topic: acl.Write},
		},
		{
			Key: 1, Min: 4, Max: 18, ReuseRequest: true, Serve: b.withState(fetch.Serve),
			Access: needs{Topic: acl.Read, Cluster: acl.ClusterAction},
		},
		{Key: 2, Min: 1, Max: 11, Serve: b.serveListOffsets, Access: needs{Topic: acl.Describe}},
		{Key: 21, Min: 0, Max: 2, Serve: wire.Decoded(b.serveDeleteRecords), Access: needs{Topic: acl.Delete}},
		{
			Key: 22, Min: 0, Max: 5, Serve: wire.Decoded(b.serveInitProducerID),
			Access: needs{Txn: acl.Write, Cluster: acl.IdempotentWrite, Topic: acl.Write},
		},
		{
			Key: 23, Min: 2, Max: 4, Serve: wire.Decoded(b.serveOffsetForLeaderEpoch),
			Access: needs{Cluster: acl.ClusterAction, Topic: acl.Describe},
		},
		{Key: 61, Min: 0, Max: 0, Serve: wire.Decoded(b.serveDescribeProducers), Access: needs{Topic: acl.Read}},
	}
}

// adminAPIs returns the APIs for cluster metadata, log directories and configs.
func (b *Broker) adminAPIs() []wire.API {
	return []wire.API{
		{
			Key: int16(kmsg.Metadata), Min: 0, Max: 13, Serve: wire.Decoded(b.serveMetadata),
			Access: needs{Topic: acl.Describe},
		},
		{
			Key: int16(kmsg.ApiVersions), Min: 0, Max: 5, Serve: wire.Decoded(b.serveAPIVersions), Access: wire.Public,
		},
		{
			Key: int16(kmsg.AlterConfigs), Min: 0, Max: 2, Serve: wire.Decoded(b.serveAlterConfigs),
			Access: needs{Cluster: acl.AlterConfigs},
		},
		{
			Key: int16(kmsg.AlterReplicaLogDirs), Min: 1, Max: 2, Serve: wire.Decoded(b.serveAlterReplicaLogDirs),
			Access: b.requireClusterPermission(acl.Alter),
		},
		{
			Key: int16(kmsg.DescribeLogDirs), Min: 1, Max: 5, Serve: wire.Decoded(b.serveDescribeLogDirs),
			Access: b.requireClusterPermission(acl.Describe),
		},
		{
			Key: int16(kmsg.IncrementalAlterConfigs), Min: 0, Max: 1,
			Serve: wire.Decoded(b.serveIncrementalAlterConfigs), Access: needs{Cluster: acl.AlterConfigs},
		},
		{
			Key: int16(kmsg.DescribeClientQuotas), Min: 0, Max: 1, Serve: wire.Decoded(b.serveDescribeClientQuotas),
			Access: b.requireClusterPermission(acl.DescribeConfigs),
		},
		{
			Key: int16(kmsg.DescribeCluster), Min: 0, Max: 2, Serve: wire.Decoded(b.serveDescribeCluster),
			Access: wire.Public,
		},
		{
			Key: int16(kmsg.ListConfigResources), Min: 0, Max: 1, Serve: wire.Decoded(b.serveListConfigResources),
			Access: b.requireClusterPermission(acl.DescribeConfigs),
		},
		{
			Key: int16(kmsg.DescribeTopicPartitions), Min: 0, Max: 0,
			Serve: wire.Decoded(b.serveDescribeTopicPartitions), Access: needs{Topic: acl.Describe},
		},
	}
}

// forwardedAPIs returns the APIs that the controller authorizes and carries out.
func (b *Broker) forwardedAPIs() []wire.API {
	apis := []wire.API{
		{Key: int16(kmsg.CreateTopics), Min: 2, Max: 7, Serve: wire.Decoded(b.serveCreateTopics)},
		{Key: int16(kmsg.DeleteTopics), Min: 1, Max: 6, Serve: wire.Decoded(b.serveDeleteTopics)},
		{Key: int16(kmsg.CreatePartitions), Min: 0, Max: 3, Serve: wire.Decoded(b.serveCreatePartitions)},
		{Key: int16(kmsg.AlterClientQuotas), Min: 0, Max: 1},
		{Key: int16(kmsg.AlterUserSCRAMCredentials), Min: 0, Max: 0},
		{Key: int16(kmsg.DescribeQuorum), Min: 0, Max: 2},
		{Key: int16(kmsg.AddRaftVoter), Min: 0, Max: 1},
		{Key: int16(kmsg.RemoveRaftVoter), Min: 0, Max: 0},
		{Key: int16(kmsg.ElectLeaders), Min: 0, Max: 2},
		{Key: int16(kmsg.AlterPartitionAssignments), Min: 0, Max: 1},
		{Key: int16(kmsg.ListPartitionReassignments), Min: 0, Max: 0},
		{Key: int16(kmsg.UpdateFeatures), Min: 0, Max: 2},
		{Key: int16(kmsg.UnregisterBroker), Min: 0, Max: 0},
		{Key: int16(kmsg.UnregisterController), Min: 0, Max: 0},
	}
	for i := range apis {
		apis[i].Access = authorizer.ByController
		if apis[i].Serve == nil {
			apis[i].Serve = b.forward
		}
	}
	return apis
}

// securityAPIs returns the APIs that change ACLs and delegation tokens. The controller carries them out.
func (b *Broker) securityAPIs() []wire.API {
	tokenAccess := authenticatedOnly{}
	return []wire.API{
		{Key: int16(kmsg.CreateACLs), Min: 1, Max: 3, Serve: b.forward, Access: authorizer.ByController},
		{Key: int16(kmsg.DeleteACLs), Min: 1, Max: 3, Serve: b.forward, Access: authorizer.ByController},
		{Key: int16(kmsg.CreateDelegationToken), Min: 1, Max: 3, Serve: b.forward, Access: tokenAccess},
		{Key: int16(kmsg.RenewDelegationToken), Min: 1, Max: 2, Serve: b.forward, Access: tokenAccess},
		{Key: int16(kmsg.ExpireDelegationToken), Min: 1, Max: 2, Serve: b.forward, Access: tokenAccess},
	}
}

// groupAPIs returns the APIs of the group coordinator, apart from those of share groups.
func (b *Broker) groupAPIs() []wire.API {
	return []wire.API{
		{
			Key: 8, Min: 2, Max: 10, Serve: wire.Decoded(b.serveOffsetCommit),
			Access: needs{Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 9, Min: 1, Max: 10, Serve: wire.Decoded(b.serveOffsetFetch),
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 11, Min: 0, Max: 9, Serve: wire.Decoded(b.serveJoinGroup),
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{Key: 12, Min: 0, Max: 4, Serve: wire.Decoded(b.serveHeartbeat), Access: needs{Group: acl.Read}},
		{Key: 13, Min: 0, Max: 5, Serve: wire.Decoded(b.serveLeaveGroup), Access: needs{Group: acl.Read}},
		{Key: 14, Min: 0, Max: 5, Serve: wire.Decoded(b.serveSyncGroup), Access: needs{Group: acl.Read}},
		{Key: 15, Min: 0, Max: 6, Serve: wire.Decoded(b.serveDescribeGroups), Access: needs{Group: acl.Describe}},
		{
			Key: 16, Min: 0, Max: 5, Serve: wire.Decoded(b.serveListGroups),
			Access: needs{Cluster: acl.Describe, Group: acl.Describe},
		},
		{Key: 42, Min: 0, Max: 3, Serve: wire.Decoded(b.serveDeleteGroups), Access: needs{Group: acl.Delete}},
		{
			Key: 47, Min: 0, Max: 0, Serve: wire.Decoded(b.serveOffsetDelete),
			Access: needs{Group: acl.Delete, Topic: acl.Read},
		},
		{
			Key: 68, Min: 0, Max: 1, Serve: wire.Decoded(b.serveConsumerGroupHeartbeat),
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{
			Key: 69, Min: 0, Max: 1, Serve: wire.Decoded(b.serveConsumerGroupDescribe),
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 88, Min: 0, Max: 1, Serve: wire.Decoded(b.serveStreamsGroupHeartbeat),
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{
			Key: 89, Min: 0, Max: 1, Serve: wire.Decoded(b.serveStreamsGroupDescribe),
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 93, Min: 0, Max: 0, Serve: wire.Decoded(b.serveStreamsGroupTopologyDescriptionUpdate),
			Access: needs{Group: acl.Read},
		},
	}
}

// txnAPIs returns FindCoordinator and the APIs of transactions.
func (b *Broker) txnAPIs() []wire.API {
	return []wire.API{
		{
			Key: 10, Min: 0, Max: 6, Serve: wire.Decoded(b.serveFindCoordinator),
			Access: needs{Group: acl.Describe, Txn: acl.Describe, Cluster: acl.ClusterAction},
		},
		{
			Key: 24, Min: 0, Max: 5, Serve: wire.Decoded(b.serveAddPartitionsToTxn),
			Access: needs{Txn: acl.Write, Topic: acl.Write, Cluster: acl.ClusterAction},
		},
		{
			Key: 25, Min: 0, Max: 4, Serve: wire.Decoded(b.serveAddOffsetsToTxn),
			Access: needs{Txn: acl.Write, Group: acl.Read},
		},
		{Key: 26, Min: 0, Max: 5, Serve: wire.Decoded(b.serveEndTxn), Access: needs{Txn: acl.Write}},
		{
			Key: 27, Min: 1, Max: 2, Serve: wire.Decoded(b.serveWriteTxnMarkers),
			Access: needs{Cluster: acl.ClusterAction},
		},
		{
			Key: 28, Min: 0, Max: 6, Serve: wire.Decoded(b.serveTxnOffsetCommit),
			Access: needs{Txn: acl.Write, Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 65, Min: 0, Max: 0, Serve: wire.Decoded(b.serveDescribeTransactions),
			Access: needs{Txn: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 66, Min: 0, Max: 2, Serve: wire.Decoded(b.serveListTransactions), Access: needs{Txn: acl.Describe},
		},
	}
}

// shareGroupAPIs returns the group coordinator's APIs for share groups (KIP-932).
func (b *Broker) shareGroupAPIs() []wire.API {
	return []wire.API{
		{
			Key: 76, Min: 1, Max: 1, Serve: wire.Decoded(b.serveShareGroupHeartbeat),
			Access: needs{Group: acl.Read, Topic: acl.Describe},
		},
		{
			Key: 77, Min: 1, Max: 1, Serve: wire.Decoded(b.serveShareGroupDescribe),
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 90, Min: 0, Max: 1, Serve: wire.Decoded(b.serveDescribeShareGroupOffsets),
			Access: needs{Group: acl.Describe, Topic: acl.Describe},
		},
		{
			Key: 91, Min: 0, Max: 0, Serve: wire.Decoded(b.serveAlterShareGroupOffsets),
			Access: needs{Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 92, Min: 0, Max: 0, Serve: wire.Decoded(b.serveDeleteShareGroupOffsets),
			Access: needs{Group: acl.Delete, Topic: acl.Read},
		},
	}
}

// sharePartitionAPIs returns the APIs with which members of share groups fetch and acknowledge (KIP-932), and
// those with which brokers reach the share coordinator. The share coordinator's APIs are served even if
// share.version is 0.
func (b *Broker) sharePartitionAPIs() []wire.API {
	return []wire.API{
		{
			Key: 78, Min: 1, Max: 2, Serve: b.withState(sharefetch.Serve),
			Access: needs{Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 79, Min: 1, Max: 2, Serve: wire.Decoded(b.serveShareAcknowledge),
			Access: needs{Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 83, Min: 0, Max: 0, Serve: wire.Decoded(b.serveInitializeShareGroupState),
			Access: needs{Cluster: acl.ClusterAction},
		},
		{
			Key: 84, Min: 0, Max: 0, Serve: wire.Decoded(b.serveReadShareGroupState),
			Access: needs{Cluster: acl.ClusterAction},
		},
		{
			Key: 85, Min: 0, Max: 1, Serve: wire.Decoded(b.serveWriteShareGroupState),
			Access: needs{Cluster: acl.ClusterAction},
		},
		{
			Key: 86, Min: 0, Max: 0, Serve: wire.Decoded(b.serveDeleteShareGroupState),
			Access: needs{Cluster: acl.ClusterAction},
		},
		{
			Key: 87, Min: 0, Max: 1, Serve: wire.Decoded(b.serveReadShareGroupStateSummary),
			Access: needs{Cluster: acl.ClusterAction},
		},
	}
}

// telemetryAPIs returns the APIs of KIP-714, or nil if the node keeps no client metrics. The node makes
// MaxTelemetryClients 0 in that case: when it has no HTTP listener to export the metrics, or when
// kalda.max.telemetry.clients is 0.
func (b *Broker) telemetryAPIs() []wire.API {
	if b.cfg.MaxTelemetryClients == 0 {
		return nil
	}
	return []wire.API{
		{
			Key: int16(kmsg.GetTelemetrySubscriptions), Min: 0, Max: 0,
			Serve: wire.Decoded(b.serveGetTelemetrySubscriptions), Access: wire.Public,
		},
		{
			Key: int16(kmsg.PushTelemetry), Min: 0, Max: 0, Serve: wire.Decoded(b.servePushTelemetry),
			Access: wire.Public,
		},
	}
}

// forward serves a request by sending it to the active controller and relaying the response.
func (b *Broker) forward(r *wire.Request) {
	req := kmsg.RequestForKey(r.Key)
	if !r.Decode(req) || !b.admitForwarding(r, req) {
		return
	}
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), r.Reply)
}

// withState adapts a handler that has a package of its own.
func (b *Broker) withState(serve func(*serving.State, *wire.Request)) func(*wire.Request) {
	return func(r *wire.Request) { serve(&b.state, r) }
}

func (b *Broker) serveShareAcknowledge(r *wire.Request, req *kmsg.ShareAcknowledgeRequest) {
	sharefetch.Acknowledge(&b.state, r, req)
}
