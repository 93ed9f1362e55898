// Package lagtest imitates a broker with many groups, for tests of the queries about lag.
package lagtest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// End is the high watermark of every partition.
const End = 1000

// Broker leads the one topic, "t", and coordinates all groups. A record's age is a minute for each offset
// that lies between it and End.
type Broker struct {
	Partitions int
	Groups     int
	Commits    int // Each group has commits in that many of the partitions.
	// Lag returns the lag of a commit.
	Lag func(group string, partition int32) int64
	// ListOffsetsTime is how long it takes to answer ListOffsets.
	ListOffsetsTime time.Duration

	ListOffsetsRequests int // those that it has answered
}

// GroupName returns the name of a group. The names sort in the order of their numbers.
func GroupName(i int) string { return fmt.Sprintf("g%06d", i) }

// Cluster returns a cluster of this one broker.
func (b *Broker) Cluster(t *testing.T) *kafkaquery.Cluster {
	topic := kmsg.MetadataResponseTopic{Topic: new("t")}
	for i := range int32(b.Partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: i, Leader: 1})
	}
	md := &kmsg.MetadataResponse{
		Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1}}, Topics: []kmsg.MetadataResponseTopic{topic},
	}
	c, err := kafkaquery.ForClient(md, func(int32) kmsg.Requestor { return b })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Request implements kmsg.Requestor.
func (b *Broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	switch req := req.(type) {
	case *kmsg.ListGroupsRequest:
		return b.listGroups(), nil
	case *kmsg.OffsetFetchRequest:
		return b.fetchOffsets(req), nil
	case *kmsg.ListOffsetsRequest:
		time.Sleep(b.ListOffsetsTime)
		b.ListOffsetsRequests++
		return listOffsets(req), nil
	}
	return nil, fmt.Errorf("lagtest does not answer %s", kmsg.NameForKey(req.Key()))
}

func (b *Broker) listGroups() *kmsg.ListGroupsResponse {
	resp := new(kmsg.ListGroupsResponse)
	for i := range b.Groups {
		g := kmsg.ListGroupsResponseGroup{Group: GroupName(i), GroupState: "Empty"}
		tags.Set(&g.UnknownTags, tags.OffsetCount, []int64{int64(b.Commits)})
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func (b *Broker) fetchOffsets(req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	resp := &kmsg.OffsetFetchResponse{Version: 8}
	for _, g := range req.Groups {
		commits := make([]kmsg.OffsetFetchResponseGroupTopicPartition, b.Commits)
		for i := range int32(b.Commits) {
			commits[i].Partition, commits[i].Offset = i, End-b.Lag(g.Group, i)
		}
		topics := []kmsg.OffsetFetchResponseGroupTopic{{Topic: "t", Partitions: commits}}
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: topics})
	}
	return resp
}

func listOffsets(req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	topic, now := kmsg.ListOffsetsResponseTopic{Topic: "t"}, time.Now()
	for _, p := range req.Topics[0].Partitions {
		answer := kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition}
		if p.Timestamp == kafkaquery.Latest {
			answer.Offset = End
		}
		offsets, _ := tags.Get(&p.UnknownTags, tags.RecordTimes)
		var times []int64
		for _, offset := range offsets {
			times = append(times, now.Add(-time.Duration(End-offset)*time.Minute).UnixMilli())
		}
		if times != nil {
			tags.Set(&answer.UnknownTags, tags.RecordTimes, times)
		}
		topic.Partitions = append(topic.Partitions, answer)
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}
}
