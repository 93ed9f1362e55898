package sharepartition

import (
	"bytes"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// produceTimeoutMs is how long another broker may take to commit a batch of dead letters.
const produceTimeoutMs = 20_000

// leaderRequest is a complete request to a partition's leader. done gets nil if it failed.
type leaderRequest struct {
	req  kmsg.Request
	done func(kmsg.Response)
}

func sendEach(call interbroker.Call, requests []leaderRequest) []leaderRequest {
	for _, r := range requests {
		resp, _ := call(r.req) // The queue has logged the error.
		r.done(resp)
	}
	return nil
}

// produce appends a batch with acks=all, wherever the partition is led.
func (c *Cache) produce(t *meta.Topic, n int32, records []byte, done func(kerr.Code)) {
	if p, code := c.led(ident.TopicIDPartition{TopicID: t.ID, Partition: n}); code == kerr.None {
		var notifications partition.Notifications
		options := partition.AppendOptions{AcksAll: true, NowMs: c.cfg.Now().UnixMilli()}
		a := p.AppendClient(bytes.Clone(records), options, &notifications) // A retry needs it unstamped.
		notifications.Wake()
		if a.Code != kerr.None {
			done(a.Code)
		} else {
			p.NotifyOnCommit(a.Epoch, a.End, done)
		}
		return
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: produceTimeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		Topic: t.Name, TopicID: t.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: n, Records: records}},
	}}}
	c.produces.Add(t.Partitions[n].Leader, leaderRequest{req, func(resp kmsg.Response) {
		code := kerr.NetworkException
		if r, ok := resp.(*kmsg.ProduceResponse); ok && len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			code = kerr.Code(r.Topics[0].Partitions[0].ErrorCode)
		}
		done(code)
	}})
}

// HighWatermarks asks the leaders of partitions for their high watermarks, from which a group's lag follows.
// done is called once, on any goroutine. A partition whose leader does not answer is left out.
func (c *Cache) HighWatermarks(ids []ident.TopicIDPartition, done func(map[ident.TopicIDPartition]int64)) {
	img := c.cfg.Image()
	offsets := map[ident.TopicIDPartition]int64{}
	remote := map[meta.NodeID]map[string][]int32{}
	for _, id := range ids {
		t := img.TopicByID(id.TopicID)
		if p, code := c.led(id); code == kerr.None {
			offsets[id] = int64(p.HW())
		} else if state := t.Partition(id.Partition); state != nil {
			if remote[state.Leader] == nil {
				remote[state.Leader] = map[string][]int32{}
			}
			remote[state.Leader][t.Name] = append(remote[state.Leader][t.Name], id.Partition)
		}
	}
	var mu sync.Mutex
	pending := len(remote) + 1
	collect := func(resp kmsg.Response) {
		mu.Lock()
		defer mu.Unlock()
		if r, ok := resp.(*kmsg.ListOffsetsResponse); ok {
			readOffsets(img, r, offsets)
		}
		pending--
		if pending == 0 {
			done(offsets)
		}
	}
	for leader, topics := range remote {
		c.listOffsets.Add(leader, leaderRequest{latestOffsetsRequest(topics), collect})
	}
	collect(nil)
}

func latestOffsetsRequest(topics map[string][]int32) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	for name, numbers := range topics {
		t := kmsg.ListOffsetsRequestTopic{Topic: name}
		slices.Sort(numbers)
		for _, n := range slices.Compact(numbers) {
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition: n, CurrentLeaderEpoch: -1, Timestamp: partition.Latest,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func readOffsets(img *meta.Image, resp *kmsg.ListOffsetsResponse, into map[ident.TopicIDPartition]int64) {
	for _, t := range resp.Topics {
		topic := img.Topic(t.Topic)
		for _, p := range t.Partitions {
			if topic != nil && p.ErrorCode == 0 {
				into[ident.TopicIDPartition{TopicID: topic.ID, Partition: p.Partition}] = p.Offset
			}
		}
	}
}
