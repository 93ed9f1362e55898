package txnclient

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
)

const (
	// markerRetryPause separates two attempts at the partitions that did not take their marker.
	markerRetryPause = 100 * time.Millisecond
	// localLeaderCheck is how often an unanswered local write checks that this broker still leads.
	localLeaderCheck = time.Second
	// maxLocalAppendWait is how long a coordinator waits for the appends of a transaction's local markers.
	maxLocalAppendWait = 500 * time.Millisecond
)

// Marker ends a producer's transaction on one partition.
type Marker struct {
	ProducerID       int64
	ProducerEpoch    int16
	Commit           bool
	CoordinatorEpoch int32
	Version          int8 // transaction.version
}

// Batch encodes the marker as a control batch.
func (m *Marker) Batch(timestamp int64) ([]byte, error) {
	h := batch.MetaWithoutProducer(0, 0, timestamp)
	h.ProducerID, h.ProducerEpoch, h.Transactional, h.Control = m.ProducerID, m.ProducerEpoch, true, true
	return batch.Build(nil, h, []batch.Record{record.TxnMarker(m.Commit, m.CoordinatorEpoch)})
}

// markerJob writes one transaction's markers. Each partition has at most one attempt under way, and is
// retried whether or not the others have answered.
type markerJob struct {
	client *Client
	ctx    context.Context
	id     string
	marker Marker
	done   func(*txn.MarkersDone)

	mu        sync.Mutex
	remaining int               // partitions that still need the marker
	failed    []record.TxnTopic // those that wait for retryFailed
	fenced    bool              // by a higher coordinator epoch
	stale     bool              // a partition knows a higher producer epoch
}

// WriteMarkers writes a decided transaction's markers and calls done when all are committed. It gives up
// without calling done if ctx ends, or if a partition knows a higher coordinator epoch.
func (c *Client) WriteMarkers(
	ctx context.Context, m *txn.Markers, coordinatorEpoch int32, done func(*txn.MarkersDone),
) {
	j := &markerJob{client: c, ctx: ctx, id: m.ID, done: done, marker: Marker{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, Commit: m.Commit,
		CoordinatorEpoch: coordinatorEpoch, Version: int8(m.ClientVersion),
	}}
	for _, t := range m.Topics {
		j.remaining += len(t.Partitions)
	}
	if j.remaining == 0 {
		j.finish()
		return
	}
	j.send(m.Topics)
}

func (j *markerJob) send(topics []record.TxnTopic) {
	if j.ctx.Err() != nil {
		return
	}
	cfg := &j.client.cfg
	img := cfg.Image()
	// A coordinator starts just before the image that elected it is published. An older image may lack
	// topics of the transaction, which would be mistaken for deleted ones.
	if p := statePartition(img, j.id); p == nil || p.LeaderEpoch < j.marker.CoordinatorEpoch {
		time.AfterFunc(markerRetryPause, func() { j.send(topics) })
		return
	}
	var local []<-chan struct{}
	remote := map[meta.NodeID][]record.TxnTopic{}
	for _, t := range topics {
		topic := img.Topic(t.Topic)
		for _, n := range t.Partitions {
			switch p := topic.Partition(n); {
			case p == nil: // deleted
				j.onResult(t.Topic, n, kerr.None)
			case p.Leader == meta.NoNode:
				j.onResult(t.Topic, n, kerr.LeaderNotAvailable)
			case p.Leader == cfg.Self:
				local = append(local, j.writeLocal(t.Topic, n))
			default:
				remote[p.Leader] = appendPartition(remote[p.Leader], t.Topic, n)
			}
		}
	}
	for leader, led := range remote {
		j.client.markers.Add(leader, markerItem{j, led})
	}
	j.client.awaitLocalAppends(local)
}

// writeLocal writes the marker to a partition that this broker leads. The write may hang on a stalled disk,
// so it has its own goroutine, and counts as refused once another broker leads. A write that hangs is never
// repeated while this broker leads: the later of two markers could end the producer's next transaction. The
// returned channel is closed when the append has returned.
func (j *markerJob) writeLocal(topic string, partition int32) <-chan struct{} {
	cfg := &j.client.cfg
	var reported atomic.Bool
	report := func(code kerr.Code) {
		if reported.CompareAndSwap(false, true) {
			j.onResult(topic, partition, code)
		}
	}
	var checkLeader func()
	checkLeader = func() {
		if reported.Load() || j.ctx.Err() != nil {
			return
		}
		if p := cfg.Image().Topic(topic).Partition(partition); p == nil || p.Leader != cfg.Self {
			report(kerr.NotLeaderOrFollower)
			return
		}
		time.AfterFunc(localLeaderCheck, checkLeader)
	}
	firstCheck := time.AfterFunc(localLeaderCheck, checkLeader)
	appended := make(chan struct{})
	go func() {
		defer close(appended)
		cfg.WriteLocal(&j.marker, topic, partition, func(code kerr.Code) {
			firstCheck.Stop()
			report(code)
		})
	}()
	return appended
}

// awaitLocalAppends waits for local markers to be appended before EndTxn is answered, so that on a single
// node a commit is visible at once. While any append has outlasted maxLocalAppendWait, it does not wait at
// all.
func (c *Client) awaitLocalAppends(appends []<-chan struct{}) {
	if len(appends) == 0 || c.overdueMarkers.Load() > 0 {
		return
	}
	timeout := time.After(maxLocalAppendWait)
	for _, appended := range appends {
		select {
		case <-appended:
		case <-timeout:
			c.overdueMarkers.Add(1)
			go func() {
				<-appended
				c.overdueMarkers.Add(-1)
			}()
			return
		}
	}
}

// onResult may run under a partition's lock.
func (j *markerJob) onResult(topic string, partition int32, code kerr.Code) {
	j.mu.Lock()
	switch code {
	case kerr.None, kerr.UnsupportedForMessageFormat:
		j.remaining--
	case kerr.InvalidProducerEpoch:
		j.remaining--
		j.stale = true
	case kerr.TransactionCoordinatorFenced:
		j.fenced = true
		j.client.cfg.Log.Info("a partition refused a transaction marker because a newer transaction coordinator has taken over", "transactional.id", j.id,
			"producer.id", j.marker.ProducerID, "epoch", j.marker.ProducerEpoch, "topic", topic,
			"partition", partition, "error", code)
	default:
		if len(j.failed) == 0 {
			time.AfterFunc(markerRetryPause, j.retryFailed)
		}
		j.failed = appendPartition(j.failed, topic, partition)
	}
	finished := j.remaining == 0
	j.mu.Unlock()
	if finished {
		j.finish()
	}
}

func (j *markerJob) retryFailed() {
	j.mu.Lock()
	failed, fenced := j.failed, j.fenced
	j.failed = nil
	j.mu.Unlock()
	if !fenced {
		j.send(groupByTopic(failed))
	}
}

func (j *markerJob) finish() {
	j.done(&txn.MarkersDone{
		ID: j.id, ProducerID: j.marker.ProducerID, ProducerEpoch: j.marker.ProducerEpoch, StaleEpoch: j.stale,
	})
}

// markerItem is the part of a send that goes to one broker.
type markerItem struct {
	job    *markerJob
	topics []record.TxnTopic
}

// sendMarkers puts each producer into a request once, because the response is keyed by producer id.
func sendMarkers(call interbroker.Call, items []markerItem) (deferred []markerItem) {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	byProducer := map[int64]results{}
	var sent []markerItem
	for _, item := range items {
		switch id := item.job.marker.ProducerID; {
		case item.job.ctx.Err() != nil:
		case byProducer[id] != nil:
			deferred = append(deferred, item)
		default:
			byProducer[id], sent = results{}, append(sent, item)
			req.Markers = append(req.Markers, item.encode())
		}
	}
	if len(sent) == 0 {
		return nil
	}
	if resp, err := call(req); err == nil {
		for _, m := range resp.(*kmsg.WriteTxnMarkersResponse).Markers {
			if r := byProducer[m.ProducerID]; r != nil {
				r.readMarkers(m.Topics)
			}
		}
	}
	for _, item := range sent {
		for _, t := range item.topics {
			for _, n := range t.Partitions {
				item.job.onResult(t.Topic, n, byProducer[item.job.marker.ProducerID].code(t.Topic, n))
			}
		}
	}
	return deferred
}

func (item markerItem) encode() kmsg.WriteTxnMarkersRequestMarker {
	m := &item.job.marker
	out := kmsg.WriteTxnMarkersRequestMarker{
		ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, Committed: m.Commit,
		CoordinatorEpoch: m.CoordinatorEpoch, TransactionVersion: m.Version,
	}
	for _, t := range item.topics {
		out.Topics = append(out.Topics,
			kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}

func (r results) readMarkers(topics []kmsg.WriteTxnMarkersResponseMarkerTopic) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			r[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = kerr.Code(p.ErrorCode)
		}
	}
}
