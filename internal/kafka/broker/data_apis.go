package broker

import (
	"math"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// dataAPIs returns the APIs that read and write partitions.
func (b *Broker) dataAPIs() []wire.API {
	zero := int16(0)
	return []wire.API{
		{
			Key: 0, Min: 3, Max: 13, AdvertiseMin: &zero, MaxBody: math.MaxInt, Reuse: true, Pipelined: true,
			Serve: b.serveProduce, Access: needs{Txn: acl.Write, Topic: acl.Write},
		},
		{
			Key: 1, Min: 4, Max: 18, Reuse: true, Serve: b.serveFetch,
			Access: needs{Topic: acl.Read, Cluster: acl.ClusterAction},
		},
		{Key: 2, Min: 1, Max: 11, Serve: b.serveListOffsets, Access: needs{Topic: acl.Describe}},
		{Key: 21, Min: 0, Max: 2, Serve: b.serveDeleteRecords, Access: needs{Topic: acl.Delete}},
		{
			Key: 22, Min: 0, Max: 5, Serve: b.serveInitProducerID,
			Access: needs{Txn: acl.Write, Cluster: acl.IdempotentWrite, Topic: acl.Write},
		},
		{
			Key: 23, Min: 2, Max: 4, Serve: b.serveOffsetForLeaderEpoch,
			Access: needs{Cluster: acl.ClusterAction, Topic: acl.Describe},
		},
		{Key: 61, Min: 0, Max: 0, Serve: b.serveDescribeProducers, Access: needs{Topic: acl.Read}},
	}
}
