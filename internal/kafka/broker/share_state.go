package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// sharePartitionAPIs returns the APIs with which members of share groups fetch and acknowledge (KIP-932), and
// those with which brokers reach the share coordinator. The latter are served at any level of share.version.
func (b *Broker) sharePartitionAPIs() []wire.API {
	if b.cfg.Shares == nil {
		return nil
	}
	return []wire.API{
		{Key: 78, Min: 1, Max: 2, Serve: b.serveShareFetch, Access: needs{Group: acl.Read, Topic: acl.Read}},
		{
			Key: 79, Min: 1, Max: 2, Serve: b.serveShareAcknowledge,
			Access: needs{Group: acl.Read, Topic: acl.Read},
		},
		{
			Key: 83, Min: 0, Max: 0, Serve: b.serveInitializeShareGroupState,
			Access: needs{Cluster: acl.ClusterAction},
		},
		{Key: 84, Min: 0, Max: 0, Serve: b.serveReadShareGroupState, Access: needs{Cluster: acl.ClusterAction}},
		{Key: 85, Min: 0, Max: 1, Serve: b.serveWriteShareGroupState, Access: needs{Cluster: acl.ClusterAction}},
		{Key: 86, Min: 0, Max: 0, Serve: b.serveDeleteShareGroupState, Access: needs{Cluster: acl.ClusterAction}},
		{
			Key: 87, Min: 0, Max: 1, Serve: b.serveReadShareGroupStateSummary,
			Access: needs{Cluster: acl.ClusterAction},
		},
	}
}

// shareGroupsEnabled reports whether share.version allows members of share groups to be served.
func (b *Broker) shareGroupsEnabled() bool { return b.Image().Feature(meta.FeatureShare) >= 1 }

// submitToShareCoordinator passes a request about a share partition to this broker's coordinator of it. done
// is called once, on any goroutine, possibly before this call returns.
func (b *Broker) submitToShareCoordinator(key *share.Key, in share.Input, done func(*share.Answer)) {
	n := partitionCount(b.Image(), shareTopic)
	if n == 0 {
		done(in.Reject(kerr.NotCoordinator))
		return
	}
	if _, writes := in.(*share.Write); writes {
		began, next := time.Now(), done
		done = func(out *share.Answer) {
			b.metrics.ShareWrites.ObserveDuration(time.Since(began))
			next(out)
		}
	}
	b.cfg.Shares.Submit(key.Coordinator(n), in, done)
}

// stateRequest is one share partition of a request to the share coordinator.
type stateRequest struct {
	key           share.Key
	in            share.Input
	negativeEpoch string              // "leader" or "state" if that epoch is negative
	mustExist     bool                // the partition must be in the metadata
	done          func(*share.Answer) // fills the partition's entry in the response
}

// serveStateRequests submits the partitions of a request to the share coordinator, and sends resp once all
// have their results. operation names the API in error messages.
func (b *Broker) serveStateRequests(r *wire.Request, resp kmsg.Response, operation string, parts []stateRequest) {
	if code := b.client(r).CheckCluster(); code != kerr.None {
		for i := range parts {
			parts[i].done(&share.Answer{Code: code, Message: acl.DenialMessage(code)})
		}
		r.Reply(resp)
		return
	}
	oneDone := countdown(len(parts), func() { r.Reply(resp) })
	for i := range parts {
		q := &parts[i]
		b.submitStateRequest(q, func(out *share.Answer) {
			if out.Message == "" {
				out.Message = sharepartition.StateMessage(operation, out.Code)
			}
			q.done(out)
			oneDone()
		})
	}
}

func (b *Broker) submitStateRequest(q *stateRequest, done func(*share.Answer)) {
	refuse := func(code kerr.Code, message string) { done(&share.Answer{Code: code, Message: message}) }
	switch {
	case q.key.Partition < 0:
		refuse(kerr.InvalidRequest, "The partition id cannot be a negative number.")
	case q.negativeEpoch != "":
		refuse(kerr.InvalidRequest, "The "+q.negativeEpoch+" epoch cannot be a negative number.")
	case q.mustExist && lookupTopic(b.Image(), true, "", q.key.TopicID).checkPartition(q.key.Partition) != kerr.None:
		refuse(kerr.UnknownTopicOrPartition, unknownPartitionMessage)
	default:
		b.submitToShareCoordinator(&q.key, q.in, done)
	}
}

// nameIfNegative returns name if epoch is negative, and otherwise "".
func nameIfNegative(name string, epoch int32) string {
	if epoch < 0 {
		return name
	}
	return ""
}
