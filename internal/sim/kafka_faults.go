package sim

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
)

// faultRegime is the set of faults that a run may inject, and with it what the cluster promises.
type faultRegime string

const (
	// Any number of brokers crash, but what they wrote stays.
	disksSurvive faultRegime = "disks survive"
	// One broker at a time stops uncleanly, and loses some or all of its logs. With ELR and
	// min.insync.replicas=2 nothing is lost, even if it was the last replica in the ISR (KIP-966).
	oneDiskFails faultRegime = "one disk fails"
	// Any disks fail and unclean elections are on. Records may be lost, but the replicas must converge.
	uncleanElections faultRegime = "unclean elections"
)

func (k *Kafka) randomHost() *brokerHost { return k.hosts[k.rng.IntN(len(k.hosts))] }

// faultDuration is as often shorter than the timeouts as longer.
func (k *Kafka) faultDuration() time.Duration {
	return k.between(0, k.between(0, 4*brokerSessionTimeout))
}

func (k *Kafka) injectFaults() {
	if k.faulty {
		k.injectFault(k.randomHost())
		k.after(k.between(0, k.between(0, 4*time.Second)), k.injectFaults)
	}
}

// maybeDisturb sometimes aims a fault at a broker in the middle of a change of leader or ISR. Faults at
// random times would rarely hit these moments.
func (k *Kafka) maybeDisturb(id meta.NodeID) {
	if k.faulty && k.chance(15) {
		k.after(k.between(0, 60*time.Millisecond), func() { k.injectFault(k.hosts[id]) })
	}
}

func (k *Kafka) injectFault(h *brokerHost) {
	c := k.controller
	faults := []struct {
		name   string
		inject func()
	}{
		{"crash", h.crash},
		{"crash", h.crash},
		{"controlled shutdown", func() { h.broker.shuttingDown = true }},
		{"pause", func() { h.broker.pausedUntil = k.now.Add(k.faultDuration()) }},
		{"stale metadata", func() { h.broker.staleUntil = k.now.Add(k.faultDuration()) }},
		{"isolation", func() { k.blockLinks(h.id, 100) }},
		{"one-way partitions", func() { k.blockLinks(h.id, 30) }},
		{"fenced on a wrong guess", func() { c.fence(h.id) }},
		{"controller failover", c.failover},
		{"preferred leader election", func() { c.append(c.planner().ElectPreferredLeaders(kafkaPartitions)) }},
		{"reassignment", k.reassign},
	}
	fault := faults[k.rng.IntN(len(faults))]
	k.tracef("fault: %s (broker %d)", fault.name, h.id)
	fault.inject()
}

// endFaults stops new faults. Those under way end by themselves.
func (k *Kafka) endFaults() {
	k.tracef("no more faults")
	k.faulty = false
	clear(k.blocked)
}

// blockLinks blocks a share of the links between a broker and the other servers. Clients still reach it.
func (k *Kafka) blockLinks(id meta.NodeID, percent float64) {
	links := [][2]meta.NodeID{{id, controllerAddress}, {controllerAddress, id}}
	for _, other := range k.hosts {
		if other.id != id {
			links = append(links, [2]meta.NodeID{id, other.id}, [2]meta.NodeID{other.id, id})
		}
	}
	duration := k.faultDuration()
	for _, link := range links {
		if k.chance(percent) {
			k.blocked[link] = true
			k.after(duration, func() { delete(k.blocked, link) })
		}
	}
}

// reassign moves a partition to two or more random brokers, or cancels its move.
func (k *Kafka) reassign() {
	in := &meta.Reassignment{Topic: kafkaTopic, Partition: k.rng.Int32N(kafkaPartitions)}
	in.Cancel = k.partition(in.Partition).Reassigning() && k.chance(70)
	if in.Cancel && k.regime == oneDiskFails && !k.keepsTwoCopies(in.Partition) {
		return
	}
	for _, id := range k.rng.Perm(len(k.hosts))[:2+k.rng.IntN(len(k.hosts)-1)] {
		in.Replicas = append(in.Replicas, meta.NodeID(id))
	}
	records, failure := k.controller.planner().Reassign(in)
	k.tracef("%+v: %v", in, failure.Code)
	k.controller.append(records)
}

// keepsTwoCopies reports whether two complete replicas remain if a reassignment is cancelled. The controller,
// like Apache's, demands only one, and nothing protects that one from a disk failure.
func (k *Kafka) keepsTwoCopies(index int32) bool {
	p := k.controller.planner().Image.Topic(kafkaTopic).Partition(index)
	adding := func(id meta.NodeID) bool { return slices.Contains(p.Adding, id) }
	return len(slices.DeleteFunc(slices.Concat(p.ISR, p.ELR), adding)) >= 2
}

// crash ends the broker as badly as the regime allows.
func (h *brokerHost) crash() {
	k, b := h.k, h.broker
	if !b.alive {
		return
	}
	otherRecovering := func(other *brokerHost) bool { return other != h && other.recovering }
	if k.regime == oneDiskFails && slices.ContainsFunc(k.hosts, otherRecovering) {
		if b.epoch >= 0 {
			b.exit(true)
		}
		return
	}
	b.exit(false)
	for i := range h.logs { // the checkpoint is old
		h.logs[i].highWatermark = batch.Offset(k.rng.Int64N(int64(h.logs[i].highWatermark) + 1))
	}
	if k.regime != disksSurvive {
		h.loseData()
	}
	if k.chance(60) { // fast failover
		k.controller.after(k.between(0, 100*time.Millisecond), func() { k.controller.fence(h.id) })
	}
}

// loseData drops the end of each log, as a power failure does, or replaces the disk.
func (h *brokerHost) loseData() {
	k := h.k
	wiped := k.chance(25)
	k.tracef("broker %d loses data, wiped %v", h.id, wiped)
	if wiped {
		h.dir = meta.NewUUID(k.rng)
	}
	for i := range h.logs {
		end := max(h.logs[i].end()-batch.Offset(k.rng.IntN(20)), 0)
		if wiped {
			end = 0
		}
		h.logs[i].truncate(end)
	}
	h.recovering, h.sinceLoss = true, nil
}

// lossUnknown reports whether the disk has lost records since the broker's committed registration.
func (h *brokerHost) lossUnknown() bool {
	return h.recovering && !slices.Contains(h.sinceLoss, h.k.controller.committed.Broker(h.id).Incarnation)
}

// updateRecovery ends the recovery from a loss once all partitions are fully replicated again.
func (h *brokerHost) updateRecovery() {
	h.recovering = h.recovering && (h.lossUnknown() || !h.k.fullyReplicated())
}
