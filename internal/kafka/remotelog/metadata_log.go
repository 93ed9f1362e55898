package remotelog

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/peer/request"
)

// metadataLog is the leader of one partition of the metadata topic.
type metadataLog interface {
	start(ctx context.Context) (batch.Offset, error)
	// end returns the high watermark. A new leader fails the call until its high watermark covers all committed
	// records.
	end(ctx context.Context) (batch.Offset, error)
	// read returns committed batches from the one that holds an offset. The last may be cut off.
	read(ctx context.Context, from batch.Offset) ([]byte, error)
	// append returns when the batch is committed.
	append(ctx context.Context, data []byte) error
}

func (t *Tier) leaderOf(c *catalog) (metadataLog, error) {
	state := t.cfg.Image().TopicByID(c.topic).Partition(c.number)
	if state == nil || state.Leader == meta.NoNode {
		return nil, kerr.LeaderNotAvailable
	}
	if state.Leader != t.self {
		id := tiering.Partition{Topic: tiering.MetadataTopic, TopicID: c.topic, Number: c.number}
		return networkLog{t.replicaClient(id, state.Leader, state.LeaderEpoch, request.Consumer)}, nil
	}
	p := t.cfg.Table().TopicByID(c.topic).Partition(c.number)
	if p == nil || p.Offline() {
		return nil, kerr.KafkaStorageError
	}
	return localLog{p, state.LeaderEpoch, t.cfg.Now}, nil
}

// localLog is a metadataLog that this broker leads. A single node may be unable to connect to itself.
type localLog struct {
	p     *partition.Partition
	epoch int32
	now   func() time.Time
}

// result returns an error unless code is None and the partition is still led. Reads take no lock.
func (l localLog) result(code kerr.Code) error {
	if !l.p.Role().LeadsSince(l.epoch) {
		return kerr.NotLeaderOrFollower
	} else if code != kerr.None {
		return code
	}
	return nil
}

func (l localLog) start(context.Context) (batch.Offset, error) {
	return l.p.LogStart(), l.result(kerr.None)
}

func (l localLog) end(context.Context) (batch.Offset, error) {
	if err := l.result(kerr.None); err != nil {
		return 0, err
	}
	found, code := l.p.OffsetForTimestamp(partition.Latest, partition.ReadUncommitted)
	return found.Offset, l.result(code)
}

func (l localLog) read(_ context.Context, from batch.Offset) (data []byte, err error) {
	if err := l.p.CheckComplete(from, from+1); err != nil {
		return nil, l.result(l.p.ReportReadError(from, err))
	}
	s, err := l.p.Log().Read(from, l.p.HW(), request.FetchBytes, true)
	if err == nil {
		defer s.Release()
		data, err = s.AppendTo(nil)
	}
	if err != nil {
		return nil, l.result(l.p.ReportReadError(from, err))
	}
	return data, l.result(kerr.None)
}

func (l localLog) append(ctx context.Context, data []byte) error {
	var n partition.Notifications
	appended := l.p.AppendClient(data, partition.AppendOptions{AcksAll: true, NowMs: l.now().UnixMilli()}, &n)
	n.Wake()
	if appended.Code != kerr.None {
		return appended.Code
	}
	committed := make(chan kerr.Code, 1)
	l.p.NotifyOnCommit(appended.Epoch, appended.End, func(code kerr.Code) { committed <- code })
	select {
	case code := <-committed:
		return l.result(code)
	case <-time.After(callTimeout):
		return kerr.RequestTimedOut
	case <-ctx.Done():
		return ctx.Err()
	}
}

// networkLog is a metadataLog that another broker leads. It sends ordinary client requests, as Apache Kafka
// does for this topic.
type networkLog struct{ replicaClient }

func (l networkLog) start(ctx context.Context) (batch.Offset, error) {
	return l.Offset(ctx, partition.Earliest)
}

func (l networkLog) end(ctx context.Context) (batch.Offset, error) {
	return l.Offset(ctx, partition.Latest)
}

func (l networkLog) read(ctx context.Context, from batch.Offset) ([]byte, error) {
	answer, err := l.Fetch(ctx, from, -1)
	return answer.RecordBatches, err
}

func (l networkLog) append(ctx context.Context, data []byte) error {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(callTimeout.Milliseconds()/2)
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: l.Topic, TopicID: l.TopicID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: l.Partition, Records: data}},
	}}
	resp, err := l.Broker.Request(ctx, req)
	if err != nil {
		return err
	}
	for _, topic := range resp.(*kmsg.ProduceResponse).Topics {
		for _, answer := range topic.Partitions {
			return kerr.FromWire(answer.ErrorCode)
		}
	}
	return request.ErrNoPartition
}
