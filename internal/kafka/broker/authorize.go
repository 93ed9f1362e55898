package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// needs is what an API's row declares, and its handler checks through b.client.
type needs = authorizer.Needs

// client returns the permissions of a request's sender. Unlike r, it stays valid after the reply.
func (b *Broker) client(r *wire.Request) authorizer.Session { return b.cfg.Authorizer.For(r) }

// onCluster declares an API that needs one operation on the cluster. refuseRequest must know its request.
func (b *Broker) onCluster(op acl.Operation) wire.Access {
	return b.cfg.Authorizer.Cluster(op, refuseRequest)
}

// coordinateFor is coordinate for a client, which needs its API's permission on the group.
func coordinateFor[T group.Output](
	b *Broker, client authorizer.Session, id string, in group.Input, reply func(T),
) {
	if code := client.Check(acl.Group, id); code != kerr.None {
		reply(in.Reject(code).(T))
		return
	}
	coordinate(b, id, in, reply)
}

// findFor is find for a client, which needs its API's permission on the topic. A name is authorized whether
// or not it exists, so that the error reveals nothing. An unknown id has no name to authorize.
func findFor(client authorizer.Session, img *meta.Image, byID bool, name string, id meta.UUID) wanted {
	w := find(img, byID, name, id)
	if w.topic != nil {
		name = w.topic.Name
	} else if byID {
		return w
	}
	if code := client.Check(acl.Topic, name); code != kerr.None {
		return wanted{code: code}
	}
	return w
}

// checkTopicID checks a client's permission on the topic that has an id.
func (b *Broker) checkTopicID(client authorizer.Session, id meta.UUID) kerr.Code {
	if b.cfg.Authorizer == nil {
		return kerr.None
	}
	return findFor(client, b.Image(), true, "", id).code
}

// topicIDsSince is the first version of Produce and of Fetch that names topics by id.
const topicIDsSince = 13

// authorizeRecords checks the topic of a Produce or a Fetch. hosted is nil if it has no replica here.
func (b *Broker) authorizeRecords(
	r *wire.Request, hosted *partition.Topic, name string, id meta.UUID,
) kerr.Code {
	switch {
	case hosted != nil:
		return b.cfg.Authorizer.CheckTopic(r, hosted.Name)
	case r.Version >= topicIDsSince:
		return b.checkTopicID(b.client(r), id)
	}
	return b.client(r).Check(acl.Topic, name)
}

// checkSubscription checks a client's permissions on a group and on every topic that it subscribes to.
func checkSubscription(client authorizer.Session, groupID string, topics []string) kerr.Code {
	code := client.Check(acl.Group, groupID)
	for i := 0; i < len(topics) && code == kerr.None; i++ {
		code = client.Check(acl.Topic, topics[i])
	}
	return code
}

// checkTxnAndGroup checks a client's permissions for committing a group's offsets in a transaction.
func checkTxnAndGroup(client authorizer.Session, transactionalID, groupID string) kerr.Code {
	if code := client.Check(acl.TransactionalID, transactionalID); code != kerr.None {
		return code
	}
	return client.Check(acl.Group, groupID)
}

// topicFilter returns a function that reports whether a client may see a topic.
func topicFilter(client authorizer.Session) func(topic string) bool {
	return func(topic string) bool { return client.Permits(acl.Topic, topic) }
}

// hiddenTopicsMessage explains why a group is not described to a client that may describe the group itself.
const hiddenTopicsMessage = "The group has described topic(s) that the client is not authorized to describe."

// hasHiddenTopic reports whether an assignment includes a topic that the client may not see.
func hasHiddenTopic(client authorizer.Session, img *meta.Image, assignment []group.Partition) bool {
	for id := range byTopic(assignment) {
		if findFor(client, img, true, "", id).code == kerr.TopicAuthorizationFailed {
			return true
		}
	}
	return false
}

// denial returns the error fields of a response for a failed check.
func denial(code kerr.Code) (int16, *string) { return int16(code), strOrNil(acl.DenialMessage(code)) }

// refuseRequest is the authorizer.Refusal of the APIs that are guarded as a whole.
func refuseRequest(req kmsg.Request, code kerr.Code) kmsg.Response {
	number, message := denial(code)
	switch q := req.(type) {
	case *kmsg.DescribeACLsRequest:
		return &kmsg.DescribeACLsResponse{ErrorCode: number, ErrorMessage: message}
	case *kmsg.DescribeLogDirsRequest:
		return &kmsg.DescribeLogDirsResponse{ErrorCode: number}
	case *kmsg.DescribeClientQuotasRequest:
		return &kmsg.DescribeClientQuotasResponse{ErrorCode: number, ErrorMessage: message}
	case *kmsg.ListConfigResourcesRequest:
		return &kmsg.ListConfigResourcesResponse{ErrorCode: number}
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		result := []kmsg.DescribeUserSCRAMCredentialsResponseResult{{ErrorCode: number, ErrorMessage: message}}
		return &kmsg.DescribeUserSCRAMCredentialsResponse{
			ErrorCode: number, ErrorMessage: message, Results: slices.Repeat(result, len(q.Users)),
		}
	case *kmsg.AlterReplicaLogDirsRequest:
		return refuseLogDirMoves(q, code)
	}
	panic("broker: no refusal for " + kmsg.NameForKey(req.Key()))
}
