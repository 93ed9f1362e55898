package sim

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

const transactionTimeout = 2 * time.Second

// clientWrite is one record of a client, however often it is sent.
type clientWrite struct {
	batch.Meta
	partition int32
	number    int        // counts the writes of all clients
	txn       *clientTxn // nil outside a transaction
}

// clientTxn is what the clients did with one transaction, and what they saw of it.
type clientTxn struct {
	id                           string
	written, consumed            int
	commitRequested, commitAcked bool
}

// kafkaClient is a producer: idempotent, or transactional if it has a transactional id.
type kafkaClient struct {
	*kafkaProcess
	transactionalID string
	producerID      int64
	producerEpoch   int16
	sequences       [dataPartitions]int32
	lastSuccess     time.Time
	finished        bool
}

func (k *Kafka) startClients() {
	process := k.newProcess(clientAddress)
	for partition := range int32(dataPartitions) {
		// The coordinators use only the first id of each block, so these are free.
		c := &kafkaClient{kafkaProcess: process, producerID: int64(1 + partition)}
		if k.regime == uncleanElections { // lost records would leave gaps in the sequences
			c.producerID = -1
		}
		k.clients = append(k.clients, c)
		c.produceBurst(partition, 1) // a broker accepts any sequence from a producer that it does not know
	}
	if k.regime == uncleanElections {
		return
	}
	for i := range 3 {
		c := &kafkaClient{kafkaProcess: process, transactionalID: fmt.Sprint("txn-", i)}
		k.clients = append(k.clients, c)
		c.initProducerID()
	}
	process.every(100*time.Millisecond, k.consume)
}

func (k *Kafka) allClients(ok func(*kafkaClient) bool) bool {
	for _, c := range k.clients {
		if !ok(c) {
			return false
		}
	}
	return true
}

func (c *kafkaClient) newWrite(partition int32, t *clientTxn) *clientWrite {
	c.k.history.writes++
	c.sequences[partition]++
	return &clientWrite{partition: partition, number: c.k.history.writes, txn: t, Meta: batch.Meta{
		ProducerID: c.producerID, ProducerEpoch: c.producerEpoch, BaseSequence: c.sequences[partition] - 1,
		Transactional: t != nil,
	}}
}

// produce sends a write until it is acknowledged. In a transaction it may give up.
func (c *kafkaClient) produce(w *clientWrite, done func(acked bool)) {
	serve := func(r *kafkaReplica, reply replyFunc) { r.serveProduce(w, reply) }
	c.callLeader(w.partition, serve, func(code kerr.Code) {
		if code == kerr.None || w.txn != nil && (!retriableCode(code) || c.k.faulty && c.k.chance(10)) {
			done(code == kerr.None)
			return
		}
		c.backOff(func() { c.produce(w, done) })
	})
}

// produceBurst keeps up to five writes in flight, as an idempotent producer may.
func (c *kafkaClient) produceBurst(partition int32, size int) {
	k := c.k
	if c.finished = k.draining; c.finished {
		return
	}
	for range size {
		c.produce(c.newWrite(partition, nil), func(bool) {
			if size--; size == 0 {
				c.lastSuccess = k.now
				c.after(k.between(0, 300*time.Millisecond), func() { c.produceBurst(partition, 1+k.rng.IntN(5)) })
			}
		})
	}
}

// initProducerID starts the producer afresh, which aborts the transaction that it left open.
func (c *kafkaClient) initProducerID() {
	in := &txn.Init{ID: c.transactionalID, Timeout: transactionTimeout, ProducerID: -1, Epoch: -1}
	c.callCoordinator(in, func(out txn.Output) {
		if inited := out.(*txn.Inited); inited.Code == kerr.None {
			c.beginTxn(inited.ProducerID, inited.Epoch)
		} else {
			c.backOff(c.initProducerID)
		}
	})
}

func (c *kafkaClient) beginTxn(producerID int64, epoch int16) {
	if c.finished = c.k.draining; c.finished {
		return
	}
	c.producerID, c.producerEpoch, c.sequences = producerID, epoch, [dataPartitions]int32{}
	t := &clientTxn{id: c.transactionalID}
	c.k.history.transactions = append(c.k.history.transactions, t)
	c.backOff(func() { c.continueTxn(t) })
}

func (c *kafkaClient) continueTxn(t *clientTxn) {
	switch k := c.k; {
	case k.faulty && k.chance(2): // the application restarts
		c.initProducerID()
	case k.faulty && k.chance(1): // it stalls, perhaps until the transaction times out
		c.after(k.between(0, 2*transactionTimeout), func() { c.continueTxn(t) })
	case t.written >= 2 && k.chance(70):
		t.commitRequested = k.chance(80)
		c.endTxn(t)
	default:
		t.written++
		c.produce(c.newWrite(k.rng.Int32N(dataPartitions), t), func(acked bool) {
			if acked {
				c.continueTxn(t)
			} else {
				c.endTxn(t)
			}
		})
	}
}

func (c *kafkaClient) endTxn(t *clientTxn) {
	c.callCoordinator(&txn.End{
		ID: t.id, ProducerID: c.producerID, Epoch: c.producerEpoch, Commit: t.commitRequested,
		Client: transactionVersion,
	}, func(out txn.Output) {
		switch ended := out.(*txn.Ended); {
		case ended.Code == kerr.None:
			if t.commitAcked = t.commitRequested; t.commitAcked {
				c.lastSuccess = c.k.now
			}
			c.beginTxn(ended.ProducerID, ended.Epoch)
		case retriableCode(ended.Code) && c.k.chance(80):
			c.backOff(func() { c.endTxn(t) })
		default:
			c.initProducerID()
		}
	})
}

// consume is a read_committed consumer. It reads from any replica, as one that fetches from followers does.
func (k *Kafka) consume() {
	for index := range dataPartitions {
		log, position := &k.randomHost().logs[index], &k.history.partitions[index].consumed
		end := log.producers.LastStable(log.highWatermark, 0)
		if k.Canary == ReadPastLastStable {
			end = log.highWatermark
		}
		for ; *position < end; *position++ {
			if w := log.entries[*position].write; w != nil && !log.isAborted(*position) {
				k.checkConsumed(w, *position)
			}
		}
	}
}
