package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/produce"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveProduce separates the schema registry's conditional appends from all other Produce requests. Every
// broker serves them, because the leader of _schemas need not run a registry itself.
func (b *Broker) serveProduce(r *wire.Request) {
	if r.ClientID == schemalog.ClientID {
		wire.Decoded(b.serveConditionalAppend)(r)
		return
	}
	produce.Serve(&b.state, r)
}

// serveConditionalAppend serves the request that schemalog.ConditionalAcks describes.
func (b *Broker) serveConditionalAppend(r *wire.Request, req *kmsg.ProduceRequest) {
	onePartition := len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1
	if req.Acks != schemalog.ConditionalAcks || !onePartition || req.Topics[0].Topic != schemalog.Topic {
		r.Close("the client id " + schemalog.ClientID + " is reserved for the schema registry")
		return
	}
	sent := req.Topics[0].Partitions[0]
	answer := kmsg.NewProduceResponseTopicPartition()
	answer.Partition = sent.Partition
	reply := func(r *wire.Request, code kerr.Code) {
		answer.ErrorCode = int16(code)
		r.Reply(&kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{
			{Topic: schemalog.Topic, Partitions: []kmsg.ProduceResponseTopicPartition{answer}},
		}})
	}
	var log partition.Leadership
	var end batch.Offset
	code := b.permissions(r).AuthorizeForAPI(acl.Topic, schemalog.Topic)
	if code == kerr.None {
		log, end, code = b.appendAtEnd(b.Partition(schemalog.Topic, sent.Partition), sent.Records)
	}
	if code != kerr.None {
		reply(r, code)
		return
	}
	var outcome atomic.Int32
	outcome.Store(serving.StillWaiting)
	conn, deadline := r.Conn, time.Now().Add(time.Duration(req.TimeoutMillis)*time.Millisecond)
	r.Park(deadline, func(r *wire.Request) {
		if code := outcome.Load(); code != serving.StillWaiting {
			reply(r, kerr.Code(code))
		} else if r.Abandoned() || !time.Now().Before(deadline) {
			reply(r, kerr.RequestTimedOut)
		}
	})
	log.NotifyOnCommit(end, func(code kerr.Code) {
		outcome.Store(int32(code))
		conn.Wake()
	})
}

// appendAtEnd appends a batch if it continues the log in the current leader epoch, and returns the new end.
func (b *Broker) appendAtEnd(p *Partition, records []byte) (partition.Leadership, batch.Offset, kerr.Code) {
	log := partition.Leadership{Partition: p}
	v, _, err := batch.Next(records)
	if err != nil || batch.Verify(v) != nil || v.ProducerID() != -1 || v.Transactional() {
		return log, 0, kerr.InvalidRecord
	}
	// Of two concurrent appends, one would fail anyway.
	if p == nil || !b.appendingSchemas.CompareAndSwap(false, true) {
		return log, 0, kerr.OffsetOutOfRange
	}
	defer b.appendingSchemas.Store(false)
	log.Epoch = int32(v.LeaderEpoch())
	if !p.IsLeader() || p.LeaderEpoch() != log.Epoch || p.LEO() != v.BaseOffset() {
		return log, 0, kerr.OffsetOutOfRange
	}
	v.SetBaseOffset(0)
	cfg := p.Config()
	checked, reject := batch.Check(v, time.Now().UnixMilli(), &cfg.Batch, &cfg.Codec)
	if reject != nil {
		return log, 0, reject.Code
	}
	base, code := log.AppendLocal(checked.Batch)
	return log, base + batch.Offset(v.Count()), code
}

// CheckSchemasTopic returns why _schemas, if it exists, cannot hold a schema registry.
func (b *Broker) CheckSchemasTopic() error {
	img := b.Image()
	topic := img.Topic(schemalog.Topic)
	if topic == nil {
		return nil
	}
	if n := len(topic.Partitions); n != 1 {
		return fmt.Errorf("_schemas has %d partitions, but a schema registry needs exactly 1", n)
	}
	cfg, _ := b.cfg.Node.Topic(img.Config(meta.ConfigTopic, topic.Name), b.settings.Dynamic(img))
	if cfg.CleanupDelete {
		return errors.New("retention can delete the schemas in _schemas; set its cleanup.policy to compact")
	}
	return nil
}

// schemasInUse returns _schemas if this broker's schema registry uses it, and else nil.
func (b *Broker) schemasInUse() *meta.Topic {
	if b.cfg.Node.SchemaRegistryListener == "" || b.CheckSchemasTopic() != nil {
		return nil
	}
	return b.Image().Topic(schemalog.Topic)
}

// refuseSchemasChange gives the reason only to a client that may know of the topic.
func (b *Broker) refuseSchemasChange(r *wire.Request) (code int16, message *string) {
	if !b.permissions(r).Authorize(acl.Describe, acl.Topic, schemalog.Topic) {
		return int16(kerr.TopicAuthorizationFailed), nil
	}
	return int16(kerr.InvalidRequest), new("The schema registry keeps all schemas in this topic's only partition. To go on anyway, first set its cleanup.policy to delete.")
}

// serveDeleteTopics forwards the request, but without the topic that this broker's schema registry uses.
func (b *Broker) serveDeleteTopics(r *wire.Request, req *kmsg.DeleteTopicsRequest) {
	var refusal *kmsg.DeleteTopicsResponseTopic
	if topic := b.schemasInUse(); topic != nil {
		refuse := func(t kmsg.DeleteTopicsRequestTopic) bool {
			matches := t.TopicID == topic.ID
			if t.Topic != nil {
				matches = *t.Topic == topic.Name
			}
			if matches {
				refusal = &kmsg.DeleteTopicsResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
				refusal.ErrorCode, refusal.ErrorMessage = b.refuseSchemasChange(r)
			}
			return matches
		}
		req.Topics = slices.DeleteFunc(req.Topics, refuse)
		req.TopicNames = slices.DeleteFunc(req.TopicNames, func(name string) bool {
			return refuse(kmsg.DeleteTopicsRequestTopic{Topic: &name})
		})
	}
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), func(resp kmsg.Response) {
		if deleted, ok := resp.(*kmsg.DeleteTopicsResponse); ok && refusal != nil {
			deleted.Topics = append(deleted.Topics, *refusal)
		}
		r.Reply(resp)
	})
}

// serveCreatePartitions is like serveDeleteTopics. A second partition would stop the registry for good.
func (b *Broker) serveCreatePartitions(r *wire.Request, req *kmsg.CreatePartitionsRequest) {
	var refusal *kmsg.CreatePartitionsResponseTopic
	isSchemas := func(t kmsg.CreatePartitionsRequestTopic) bool { return t.Topic == schemalog.Topic }
	if slices.ContainsFunc(req.Topics, isSchemas) && b.schemasInUse() != nil {
		req.Topics = slices.DeleteFunc(req.Topics, isSchemas)
		refusal = &kmsg.CreatePartitionsResponseTopic{Topic: schemalog.Topic}
		refusal.ErrorCode, refusal.ErrorMessage = b.refuseSchemasChange(r)
	}
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), func(resp kmsg.Response) {
		if created, ok := resp.(*kmsg.CreatePartitionsResponse); ok && refusal != nil {
			created.Topics = append(created.Topics, *refusal)
		}
		r.Reply(resp)
	})
}
