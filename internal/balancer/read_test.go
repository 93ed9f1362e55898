package balancer

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
)

func TestABrokersDisksAreItsVolumesThatTakeNewReplicas(t *testing.T) {
	dirs := []kmsg.DescribeLogDirsResponseDir{
		{TotalBytes: 100, UsableBytes: 1, IsCordoned: true},
		{ErrorCode: kerr.KafkaStorageError.Code},
		{TotalBytes: 1000, UsableBytes: 300},
		{TotalBytes: 1000, UsableBytes: 300},
		{TotalBytes: -1, UsableBytes: -1},
	}
	b := New(func(_ context.Context, _ int32, req kmsg.Request) (kmsg.Response, error) {
		if req.Key() == kmsg.DescribeLogDirs.Int16() {
			return &kmsg.DescribeLogDirsResponse{Dirs: dirs}, nil
		}
		return req.ResponseKind(), nil
	}, Events{})
	var r brokerReport
	err := b.askBroker(t.Context(), &r)
	if err != nil || r.Drain || !slices.Equal(r.Disks, []balance.Disk{{Capacity: 1000, Used: 700}}) {
		t.Errorf("askBroker() reports %+v, %v; want no draining and one disk with 700 of 1000 bytes used",
			r.Broker, err)
	}
	if !r.FailedDisk || len(r.Lookalikes) != 1 {
		t.Errorf("want a failed disk and a lookalike: %+v", r.Broker)
	}
	dirs[3].Topics = []kmsg.DescribeLogDirsResponseDirTopic{
		{Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: 100}}},
	}
	r = brokerReport{}
	if err := b.askBroker(t.Context(), &r); err != nil || len(r.Disks)+len(r.Lookalikes) != 1 {
		t.Errorf("with different logs and the same space: %+v, %v", r.Broker, err)
	}
	dirs = dirs[:2]
	if err := b.askBroker(t.Context(), &r); err != nil || !r.Drain {
		t.Errorf("with every working directory cordoned: %+v, %v", r.Broker, err)
	}
}

func TestAFailedRoundChangesTheBrokers(t *testing.T) {
	const namedController = 2
	b := New(nil, Events{})
	for i, round := range []struct {
		reader, controller int32
		err                error
	}{
		{2, 2, nil},
		{2, 2, kerr.LeaderNotAvailable},
		{3, 2, context.DeadlineExceeded},
		{5, 5, nil},
		{5, 5, kerr.NotController},
		{2, 2, kerr.RequestTimedOut},
		{3, 3, kerr.NotController},
		{5, 2, nil},
	} {
		err := b.chooseBrokers([]int32{2, 3, 5}, namedController)
		if err != nil || b.reader != round.reader || b.controller != round.controller {
			t.Fatalf("round %d: reader %d, controller %d, %v; want %+v", i, b.reader, b.controller, err, round)
		}
		if round.err != nil {
			b.roundFailed(round.err)
		}
	}
}

func TestAClusterDefaultLiftsTheRateInABrokersFile(t *testing.T) {
	c := kmsg.DescribeConfigsResponseResourceConfig{
		ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
			{Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig, Value: new("9223372036854775807")},
			{Source: kmsg.ConfigSourceStaticBrokerConfig, Value: new("20000")},
		},
	}
	if rate := fileRateOf(c); rate != 0 {
		t.Errorf("moves would be limited to %d bytes per second", rate)
	}
}
