package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// The one topic has two data partitions, and a third that stands for __transaction_state.
const (
	kafkaTopic      = "t"
	dataPartitions  = 2
	txnPartition    = dataPartitions
	kafkaPartitions = dataPartitions + 1
)

// Kafka is one simulated cluster: a controller, brokers that replicate, a transaction coordinator, and
// clients. The decisions are those of core/meta, core/replica and core/txn. The code around them stands in
// for the servers' drivers, which package clustertest covers.
type Kafka struct {
	Seed   uint64 // decides the cluster's shape and everything that happens
	Canary KafkaCanary
	Trace  func(format string, args ...any) // gets faults and changes of state; may be nil

	*world
	regime     faultRegime
	minISR     int
	elr        bool // eligible leader replicas (KIP-966)
	faulty     bool // faults are being injected
	draining   bool // clients start nothing new
	blocked    map[[2]meta.NodeID]bool
	controller *kafkaController
	hosts      []*brokerHost // by node id
	clients    []*kafkaClient
	history    kafkaHistory
	failure    error
}

// KafkaCanary is a bug planted in the simulated drivers, to prove that an invariant can fail.
type KafkaCanary int

// The canaries.
const (
	NoKafkaCanary KafkaCanary = iota
	PublishUncommittedMetadata
	SkipTruncation
	ClaimCleanShutdown
	AckAfterResigning
	ForgetProducers
	SendMarkersEarly
	ReadPastLastStable
	SkipVerification
	DropISRChanges
)

// Run injects faults for a while, lets the cluster recover, and returns the first violation.
func (k *Kafka) Run() error {
	k.build()
	k.require(recovers, "the brokers to register", k.allActive)
	k.controller.createTopic()
	k.require(recovers, "the topic", func() bool { return k.controller.committed.Topic(kafkaTopic) != nil })
	k.startClients()

	k.faulty = true
	k.injectFaults()
	k.runFor(20*time.Second, func() bool { return false })

	k.endFaults()
	healed := k.now
	k.require(recovers, "every client to succeed again", func() bool {
		return k.allClients(func(c *kafkaClient) bool { return c.lastSuccess.After(healed) })
	})
	k.draining = true
	k.require(recovers, "the replicas to converge", k.converged)
	k.require(transactionsEnd, "the consumers to reach the end", k.allConsumed)
	k.checkTransactions()
	return k.failure
}

func (k *Kafka) build() {
	k.world, k.blocked = newWorld(k.Seed), map[[2]meta.NodeID]bool{}
	k.regime = []faultRegime{disksSurvive, oneDiskFails, disksSurvive, oneDiskFails, uncleanElections}[k.Seed%5]
	k.minISR, k.elr = 1+k.rng.IntN(2), k.chance(60)
	if k.regime == oneDiskFails {
		k.minISR, k.elr = 2, true
	}
	k.controller = newKafkaController(k)
	for id := range meta.NodeID(3 + k.rng.IntN(2)) {
		k.hosts = append(k.hosts, &brokerHost{k: k, id: id, dir: meta.NewUUID(k.rng), cleanEpoch: -1})
		k.hosts[id].boot()
	}
}

func (k *Kafka) runFor(d time.Duration, done func() bool) {
	for end := k.now.Add(d); k.failure == nil && k.now.Before(end) && !done(); {
		k.step()
	}
}

// require runs until done, and reports a violation if that takes a minute.
func (k *Kafka) require(rule kafkaInvariant, what string, done func() bool) {
	if k.runFor(time.Minute, done); k.failure == nil && !done() {
		k.fail(rule, "waited a minute for %s", what)
	}
}

func (k *Kafka) allActive() bool {
	for _, h := range k.hosts {
		if !k.controller.committed.Broker(h.id).Active() {
			return false
		}
	}
	return true
}

// partition returns a partition's committed state.
func (k *Kafka) partition(index int32) *meta.Partition {
	return k.controller.committed.Topic(kafkaTopic).Partition(index)
}

func (k *Kafka) tracef(format string, args ...any) {
	if k.Trace != nil {
		k.Trace("%s %s", k.now.UTC().Format("04:05.000"), fmt.Sprintf(format, args...))
	}
}

func (k *Kafka) fail(rule kafkaInvariant, format string, args ...any) {
	if k.failure == nil {
		k.tracef("violation")
		k.failure = fmt.Errorf("violated %w: %s\n%s", rule, fmt.Sprintf(format, args...), k.describe())
	}
}

func (k *Kafka) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, min.insync.replicas %d, ELR %v, %d events", k.regime, k.minISR, k.elr, k.seq)
	for index := range int32(kafkaPartitions) {
		fmt.Fprintf(&b, "\npartition %d: %s", index, describePartition(k.partition(index)))
		for _, h := range k.hosts {
			log := &h.logs[index]
			fmt.Fprintf(&b, "\n  broker %d: up %v, log end %d, last epoch %d, high watermark %d",
				h.id, h.broker.alive, log.end(), log.lastEpoch(), log.highWatermark)
		}
	}
	return b.String()
}

func describePartition(p *meta.Partition) string {
	if p == nil {
		return "not created"
	}
	return fmt.Sprintf("leader %d, epochs %d/%d, replicas %v, ISR %v, ELR %v, last leader %v",
		p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.Replicas, p.ISR, p.ELR, p.LastELR)
}
