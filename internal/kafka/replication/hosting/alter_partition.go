package hosting

import (
	"cmp"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

const (
	maxISRChanges = 2000 // partitions in one AlterPartition request
	isrRetry      = 100 * time.Millisecond
)

// isrChanges holds at most one change for each partition.
type isrChanges map[*partition.Partition]*replica.ISRChange

// isrQueue holds the changes that wait for the next AlterPartition request.
type isrQueue struct {
	ready chan struct{}

	mu      sync.Mutex
	changes isrChanges
}

// put queues a change in place of the partition's earlier one. The caller holds the partition's mutex.
func (q *isrQueue) put(p *partition.Partition, c *replica.ISRChange) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.changes[p] = c
	clock.Wake(q.ready)
}

func (q *isrQueue) nextBatch() isrChanges {
	q.mu.Lock()
	defer q.mu.Unlock()
	next := isrChanges{}
	for p, c := range q.changes {
		if len(next) == maxISRChanges {
			clock.Wake(q.ready)
			break
		}
		next[p] = c
		delete(q.changes, p)
	}
	return next
}

// sendISRChanges sends the queued changes to the controller, one request at a time, until the Host closes.
func (h *Host) sendISRChanges() {
	for {
		select {
		case <-h.stop:
			return
		case <-h.isr.ready:
		}
		changes := h.isr.nextBatch()
		if len(changes) == 0 {
			continue
		}
		replies := make(chan kmsg.Response, 1)
		h.cfg.Dirs.ToController(h.alterPartitionRequest(changes), func(r kmsg.Response) { replies <- r })
		select {
		case <-h.stop:
			return
		case resp := <-replies:
			if failed := h.onAlterPartition(changes, resp); !failed {
				continue
			}
		}
		if !clock.Sleep(h.stop, isrRetry) {
			return
		}
	}
}

// alterPartitionRequest fills in the fields of all versions, since the version is negotiated later.
func (h *Host) alterPartitionRequest(changes isrChanges) *kmsg.AlterPartitionRequest {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = req.MaxVersion(), int32(h.cfg.Env.NodeID), h.epoch.Load()
	topics := map[meta.UUID]int{}
	for p, c := range changes {
		part := kmsg.AlterPartitionRequestTopicPartition{
			Partition: p.Number(), LeaderEpoch: c.LeaderEpoch, PartitionEpoch: c.PartitionEpoch,
		}
		for i, id := range c.ISR {
			part.NewISR = append(part.NewISR, int32(id))
			part.NewEpochISR = append(part.NewEpochISR,
				kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: int32(id), BrokerEpoch: c.BrokerEpochs[i]})
		}
		if len(c.Successors) > 0 {
			part.UnknownTags.Set(tags.Successors, meta.EncodeIDs(c.Successors))
		}
		i, known := topics[p.ID()]
		if !known {
			i, topics[p.ID()] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{Topic: p.Topic(), TopicID: p.ID()})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, part)
	}
	return req
}

// onAlterPartition hands the partitions their results, and reports whether any result is an error. Each
// result is applied on its own goroutine, because an append that hangs keeps its partition locked.
func (h *Host) onAlterPartition(changes isrChanges, response kmsg.Response) (failed bool) {
	results := map[*partition.Partition]replica.ISRResult{}
	unanswered := kerr.UnknownServerError
	if resp, ok := response.(*kmsg.AlterPartitionResponse); ok {
		unanswered = cmp.Or(kerr.Code(resp.ErrorCode), unanswered)
		for _, t := range resp.Topics {
			hosted := h.Table().TopicByID(t.TopidID)
			if t.TopidID == (meta.UUID{}) { // Versions 0 and 1 name the topic.
				hosted = h.Table().Topic(t.Topic)
			}
			for _, p := range t.Partitions {
				r := replica.ISRResult{
					Code: kerr.Code(cmp.Or(resp.ErrorCode, p.ErrorCode)), LeaderEpoch: p.LeaderEpoch,
					PartitionEpoch: p.PartitionEpoch,
				}
				r.ISR = meta.ConvertIDs[meta.NodeID](p.ISR)
				results[hosted.Partition(p.Partition)] = r
			}
		}
	}
	for p, c := range changes {
		r, answered := results[p]
		if !answered {
			r.Code = unanswered
		}
		h.wg.Go(func() { h.applyISRResult(p, c, r) })
		failed = failed || r.Code != kerr.None
	}
	return failed
}

func (h *Host) applyISRResult(p *partition.Partition, c *replica.ISRChange, r replica.ISRResult) {
	if r.Code == kerr.None {
		h.limitedLog.Info("changed the ISR", "partition", p.String(), "isr", r.ISR, "replicas", p.Role().Replicas)
	}
	if r.Code == kerr.NewLeaderElected && len(c.Successors) > 0 {
		h.limitedLog.Warn("handed over a leadership, because no follower reaches this broker",
			"partition", p.String())
		p.EndEpochsBefore(c.LeaderEpoch + 1) // In ZooKeeper mode the controller cannot reach it either.
	}
	if retry := p.OnISRResult(c, r); retry {
		h.limitedLog.Warn("changing the ISR failed; retrying", "partition", p.String(), "error", r.Code)
	}
}

// checkISRs looks for lagging followers four times per replica.lag.time.max.ms, and for followers that may
// join whenever the brokers change, until the Host closes. It covers the partitions in d only, because an
// append to a directory that hangs keeps its partition locked.
func (h *Host) checkISRs(d *logdirs.Dir) {
	ticker := time.NewTicker(max(h.cfg.Env.MaxLag/4, isrRetry))
	defer ticker.Stop()
	for {
		select {
		case <-h.stop:
			return
		case <-ticker.C:
		case <-h.brokersChanged[d]:
		}
		for p := range h.Table().Partitions() {
			if logdirs.DirOf(p) == d && p.IsLeader() && !p.Offline() {
				p.CheckISR()
			}
		}
	}
}
