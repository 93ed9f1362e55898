package sim

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// kafkaInvariant is a promise of the cluster. The error of a run wraps the one that was broken.
type kafkaInvariant string

func (i kafkaInvariant) Error() string { return `"` + string(i) + `"` }

const (
	oneLeaderPerEpoch  kafkaInvariant = "a leader epoch has one leader"
	committedLogsAgree kafkaInvariant = "replicas agree below their high watermarks"
	electableComplete  kafkaInvariant = "the ISR and the ELR hold every committed record"
	ackedIsCommitted   kafkaInvariant = "an acknowledged record is committed at its offset"
	onceAndInOrder     kafkaInvariant = "a producer's records are committed once and in order"
	noAbortedReads     kafkaInvariant = "a read_committed consumer sees no open or aborted transaction"
	atomicTransactions kafkaInvariant = "a transaction is visible whole or not at all"
	transactionsEnd    kafkaInvariant = "every transaction ends"
	recovers           kafkaInvariant = "the cluster recovers when the faults end"
)

// kafkaHistory is what an observer outside the cluster knows.
type kafkaHistory struct {
	partitions   [kafkaPartitions]partitionHistory
	transactions []*clientTxn
	writes       int
}

type partitionHistory struct {
	ledEpochs []int32
	committed []*replicaEntry // everything that was ever below a high watermark
	consumed  batch.Offset
}

// checkLeader runs when a replica starts to lead.
func (k *Kafka) checkLeader(r *kafkaReplica) {
	h, epoch := &k.history.partitions[r.index], r.state.LeaderEpoch
	if slices.Contains(h.ledEpochs, epoch) {
		k.fail(oneLeaderPerEpoch, "broker %d is the second to lead partition %d in epoch %d", r.id, r.index, epoch)
	}
	h.ledEpochs = append(h.ledEpochs, epoch)
}

// checkCommit runs before a replica's high watermark moves to end.
func (k *Kafka) checkCommit(r *kafkaReplica, end batch.Offset) {
	if k.regime == uncleanElections || end == r.log.highWatermark {
		return
	}
	h := &k.history.partitions[r.index]
	for offset := r.log.highWatermark; offset < end; offset++ {
		e := r.log.entries[offset]
		if int(offset) == len(h.committed) {
			k.checkOrder(h.committed, e.write)
			h.committed = append(h.committed, e)
		}
		if h.committed[offset] != e {
			k.fail(committedLogsAgree, "broker %d has another record at %d of partition %d", r.id, offset, r.index)
		}
	}
	k.checkElectable(r.index)
}

func (k *Kafka) checkOrder(committed []*replicaEntry, w *clientWrite) {
	if w == nil {
		return
	}
	for offset, e := range slices.Backward(committed) {
		if e.write == nil || e.write.ProducerID != w.ProducerID {
			continue
		}
		if e.write.number >= w.number {
			k.fail(onceAndInOrder, "partition %d has write %d at offset %d and write %d at %d",
				w.partition, e.write.number, offset, w.number, len(committed))
		}
		return
	}
}

// checkElectable runs when records commit, metadata commits, or a log shrinks. It finds a loss as soon as an
// election could cause it. Comparing the last record is enough: checkCommit covers those before it.
func (k *Kafka) checkElectable(index int32) {
	committed := k.history.partitions[index].committed
	if len(committed) == 0 {
		return
	}
	p, last := k.partition(index), len(committed)-1
	for _, h := range k.hosts {
		entries := h.logs[index].entries
		electable := slices.Contains(p.ISR, h.id) || slices.Contains(p.ELR, h.id)
		if electable && (len(entries) <= last || entries[last] != committed[last]) && !h.lossUnknown() {
			k.fail(electableComplete, "broker %d lacks offset %d of partition %d", h.id, last, index)
		}
	}
}

// checkAck runs when a broker acknowledges a write.
func (k *Kafka) checkAck(w *clientWrite, offset batch.Offset) {
	committed := k.history.partitions[w.partition].committed
	if k.regime != uncleanElections && (int(offset) >= len(committed) || committed[offset].write != w) {
		k.fail(ackedIsCommitted, "write %d is not at offset %d of partition %d", w.number, offset, w.partition)
	}
}

// checkConsumed runs for each record that the consumer sees.
func (k *Kafka) checkConsumed(w *clientWrite, offset batch.Offset) {
	if w.txn == nil {
		return
	}
	if w.txn.consumed++; !w.txn.commitRequested {
		k.fail(noAbortedReads, "nobody asked to commit offset %d of partition %d", offset, w.partition)
	}
}

// checkTransactions runs when the consumer has read everything.
func (k *Kafka) checkTransactions() {
	for _, t := range k.history.transactions {
		if t.consumed != t.written && (t.consumed > 0 || t.commitAcked) {
			k.fail(atomicTransactions, "%+v", *t)
		}
	}
}

func (k *Kafka) fullyReplicated() bool {
	return !slices.ContainsFunc(k.controller.committed.Topic(kafkaTopic).Partitions,
		func(p *meta.Partition) bool {
			return p.Leader == meta.NoNode || len(p.ISR) < len(p.Replicas) || p.Reassigning()
		})
}

// converged reports whether the clients are done and all replicas have committed the same log.
func (k *Kafka) converged() bool {
	if !k.allClients(func(c *kafkaClient) bool { return c.finished }) || !k.fullyReplicated() {
		return false
	}
	for index := range int32(kafkaPartitions) {
		p := k.partition(index)
		for _, id := range p.Replicas {
			log := &k.hosts[id].logs[index]
			if log.highWatermark < log.end() || !slices.Equal(log.entries, k.hosts[p.Leader].logs[index].entries) {
				return false
			}
		}
	}
	return true
}

func (k *Kafka) allConsumed() bool {
	for _, h := range k.history.partitions[:dataPartitions] {
		if int(h.consumed) < len(h.committed) {
			return false
		}
	}
	return true
}
