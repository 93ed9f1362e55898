package broker

import (
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// fetchAccess says which topics a Fetch may read.
type fetchAccess uint8

const (
	fetchNone      fetchAccess = iota // it claims to be a follower's, without CLUSTER_ACTION
	fetchPermitted                    // those on which the client has READ
	fetchAll                          // it comes from a broker, or there is no authorizer
)

// authorizeReplica sets q.access. A client that only claims to be a follower is treated as a consumer, so
// that it gets no privileged session and no exemption from quotas.
func (q *fetch) authorizeReplica(r *wire.Request) {
	switch {
	case q.b.cfg.Authorizer == nil,
		q.replicaID >= 0 && q.b.client(r).CheckCluster() == kerr.None,
		(q.replicaID == debugReplica || q.replicaID == futureReplica) && // a broker's repair or catch-up
			q.b.client(r).Permits(acl.Cluster, acl.ClusterName):
		q.access = fetchAll
	case q.replicaID >= 0:
		q.access, q.replicaID = fetchNone, -1
	default:
		q.access = fetchPermitted
	}
}

// obeysClientQuota is false for brokers: for followers, and for those that repair a log or catch up. Those
// name a leader epoch, which tools that use the same replica id do not.
func (q *fetch) obeysClientQuota() bool {
	copiesReplica := (q.replicaID == debugReplica || q.replicaID == futureReplica) && q.access == fetchAll &&
		len(q.partitions) == 1 && q.partitions[0].leaderEpoch >= 0
	return q.replicaID < 0 && !copiesReplica
}

// authorizeTopics marks the partitions that may not be read. It covers all those of the session on every
// request, because a session outlives changes of the ACLs, and any client that knows its id can use it.
func (q *fetch) authorizeTopics(r *wire.Request) {
	if q.access == fetchAll {
		return
	}
	table := q.b.host.Table()
	for i := range q.partitions {
		switch f := &q.partitions[i]; {
		case q.access == fetchNone:
			f.denied = kerr.TopicAuthorizationFailed
		case i > 0 && f.sameTopic(&q.partitions[i-1]):
			f.denied = q.partitions[i-1].denied
		case q.version >= topicIDsSince:
			f.denied = q.b.authorizeRecords(r, table.TopicByID(f.id), f.topic, f.id)
		default:
			f.denied = q.b.authorizeRecords(r, table.Topic(f.topic), f.topic, f.id)
		}
	}
}
