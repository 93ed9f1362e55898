package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// adminAPIs returns the APIs for cluster metadata, log directories and configs.
func (b *Broker) adminAPIs() []wire.API {
	return []wire.API{
		{Key: int16(kmsg.Metadata), Min: 0, Max: 13, Serve: b.serveMetadata, Access: needs{Topic: acl.Describe}},
		{Key: int16(kmsg.ApiVersions), Min: 0, Max: 5, Serve: b.ServeApiVersions, Access: wire.Public},
		{
			Key: int16(kmsg.AlterConfigs), Min: 0, Max: 2, Serve: b.serveAlterConfigs,
			Access: needs{Cluster: acl.AlterConfigs},
		},
		{
			Key: int16(kmsg.AlterReplicaLogDirs), Min: 1, Max: 2, Serve: b.serveAlterReplicaLogDirs,
			Access: b.onCluster(acl.Alter),
		},
		{
			Key: int16(kmsg.DescribeLogDirs), Min: 1, Max: 5, Serve: b.serveDescribeLogDirs,
			Access: b.onCluster(acl.Describe),
		},
		{
			Key: int16(kmsg.IncrementalAlterConfigs), Min: 0, Max: 1, Serve: b.serveIncrementalAlterConfigs,
			Access: needs{Cluster: acl.AlterConfigs},
		},
		{
			Key: int16(kmsg.DescribeClientQuotas), Min: 0, Max: 1, Serve: b.serveDescribeClientQuotas,
			Access: b.onCluster(acl.DescribeConfigs),
		},
		{Key: int16(kmsg.DescribeCluster), Min: 0, Max: 2, Serve: b.serveDescribeCluster, Access: wire.Public},
		{
			Key: int16(kmsg.ListConfigResources), Min: 0, Max: 1, Serve: b.serveListConfigResources,
			Access: b.onCluster(acl.DescribeConfigs),
		},
		{
			Key: int16(kmsg.DescribeTopicPartitions), Min: 0, Max: 0, Serve: b.serveDescribeTopicPartitions,
			Access: needs{Topic: acl.Describe},
		},
	}
}

// forwardedAPIs returns the APIs that the controller authorizes and carries out.
func (b *Broker) forwardedAPIs() []wire.API {
	apis := []wire.API{
		{Key: int16(kmsg.CreateTopics), Min: 2, Max: 7, Serve: b.serveCreateTopics},
		{Key: int16(kmsg.DeleteTopics), Min: 1, Max: 6},
		{Key: int16(kmsg.CreatePartitions), Min: 0, Max: 3},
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

// operationsNotRequested is the value of an authorized-operations field that the client did not ask for.
const operationsNotRequested int32 = -1 << 31

func strOrNil(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
