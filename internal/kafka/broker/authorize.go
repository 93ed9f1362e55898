package broker

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// needs lists the ACL operations that an API requires. The API's handler checks them through b.permissions.
type needs = authorizer.Needs

// permissions returns the session that checks what a request's sender may do. Unlike r, the session stays
// valid after the reply.
func (b *Broker) permissions(r *wire.Request) authorizer.Session {
	return b.cfg.Authorizer.SessionFor(r)
}

// requireClusterPermission returns the wire.Access of an API that needs one operation on the cluster.
// refuseRequest must have a case for the API's request type.
func (b *Broker) requireClusterPermission(op acl.Operation) wire.Access {
	return b.cfg.Authorizer.RequireClusterPermission(op, refuseRequest)
}

// authorizeAndSubmit passes a request to the group's coordinator, if the client is allowed the operation on
// the group that the API needs. Otherwise it replies with the authorization error.
func authorizeAndSubmit[T group.Output](
	b *Broker, client authorizer.Session, groupID string, in group.Input, reply func(T),
) {
	if code := client.AuthorizeForAPI(acl.Group, groupID); code != kerr.None {
		reply(in.Reject(code).(T))
		return
	}
	submitToGroup(b, groupID, in, reply)
}

// authorizeSubscription checks a client's permissions on a group and on every topic that it subscribes to.
func authorizeSubscription(client authorizer.Session, groupID string, topics []string) kerr.Code {
	code := client.AuthorizeForAPI(acl.Group, groupID)
	for i := 0; i < len(topics) && code == kerr.None; i++ {
		code = client.AuthorizeForAPI(acl.Topic, topics[i])
	}
	return code
}

// authorizeTxnAndGroup checks a client's permissions for committing a group's offsets in a transaction.
func authorizeTxnAndGroup(client authorizer.Session, transactionalID, groupID string) kerr.Code {
	if code := client.AuthorizeForAPI(acl.TransactionalID, transactionalID); code != kerr.None {
		return code
	}
	return client.AuthorizeForAPI(acl.Group, groupID)
}

// topicVisibleTo returns a function that reports whether a client may see a topic.
func topicVisibleTo(client authorizer.Session) func(topic string) bool {
	return func(topic string) bool { return client.AllowsForAPI(acl.Topic, topic) }
}

// hiddenTopicsMessage explains why a group is not described to a client that may describe the group itself.
const hiddenTopicsMessage = "The group has described topic(s) that the client is not authorized to describe."

// hasHiddenTopic reports whether an assignment includes a topic that the client may not see.
func hasHiddenTopic(client authorizer.Session, img *meta.Image, assignment []group.Partition) bool {
	for id := range partitionsByTopic(assignment) {
		if serving.LookupAuthorized(client, img, true, "", id).Code == kerr.TopicAuthorizationFailed {
			return true
		}
	}
	return false
}

// denialFields returns the error code and message that a response carries after a failed authorization.
func denialFields(code kerr.Code) (int16, *string) {
	return int16(code), nullable.NullIfEmpty(acl.DenialMessage(code))
}

// refuseRequest builds the error response for a request whose sender lacks the cluster permission that the
// whole API requires. It is an authorizer.Refusal.
func refuseRequest(req kmsg.Request, code kerr.Code) kmsg.Response {
	errorCode, message := denialFields(code)
	switch q := req.(type) {
	case *kmsg.DescribeACLsRequest:
		return &kmsg.DescribeACLsResponse{ErrorCode: errorCode, ErrorMessage: message}
	case *kmsg.DescribeClientQuotasRequest:
		return &kmsg.DescribeClientQuotasResponse{ErrorCode: errorCode, ErrorMessage: message}
	case *kmsg.DescribeUserSCRAMCredentialsRequest:
		result := []kmsg.DescribeUserSCRAMCredentialsResponseResult{{ErrorCode: errorCode, ErrorMessage: message}}
		return &kmsg.DescribeUserSCRAMCredentialsResponse{
			ErrorCode: errorCode, ErrorMessage: message, Results: slices.Repeat(result, len(q.Users)),
		}
	}
	return wire.ErrorResponse(req, code)
}

// authenticatedOnly is the wire.Access of the delegation token requests that are forwarded to the controller.
// It refuses clients that may not use tokens, such as anonymous ones, because Apache's controller relies on
// the broker to do so. Like authorizer.ByController, it leaves the ACLs to the controller.
type authenticatedOnly struct{}

// Admit implements wire.Access.
func (authenticatedOnly) Admit(r *wire.Request) bool {
	const code = int16(kerr.DelegationTokenRequestNotAllowed)
	switch caller, key := r.Conn.Principal, kmsg.Key(r.Key); {
	case meta.MayUseTokenAPIs(caller):
		return true
	case !r.Decode(key.Request()): // The audit trail sees only decoded requests.
	case key == kmsg.RenewDelegationToken:
		r.Reply(&kmsg.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: -1})
	case key == kmsg.ExpireDelegationToken:
		r.Reply(&kmsg.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: -1})
	default:
		r.Reply(&kmsg.CreateDelegationTokenResponse{
			ErrorCode: code, IssueTimestamp: -1, ExpiryTimestamp: -1, MaxTimestamp: -1,
			PrincipalType: caller.Type, PrincipalName: caller.Name,
			TokenRequesterPrincipalType: caller.Type, TokenRequesterPrincipalName: caller.Name,
		})
	}
	return false
}

// isFromNode reports whether a request may use the memory that is reserved for traffic between nodes. Any
// client can make its request header look like a broker's, so the request must also arrive on an inter-node
// listener, from a principal with CLUSTER_ACTION. A cluster with one listener and no authorizer has no way to
// tell such a client from a broker.
func (b *Broker) isFromNode(r *wire.Request) bool {
	return claimsToBeNode(r) && b.cfg.Node.IsInterNodeListener(r.Conn.Listener) &&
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
		// Since version 15, the replica id of a Fetch is at the end of the body, and the body cannot be read before
		// memory is reserved for it. So the client id decides: Kalda's and Apache's fetchers both have client ids
		// like "broker-1-fetcher-0".
		id, ok := strings.CutPrefix(r.ClientID, "broker-")
		return ok && id != "" && id[0] >= '0' && id[0] <= '9'
	}
	return false
}
