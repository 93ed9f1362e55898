package sim

import (
	"fmt"
	"math"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
)

const brokerSessionTimeout = 1500 * time.Millisecond

// kafkaController is the active controller. The quorum, which the KRaft simulation covers, is reduced to its
// contract: batches commit in order after a delay, and a failover keeps a prefix of the uncommitted ones.
type kafkaController struct {
	*kafkaProcess
	rules       meta.Rules
	committed   *meta.Image
	uncommitted []metadataBatch
	heard       map[meta.NodeID]time.Time
}

type metadataBatch struct {
	image    *meta.Image // after the batch
	onCommit []func()
}

func newKafkaController(k *Kafka) *kafkaController {
	c := &kafkaController{
		kafkaProcess: k.newProcess(controllerAddress), committed: meta.Empty(), heard: map[meta.NodeID]time.Time{},
		rules: meta.Rules{Self: controllerAddress, MinISR: k.minISR, Unclean: k.regime == uncleanElections},
	}
	features := meta.DefaultFeatures(meta.LatestMetadataVersion)
	if !k.elr {
		delete(features, meta.FeatureELR)
	}
	c.append(meta.BootstrapRecords(features))
	c.every(brokerSessionTimeout/4, c.tick)
	return c
}

// failover replaces the controller. Requests in progress get no answer, and all sessions start over.
func (c *kafkaController) failover() {
	k := c.k
	c.alive = false
	c.kafkaProcess = k.newProcess(controllerAddress)
	c.pausedUntil = k.now.Add(k.between(0, time.Second)) // the election
	c.uncommitted = c.uncommitted[:k.rng.IntN(len(c.uncommitted)+1)]
	for i := range c.uncommitted {
		c.uncommitted[i].onCommit = nil
		c.after(0, c.commitOldest)
	}
	for _, h := range k.hosts {
		c.heard[h.id] = c.pausedUntil
	}
	c.every(brokerSessionTimeout/4, c.tick)
}

// planner plans on top of the uncommitted batches.
func (c *kafkaController) planner() *meta.Planner {
	image := c.committed
	if n := len(c.uncommitted); n > 0 {
		image = c.uncommitted[n-1].image
	}
	return &meta.Planner{Image: image, Rules: &c.rules, Next: image.Offset + 1, Rand: c.k.rng}
}

func (c *kafkaController) append(records [][]byte) {
	if len(records) == 0 {
		return
	}
	k, p := c.k, c.planner()
	image, _, err := p.Image.Apply(p.Next, 1, k.now.UnixMilli(), records)
	if err != nil {
		panic(fmt.Sprintf("sim: seed %d: planned records do not apply: %v", k.Seed, err))
	}
	c.uncommitted = append(c.uncommitted, metadataBatch{image: image})
	c.after(k.between(0, 50*time.Millisecond), c.commitOldest)
	if k.faulty && k.chance(2) {
		c.after(0, c.failover)
	}
	if k.Canary == PublishUncommittedMetadata {
		c.publish(image)
	}
}

// appendAndReply answers once the records, and all that their plan has seen, are committed.
func (c *kafkaController) appendAndReply(records [][]byte, reply replyFunc, code kerr.Code) {
	if c.append(records); len(c.uncommitted) == 0 {
		reply(code)
		return
	}
	last := &c.uncommitted[len(c.uncommitted)-1]
	last.onCommit = append(last.onCommit, func() { reply(code) })
}

func (c *kafkaController) commitOldest() {
	oldest, before := c.uncommitted[0], c.committed.Topic(kafkaTopic)
	c.committed, c.uncommitted = oldest.image, c.uncommitted[1:]
	for index := range int32(kafkaPartitions) {
		if p := c.k.partition(index); c.k.Trace != nil && p != before.Partition(index) {
			c.k.tracef("partition %d: %s", index, describePartition(p))
		}
		c.k.checkElectable(index)
	}
	for _, fn := range oldest.onCommit {
		fn()
	}
	c.publish(c.committed)
}

// publish sends an image to the brokers that lack it. A broker that misses some skips them, as it would with
// a snapshot.
func (c *kafkaController) publish(image *meta.Image) {
	for _, h := range c.k.hosts {
		if b := h.broker; b.alive && b.image.Offset < image.Offset {
			c.send(b.kafkaProcess, func() { b.applyImage(image) })
		}
	}
}

func (c *kafkaController) tick() {
	for _, h := range c.k.hosts {
		if c.sessionExpired(h.id) {
			c.fence(h.id)
		}
	}
	c.append(c.planner().ElectOfflineLeaders(kafkaPartitions))
	c.publish(c.committed)
}

func (c *kafkaController) sessionExpired(id meta.NodeID) bool {
	return c.k.now.Sub(c.heard[id]) >= brokerSessionTimeout
}

func (c *kafkaController) fence(id meta.NodeID) {
	c.append(c.planner().Fence(id))
	delete(c.heard, id)
}

func (c *kafkaController) createTopic() {
	records, _ := c.planner().CreateTopics([]meta.NewTopic{
		{Name: kafkaTopic, Partitions: kafkaPartitions, ReplicationFactor: 3},
	})
	c.append(records)
}

func (c *kafkaController) register(in meta.Registration, reply replyFunc) (epoch int64) {
	in.Fresh = c.sessionExpired(in.Broker.ID)
	records, epoch, failure := c.planner().RegisterBroker(&in)
	c.appendAndReply(records, reply, failure.Code)
	return epoch
}

func (c *kafkaController) heartbeat(in meta.Heartbeat, reply replyFunc) (shutDown bool) {
	in.LowestActive = math.MaxInt64
	records, result := c.planner().Heartbeat(&in)
	if result.ShouldShutDown {
		delete(c.heard, in.Broker)
	} else if result.OK() {
		c.heard[in.Broker] = c.k.now
	}
	c.appendAndReply(records, reply, result.Code)
	return result.ShouldShutDown
}

func (c *kafkaController) alterPartition(
	from *kafkaReplica, change *replica.ISRChange, reply replyFunc,
) *meta.Partition {
	p := c.planner()
	if failure := p.CheckEpoch(from.id, from.epoch); !failure.OK() {
		c.appendAndReply(nil, reply, failure.Code)
		return nil
	}
	records, result := p.AlterPartition(from.id, &meta.ISRChange{
		Topic: p.Image.Topic(kafkaTopic).ID, Partition: from.index, LeaderEpoch: change.LeaderEpoch,
		PartitionEpoch: change.PartitionEpoch, ISR: change.ISR, Epochs: change.BrokerEpochs,
	})
	c.k.tracef("partition %d: AlterPartition %v from %d: %v", from.index, change, from.id, result.Code)
	c.appendAndReply(records, reply, result.Code)
	return result.Partition
}

func (c *kafkaController) assignDirectory(from *kafkaReplica, dir meta.UUID) {
	if p := c.planner(); p.CheckEpoch(from.id, from.epoch).OK() {
		records, _ := p.AssignDirectory(from.id, p.Image.Topic(kafkaTopic).ID, from.index, dir)
		c.append(records)
	}
}
