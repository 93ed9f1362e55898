package kafkaquery

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// statusLog is a leader of the status partition that makes up each record when it is fetched.
type statusLog struct {
	end    int64
	record func(offset int64) (topic string, value []byte)
	sent   int
}

func (l *statusLog) Request(_ context.Context, req kmsg.Request) (_ kmsg.Response, err error) {
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		answer := make([]kmsg.ListOffsetsResponseTopicPartition, 1)
		if list.Topics[0].Partitions[0].Timestamp == Latest {
			answer[0].Offset = l.end
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: answer}}}, nil
	}
	ask := req.(*kmsg.FetchRequest).Topics[0].Partitions[0]
	var data []byte
	for at := ask.FetchOffset; at < l.end && len(data) < int(ask.PartitionMaxBytes) && err == nil; at++ {
		topic, value := l.record(at)
		header := batch.MetaWithoutProducer(batch.Offset(at), 0, time.Now().UnixMilli())
		data, err = batch.Build(data, header, []batch.Record{{Key: []byte(topic), Value: value}})
	}
	l.sent += len(data)
	answer := []kmsg.FetchResponseTopicPartition{{RecordBatches: data, HighWatermark: l.end}}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: answer}}}, err
}

var mirrorID = [16]byte{1}

func statusWithLag(lag int64) []byte { return mirrorlog.Status{TopicID: mirrorID, Lag: lag}.Encode() }

func TestMirrorStatusIsBoundedInALongLog(t *testing.T) {
	const topics = 10_000
	log := &statusLog{end: 1e9, record: func(at int64) (string, []byte) { return fmt.Sprint(at % topics), statusWithLag(at) }}
	var mirrors []*health.Mirror
	for i := range topics {
		mirrors = append(mirrors, &health.Mirror{Topic: fmt.Sprint(i), ID: mirrorID})
	}
	if err := ReadMirrorStatus(t.Context(), log, mirrors, time.Now()); err != nil || log.sent > 120*topics {
		t.Fatalf("%d bytes, %v", log.sent, err)
	}
	for i, m := range mirrors {
		if m.Status == nil || m.Status.Lag != log.end-topics+int64(i) {
			t.Fatalf("topic %d has the status %+v", i, m.Status)
		}
	}

	log.sent = 0
	log.record = func(int64) (string, []byte) { return "other", make([]byte, 2000) }
	abandoned := &health.Mirror{Topic: "abandoned"}
	err := ReadMirrorStatus(t.Context(), log, []*health.Mirror{abandoned}, time.Now())
	if err != nil || log.sent > maxStatusBytes+2*fetchBytes || abandoned.State() != health.StateNotRunning {
		t.Errorf("%+v after %d bytes, %v", abandoned, log.sent, err)
	}
}

func TestMirrorStatusIsTheLastRecordOfItsTopic(t *testing.T) {
	for name, tc := range map[string]struct {
		last []byte
		want health.MirrorState
		err  error
	}{
		"stop":          {mirrorlog.Status{TopicID: mirrorID, Stopped: 1}.Encode(), health.StateStopped, nil},
		"tombstone":     {nil, health.StateNotRunning, nil},
		"earlier topic": {mirrorlog.Status{TopicID: [16]byte{2}, Stopped: 1}.Encode(), health.StateNotRunning, nil},
		"later release": {[]byte{99}, health.StateUnknown, mirrorlog.ErrVersion},
	} {
		log := &statusLog{end: 100, record: func(at int64) (string, []byte) {
			switch {
			case at < 50:
				return "orders", statusWithLag(at)
			case at == 50:
				return "orders", tc.last
			}
			return "other", []byte("no status")
		}}
		m := &health.Mirror{Topic: "orders", ID: mirrorID}
		err := ReadMirrorStatus(t.Context(), log, []*health.Mirror{m}, time.Now())
		if !errors.Is(err, tc.err) || m.State() != tc.want {
			t.Errorf("%s: ReadMirrorStatus() gave %+v, %v; want the state %v, %v",
				name, m, err, tc.want, tc.err)
		}
	}
}
