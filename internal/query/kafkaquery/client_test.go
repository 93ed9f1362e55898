package kafkaquery

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// slowTier answers as a broker does whose read of remote storage is still pending.
type slowTier struct{}

func (slowTier) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	partitions := []kmsg.FetchResponseTopicPartition{{HighWatermark: 50, LastStableOffset: 50}}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: partitions}}}, nil
}

func TestReadAges_SlowRemoteStorageLeavesTheAgeUnknown(t *testing.T) {
	md := &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{
		{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}}},
	}}
	c, err := ForClient(md, func(int32) kmsg.Requestor { return slowTier{} })
	if err != nil {
		t.Fatal(err)
	}
	g := &Group{Offsets: []Offset{{Topic: "t", Partition: 0, Next: 5, End: 50, Lag: 45, Age: Unknown}}}
	err = c.ReadAges(t.Context(), []*Group{g})
	if age := g.Offsets[0].Age; age != Unknown || !errors.Is(err, errNoRecordsSent) {
		t.Errorf("age %v, error %v", age, err)
	}
}
