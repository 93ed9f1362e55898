package explorer

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// writeHeader is the key of the record header that identifies a write. Tombstones have it too.
const writeHeader = "write-number"

// keyCount is small, so that compaction has work. With more keys, a lost record is not superseded so soon.
func (r *run) keyCount() int { return cmp.Or(r.Cluster.Number("keys"), 3) }

// producer is a client's idempotent or transactional producer.
type producer struct {
	initialized bool
	id          int64
	epoch       int16
	sequences   map[string]int32 // by topic
	sent        []sentBatch
	since       period // in which it got its epoch
	// fencedRequests counts the client's unanswered requests that a newer epoch has made harmless.
	fencedRequests int
	// unansweredInit is the last period in which an InitProducerId got no reply. No epoch fences that request.
	unansweredInit period

	transactionalID *string
	open            *transaction    // nil between transactions
	added           map[string]bool // the topics in the open transaction
}

type sentBatch struct {
	request *kmsg.ProduceRequest
	writes  []*write
}

func produceRequest(topic string, header batch.Meta, records []batch.Record) *kmsg.ProduceRequest {
	encoded, err := batch.Build(nil, header, records)
	if err != nil {
		panic(err)
	}
	return &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: encoded}}},
	}}
}

func produceCode(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }

func (w *write) label() []byte { return fmt.Appendf(nil, "<%d>", w.number) }

// newBatch registers count writes in the history, and returns their request.
func (c *client) newBatch(topic string, count int, header batch.Meta) (b sentBatch) {
	var records []batch.Record
	for i := range count {
		w := c.history.newWrite(write{
			key: fmt.Sprint("k", c.random.IntN(c.keyCount())), producerID: header.ProducerID, txn: c.producer.open,
			tombstone: c.policy(topic) == "compact" && c.random.IntN(3) == 0, topic: topic, at: time.Now(),
			epoch: header.ProducerEpoch, sequence: header.BaseSequence + int32(i),
		})
		record := batch.Record{
			OffsetDelta: int32(i), Key: []byte(w.key), Headers: []batch.Header{{Key: writeHeader, Value: w.label()}},
		}
		if !w.tombstone {
			record.Value = []byte("value")
		}
		records, b.writes = append(records, record), append(b.writes, w)
	}
	b.request = produceRequest(topic, header, records)
	return b
}

// acknowledged enters a batch that a broker has acknowledged with acks=all in the history.
func (c *client) acknowledged(b sentBatch, r reply[*kmsg.ProduceResponse]) {
	topic := b.request.Topics[0].Topic
	id, known := r.topicID(topic)
	if !known {
		return
	}
	c.history.count("acknowledged write")
	c.noteAcknowledgedBatch(r.node, b.writes[0], r.body.Topics[0].Partitions[0].BaseOffset)
	for i, w := range b.writes {
		c.history.stored(id, r.body.Topics[0].Partitions[0].BaseOffset+int64(i), w, "acknowledged by "+r.node.Host)
	}
	if c.policy(topic) == "" && !c.history.trimmed(topic) && !c.isInStore(b.writes[0]) {
		c.history.checkCopies(b.writes[0], c.holders(b.writes[0]), c.minISR())
	}
}

// holders returns the hosts whose disks hold a write.
func (c *client) holders(w *write) (hosts []string) {
	for _, n := range c.brokers() {
		if _, at := findWrite(n.LastDisk(), w); at >= 0 {
			hosts = append(hosts, n.Host)
		}
	}
	return hosts
}

// writeOnce sends one record without idempotence and without a retry, so that it can stay unreplicated.
func (c *client) writeOnce(s Step) error {
	topic := s.Text("topic")
	n := c.target(s, topic)
	if n == nil {
		return kerr.LeaderNotAvailable
	}
	b := c.newBatch(topic, 1, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()))
	b.request.Acks = int16(cmp.Or(s.Number("acks"), -1))
	return c.deliver(b, n)
}

// deliver sends a batch to n once, or with retries to the leader if n is nil, and tells the history.
func (c *client) deliver(b sentBatch, n *clustertest.Node) (err error) {
	code := func(r *kmsg.ProduceResponse) int16 {
		if kerr.Code(produceCode(r)) != kerr.NotEnoughReplicas {
			c.history.mayBeAppended(b.writes, true)
		}
		return produceCode(r)
	}
	var r reply[*kmsg.ProduceResponse]
	unanswered := c.unanswered
	if n != nil {
		r, err = call(c, n, b.request, code)
	} else {
		r, err = ask(c, b.request.Topics[0].Topic, b.request, code)
	}
	if c.unanswered > unanswered {
		c.history.mayBeAppended(b.writes, false)
	}
	if topic := b.request.Topics[0].Topic; c.isCopy(topic) {
		if err == nil {
			c.mirror.copies.localWrite(topic, r.body.Topics[0].Partitions[0].BaseOffset)
		} else if errors.Is(err, kerr.PolicyViolation) {
			c.history.count(writeRefused)
		}
	}
	if err == nil && b.request.Acks == -1 {
		c.acknowledged(b, r)
	}
	return err
}

// produce sends one batch as an idempotent producer. After it has given up, it starts with a new producer id.
func (c *client) produce(s Step) error {
	if !c.producer.initialized {
		if err := c.initProducer(); err != nil {
			return err
		}
	}
	topic := s.Text("topic")
	err := c.send(topic, max(s.Number("count"), 1))
	if err != nil {
		c.producer.initialized = false
	}
	if err != nil && !retriable(err) {
		e := cmp.Or(batchesRemoved.when(c.mayForgetProducers(topic)), deposedLeader.when(c.hasDeposedLeader()),
			c.history.lostSince(c.producer.since, topic))
		c.history.reportUnless(e, fatalError, "idempotent producer %s gets %v from %s", c.name, err, topic)
	}
	return err
}

// mayForgetProducers reports whether a new replica of the topic may never see a producer's batches.
func (r *run) mayForgetProducers(topic string) bool {
	return r.policy(topic) != "" || r.history.trimmed(topic)
}

func (c *client) initProducer() error {
	p := &c.producer
	coordinator := anyBroker
	if p.transactionalID != nil {
		coordinator = transactionsTopic
	}
	unanswered, began := c.unanswered, c.history.currentPeriod()
	r, err := ask(c, coordinator, &kmsg.InitProducerIDRequest{
		TransactionalID: p.transactionalID, ProducerID: -1, ProducerEpoch: -1,
		TransactionTimeoutMillis: int32(c.transactionTimeout().Milliseconds()),
	}, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	if c.unanswered > unanswered {
		p.unansweredInit = c.history.currentPeriod()
	}
	if err == nil {
		c.beginEpoch(r.body.ProducerID, r.body.ProducerEpoch, began)
	}
	return err
}

// beginEpoch takes the reply to a request that was first sent in the given period.
func (c *client) beginEpoch(id int64, epoch int16, requested period) {
	p := &c.producer
	p.initialized, p.sequences = true, map[string]int32{}
	p.id, p.epoch, p.since = id, epoch, requested
	if p.unansweredInit < requested {
		p.fencedRequests = c.unanswered
	}
}

// hasLateRequests reports whether a request without a reply can still affect the producer's epoch.
func (c *client) hasLateRequests() bool { return c.unanswered > c.producer.fencedRequests }

// send writes the producer's next batch to a topic.
func (c *client) send(topic string, count int) error {
	p := &c.producer
	header := batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli())
	header.ProducerID, header.ProducerEpoch, header.BaseSequence = p.id, p.epoch, p.sequences[topic]
	header.Transactional = p.transactionalID != nil
	b := c.newBatch(topic, count, header)
	b.request.TransactionID = p.transactionalID
	p.sent = append(p.sent, b)
	err := c.deliver(b, nil)
	if err == nil {
		p.sequences[topic] += int32(count)
	}
	return err
}

// resend repeats one of the producer's earlier batches, as a network that has delayed it would. Any refusal
// is right. Before transaction.version 2, a late batch can join the next transaction (KIP-890), so none is
// sent.
func (c *client) resend(s Step) error {
	sent := c.producer.sent
	if len(sent) == 0 || c.producer.transactionalID != nil && !c.transactionsV2() {
		return nil
	}
	b := sent[max(0, len(sent)-1-s.Number("back"))]
	topic := b.request.Topics[0].Topic
	if c.mayForgetProducers(topic) && c.producer.transactionalID == nil {
		return nil
	}
	c.timeout = time.Second
	return c.deliver(b, nil)
}
