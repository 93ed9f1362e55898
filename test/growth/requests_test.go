//go:build processes

package growth

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/test/launch"
)

// conn is one connection to a broker. Unlike a client library, it sends nothing by itself.
type conn struct {
	s      *subject
	client *peer.Client
}

// maxVersions are the last versions that name topics, and a single coordinator.
var maxVersions = map[kmsg.Key]int16{
	kmsg.Produce: 9, kmsg.Fetch: 12, kmsg.OffsetCommit: 8, kmsg.OffsetFetch: 7, kmsg.DeleteTopics: 5,
	kmsg.FindCoordinator: 3,
}

const timeoutMs = int32(launch.WaitLimit / time.Millisecond)

// connect returns a connection that opens at its first request. A nil network is plain TCP.
func (s *subject) connect(address string, network transport.Network) *conn {
	client := peer.New(peer.Config{
		Addr: peer.FixedAddr(address), Network: network, ClientID: "growth", MaxVersions: maxVersions,
		Idempotent: true, // for the first request after a restart
	})
	s.T.Cleanup(client.Close)
	return &conn{s, client}
}

// exchange sends a request once, and returns the response whatever its error codes are.
func (c *conn) exchange(req kmsg.Request) kmsg.Response {
	c.s.T.Helper()
	ctx, cancel := context.WithTimeout(c.s.Ctx, launch.WaitLimit)
	defer cancel()
	resp, err := c.client.Call(ctx, req)
	c.s.must(err)
	return resp
}

// call sends a request until its response has no retriable error, and ends the test for any other error.
func (c *conn) call(req kmsg.Request) (resp kmsg.Response) {
	c.s.T.Helper()
	c.s.must(launch.Poll(c.s.Ctx, launch.WaitLimit, 5*time.Millisecond, func() error {
		resp = c.exchange(req)
		if firstCode(reflect.ValueOf(resp)).Retriable() {
			return errorIn(resp)
		}
		return nil
	}))
	c.s.must(errorIn(resp))
	return resp
}

// request returns the work of one call.
func (c *conn) request(req kmsg.Request) func() { return func() { c.call(req) } }

// send sends a request whose version is set, after at least one call. It does not wait for the response.
func (c *conn) send(req kmsg.Request) { c.s.must(c.client.Send(req)) }

// receive returns the response to the oldest request that was sent, which must be like req.
func (c *conn) receive(req kmsg.Request) kmsg.Response {
	c.s.T.Helper()
	ctx, cancel := context.WithTimeout(c.s.Ctx, launch.WaitLimit)
	defer cancel()
	resp := req.ResponseKind()
	c.s.must(c.client.Receive(ctx, resp))
	c.s.must(errorIn(resp))
	return resp
}

func errorIn(resp kmsg.Response) error {
	if code := firstCode(reflect.ValueOf(resp)); code != kerr.None {
		return fmt.Errorf("%s: %w", kmsg.NameForKey(resp.Key()), code)
	}
	return nil
}

// firstCode returns the first error code at any depth of a response.
func firstCode(v reflect.Value) (code kerr.Code) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		if field := v.FieldByName("ErrorCode"); field.IsValid() {
			code = kerr.Code(field.Int())
		}
		for i := 0; i < v.NumField() && code == kerr.None; i++ {
			code = firstCode(v.Field(i))
		}
	case reflect.Slice:
		for i := 0; v.Type().Elem().Kind() == reflect.Struct && i < v.Len() && code == kerr.None; i++ {
			code = firstCode(v.Index(i))
		}
	}
	return code
}

// maxChanges is how many topics, users or the like one request changes.
const maxChanges = 1000

// layout describes new topics.
type layout struct {
	partitions int
	replicas   int16 // 0 for one
	configs    map[string]string
}

// createTopics returns when the broker knows the topics.
func (c *conn) createTopics(l layout, names ...string) {
	topic := kmsg.CreateTopicsRequestTopic{
		NumPartitions: int32(l.partitions), ReplicationFactor: max(l.replicas, 1),
	}
	for key, value := range l.configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: timeoutMs}
	for some := range slices.Chunk(names, maxChanges) {
		req.Topics = nil
		for _, topic.Topic = range some {
			req.Topics = append(req.Topics, topic)
		}
		c.call(req)
	}
	c.call(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &names[len(names)-1]}}})
}

func (c *conn) deleteTopic(name string) {
	c.call(&kmsg.DeleteTopicsRequest{TopicNames: []string{name}, TimeoutMillis: timeoutMs})
}

func (c *conn) setConfig(resource kmsg.ConfigResourceType, name, key, value string) {
	c.call(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: resource, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}})
}

// setQuotas gives each user a rate for producing.
func (c *conn) setQuotas(rate float64, users ...string) {
	for some := range slices.Chunk(users, maxChanges) {
		req := new(kmsg.AlterClientQuotasRequest)
		for _, user := range some {
			req.Entries = append(req.Entries, kmsg.AlterClientQuotasRequestEntry{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
				Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: rate}},
			})
		}
		c.call(req)
	}
}

// recordAt returns a batch of one record, whose key is always the same.
func (s *subject) recordAt(timestamp time.Time) []byte {
	records := []batch.Record{{Key: []byte("key"), Value: []byte("value")}}
	encoded, err := batch.Build(nil, batch.MetaWithoutProducer(0, -1, timestamp.UnixMilli()), records)
	s.must(err)
	return encoded
}

// produce writes a batch to each of a topic's first partitions.
func (c *conn) produce(topic string, partitions int, records []byte) {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for p := range int32(partitions) {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: records})
	}
	c.call(&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: timeoutMs, Topics: []kmsg.ProduceRequestTopic{t}})
}

// produceOne writes one record to a topic's first partition.
func (c *conn) produceOne(topic string) { c.produce(topic, 1, c.s.recordAt(time.Now())) }

// deleteRecords deletes those before an offset from a topic's first partition.
func (c *conn) deleteRecords(topic string, before int64) {
	c.call(&kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}},
	}}})
}

// coordinator returns a group's coordinator, once that has loaded its groups.
func (s *subject) coordinator(group string) *node {
	found := s.nodes[0].call(&kmsg.FindCoordinatorRequest{CoordinatorKey: group})
	n := s.nodes[found.(*kmsg.FindCoordinatorResponse).NodeID-1]
	n.call(&kmsg.OffsetFetchRequest{Group: group, Topics: []kmsg.OffsetFetchRequestTopic{}})
	return n
}

// commit commits offset 0 for each of a topic's first partitions.
func (c *conn) commit(group, topic string, partitions int) {
	t := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range int32(partitions) {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	c.call(&kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{t}})
}
