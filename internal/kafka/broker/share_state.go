package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// submitToShareCoordinator passes a request about a share partition to this broker's share coordinator. done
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
	b.cfg.Shares.Submit(key.CoordinatorPartition(n), in, done)
}

// shareStateRequest is one share partition of a request that initializes, reads, writes or deletes share
// group state.
type shareStateRequest struct {
	key                     share.Key
	in                      share.Input
	leaderEpoch, stateEpoch int32               // 0 if the request has no such epoch
	mustExist               bool                // the partition must be in the metadata
	fillResponse            func(*share.Answer) // fills the partition's entry in the response
}

// serveShareStateRequests submits the partitions of a request to the share coordinator, and sends resp once
// all have their results. operation names the API in error messages.
func (b *Broker) serveShareStateRequests(
	r *wire.Request, resp kmsg.Response, operation string, parts []shareStateRequest,
) {
	if code := b.permissions(r).AuthorizeClusterForAPI(); code != kerr.None {
		for i := range parts {
			parts[i].fillResponse(&share.Answer{Code: code, Message: acl.DenialMessage(code)})
		}
		r.Reply(resp)
		return
	}
	oneDone := serving.Countdown(len(parts), func() { r.Reply(resp) })
	for i := range parts {
		q := &parts[i]
		b.submitShareStateRequest(q, func(out *share.Answer) {
			if out.Message == "" {
				out.Message = sharepartition.StateErrorMessage(operation, out.Code)
			}
			q.fillResponse(out)
			oneDone()
		})
	}
}

func (b *Broker) submitShareStateRequest(q *shareStateRequest, done func(*share.Answer)) {
	refuse := func(code kerr.Code, message string) { done(&share.Answer{Code: code, Message: message}) }
	switch {
	case q.key.Partition < 0:
		refuse(kerr.InvalidRequest, "The partition id cannot be a negative number.")
	case q.leaderEpoch < 0:
		refuse(kerr.InvalidRequest, "The leader epoch cannot be a negative number.")
	case q.stateEpoch < 0:
		refuse(kerr.InvalidRequest, "The state epoch cannot be a negative number.")
	case q.mustExist &&
		serving.LookupTopic(b.Image(), true, "", q.key.TopicID).CheckPartition(q.key.Partition) != kerr.None:
		refuse(kerr.UnknownTopicOrPartition, unknownPartitionMessage)
	default:
		b.submitToShareCoordinator(&q.key, q.in, done)
	}
}

// submitOwnShareStateRequest passes a request of this broker to its own share coordinator.
//
// The group coordinator can know a topic before this broker has published it. The state of such a topic is
// refused, as it is for another broker, because the cleanup would take the topic for a deleted one.
func (b *Broker) submitOwnShareStateRequest(key *share.Key, in share.Input, done func(*share.Answer)) {
	_, createsState := in.(*share.Initialize)
	b.submitShareStateRequest(&shareStateRequest{key: *key, in: in, mustExist: createsState}, done)
}

// initializeShareState asks the share coordinators to initialize the state of a group's partitions, and then
// reports the results to the group coordinator. done gets a result for each partition, in order. If the group
// coordinator returns an error, the partitions that were initialized get that error.
func (b *Broker) initializeShareState(
	groupID string, inits []group.ShareStateInit, done func([]share.Answer),
) {
	if len(inits) == 0 {
		done(nil)
		return
	}
	parts := convertAll(inits,
		func(p *group.ShareStateInit) ident.TopicIDPartition { return sharePartitionID(&p.Partition) })
	request := func(i int, key share.Key) share.Input {
		return &share.Initialize{Key: key, StateEpoch: inits[i].StateEpoch, Start: inits[i].StartOffset}
	}
	b.sharePersister.SubmitAll(groupID, parts, request, func(outs []share.Answer) {
		in := &group.ShareStateInitialized{Group: groupID}
		for i := range outs {
			// A state with a later epoch exists if the group's own log has lost its end. It can be used.
			if outs[i].Code == kerr.None || outs[i].Code == kerr.FencedStateEpoch {
				in.Succeeded = append(in.Succeeded, inits[i].Partition)
				continue
			}
			in.Failed = append(in.Failed, inits[i].Partition)
			b.log.Warn("cannot initialize the state of a share partition", "group", groupID, "topic", parts[i].TopicID,
				"partition", parts[i].Partition, "error", outs[i].Code, "message", outs[i].Message)
		}
		submitToGroup(b, groupID, in, func(out *group.Status) {
			for i := range outs {
				if outs[i].Code == kerr.None {
					outs[i].Code = out.Code
				}
			}
			done(outs)
		})
	})
}

// restoreLostShareState initializes those partitions for which the share coordinators have no state.
func (b *Broker) restoreLostShareState(groupID string, inits []group.ShareStateInit) {
	parts := convertAll(inits,
		func(p *group.ShareStateInit) ident.TopicIDPartition { return sharePartitionID(&p.Partition) })
	request := func(_ int, key share.Key) share.Input { return &share.ReadSummary{Key: key} }
	b.sharePersister.SubmitAll(groupID, parts, request, func(outs []share.Answer) {
		absent := map[group.Partition]group.ShareStateInit{}
		for i := range outs {
			if outs[i].HasNoState() {
				absent[inits[i].Partition] = inits[i]
			}
		}
		if len(absent) == 0 {
			return
		}
		// An administrator may have deleted the state meanwhile. The group then no longer lists the partition.
		list := &group.ListSharePartitions{Group: groupID}
		submitToGroup(b, groupID, list, func(out *group.ListSharePartitionsReply) {
			var lost []group.ShareStateInit
			for _, p := range out.Partitions {
				if request, isAbsent := absent[p]; isAbsent {
					lost = append(lost, request)
					b.log.Warn("the state of a share partition was lost; the group starts again according to share.auto.offset.reset",
						"group", groupID, "topic", p.Topic(), "partition", p.Number())
				}
			}
			b.initializeShareState(groupID, lost, func([]share.Answer) {})
		})
	})
}

// deleteShareState asks the share coordinators to delete the state of a group's partitions. done gets the
// first failure of each topic.
func (b *Broker) deleteShareState(
	groupID string, ps []group.Partition, done func(map[meta.UUID]share.Answer),
) {
	failed := map[meta.UUID]share.Answer{}
	parts := convertAll(ps, sharePartitionID)
	request := func(_ int, key share.Key) share.Input { return &share.Delete{Key: key} }
	b.sharePersister.SubmitAll(groupID, parts, request, func(outs []share.Answer) {
		for i := range outs {
			if _, known := failed[parts[i].TopicID]; !known && outs[i].Code != kerr.None {
				failed[parts[i].TopicID] = outs[i]
				b.log.Warn("cannot delete the state of a share partition", "group", groupID, "topic", parts[i].TopicID,
					"partition", parts[i].Partition, "error", outs[i].Code, "message", outs[i].Message)
			}
		}
		done(failed)
	})
}

func sharePartitionID(p *group.Partition) ident.TopicIDPartition {
	return ident.TopicIDPartition{TopicID: p.Topic(), Partition: p.Number()}
}
