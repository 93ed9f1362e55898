package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// sharePartitionAPIs are the rows of share groups' partitions (KIP-932): what members ask, and what leaders
// of partitions and group coordinators ask the share coordinator. The latter is served whatever the level of
// share.version.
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

// shareGroupsOn tells whether members of share groups are served.
func (b *Broker) shareGroupsOn() bool { return b.Image().Feature(meta.FeatureShare) >= 1 }

// shareState gives in, which is about key, to the share coordinator of key. done is called once, perhaps
// before it returns, on any goroutine.
func (b *Broker) shareState(key *share.Key, in share.Input, done func(*share.Answer)) {
	n := partitionsOf(b.Image(), shareTopic)
	if n == 0 {
		done(in.Reject(kerr.NotCoordinator))
		return
	}
	if _, writes := in.(*share.Write); writes {
		began, told := time.Now(), done
		done = func(out *share.Answer) {
			b.m.ShareWrites.ObserveDuration(time.Since(began))
			told(out)
		}
	}
	b.cfg.Shares.Submit(key.Coordinator(n), in, done)
}

// shareRequest is one share partition of a request about share state.
type shareRequest struct {
	key   share.Key
	in    share.Input
	epoch string              // which epoch is negative, "" if none
	known bool                // the partition must be one that there is
	done  func(*share.Answer) // fills its part of the reply
}

// answerState asks the coordinators about parts, and replies when all are answered. what is to be done, as
// the messages of failures say it.
func (b *Broker) answerState(r *wire.Request, resp kmsg.Response, what string, parts []shareRequest) {
	if code := b.client(r).CheckCluster(); code != kerr.None {
		for i := range parts {
			parts[i].done(&share.Answer{Code: code, Message: acl.DenialMessage(code)})
		}
		r.Reply(resp)
		return
	}
	part := gather(len(parts), func() { r.Reply(resp) })
	for i := range parts {
		q := &parts[i]
		b.askState(q, func(out *share.Answer) {
			if out.Message == "" {
				out.Message = sharepartition.StateMessage(what, out.Code)
			}
			q.done(out)
			part()
		})
	}
}

func (b *Broker) askState(q *shareRequest, done func(*share.Answer)) {
	refuse := func(code kerr.Code, message string) { done(&share.Answer{Code: code, Message: message}) }
	switch {
	case q.key.Partition < 0:
		refuse(kerr.InvalidRequest, "The partition id cannot be a negative number.")
	case q.epoch != "":
		refuse(kerr.InvalidRequest, "The "+q.epoch+" epoch cannot be a negative number.")
	case q.known && find(b.Image(), true, "", q.key.TopicID).has(q.key.Partition) != kerr.None:
		refuse(kerr.UnknownTopicOrPartition, noSuchPartition)
	default:
		b.shareState(&q.key, q.in, done)
	}
}

// negative names an epoch if it is.
func negative(name string, epoch int32) string {
	if epoch < 0 {
		return name
	}
	return ""
}

// forgetShares has the share coordinators here forget topics that are gone.
func (b *Broker) forgetShares() {
	gone := func(id meta.UUID) bool {
		img := b.Image()
		return img.TopicByID(id) == nil && !b.lagsBehindElection(img, shareTopic)
	}
	b.cfg.Shares.Each(&share.DeleteTopics{Gone: gone}, true, func([]*share.Answer) {})
}

// refreshShares has old share state written again, so that pruneShares finds something to delete.
func (b *Broker) refreshShares(time.Time) {
	b.forgetShares() // a node that was killed may have missed it
	b.cfg.Shares.Each(&share.Refresh{Older: b.cfg.ShareRefresh}, false, func([]*share.Answer) {})
}

// pruneShares deletes what isn't needed any more of the logs that this node's share coordinators write to.
// Each log has a goroutine of its own, at most one, because pruning syncs and a disk may hang.
func (b *Broker) pruneShares(time.Time) {
	for n := range partitionsOf(b.Image(), shareTopic) {
		p := b.Partition(shareTopic, n)
		if p == nil || !p.IsLeader() || p.LogStart() == p.LEO() {
			continue
		}
		if _, running := b.pruning.LoadOrStore(p, true); running {
			continue
		}
		b.wg.Go(func() {
			defer b.pruning.Delete(p)
			answer := make(chan *share.Answer, 1)
			b.cfg.Shares.Submit(n, &share.Needed{}, func(out *share.Answer) { answer <- out })
			select {
			case out := <-answer:
				if out.Code == kerr.None {
					b.pruneShareState(p, batch.Offset(out.Offset))
				}
			case <-b.stop:
			}
		})
	}
}

// pruneShareState moves the log's start to an offset, as far as it is committed.
func (b *Broker) pruneShareState(p *Partition, to batch.Offset) {
	log := p.Log()
	if to = min(to, p.HW()); log == nil || to <= p.LogStart() {
		return
	}
	// The snapshots that replace the records must survive a power cut, as the new start will.
	if err := log.Flush(); err != nil {
		_ = p.StorageError("flush", err)
		return
	}
	if _, code := p.DeleteRecords(to); code != kerr.None {
		b.log.Warn("old share state can't be deleted", "partition", p.String(), "offset", to, "error", code)
	}
}
