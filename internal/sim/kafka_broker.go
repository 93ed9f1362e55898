package sim

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// brokerHost is a broker's machine: what outlives its processes.
type brokerHost struct {
	k          *Kafka
	id         meta.NodeID
	dir        meta.UUID
	logs       [kafkaPartitions]replicaLog
	cleanEpoch int64        // in the clean-shutdown marker; -1 without one
	broker     *kafkaBroker // the latest process, which may be dead

	recovering bool        // from a loss of data
	sinceLoss  []meta.UUID // the incarnations that started after it
}

// kafkaBroker is one run of a broker.
type kafkaBroker struct {
	*kafkaProcess
	host         *brokerHost
	registration meta.Registration
	epoch        int64 // -1 until registered
	image        *meta.Image
	staleUntil   time.Time // it gets no metadata before
	shuttingDown bool
	replicas     [kafkaPartitions]*kafkaReplica
}

func (h *brokerHost) boot() {
	h.k.tracef("broker %d starts", h.id)
	b := &kafkaBroker{kafkaProcess: h.k.newProcess(h.id), host: h, epoch: -1, image: meta.Empty()}
	b.registration = meta.Registration{PreviousEpoch: h.cleanEpoch, Broker: meta.Broker{
		ID: h.id, Incarnation: meta.NewUUID(h.k.rng), Features: meta.Supported(), LogDirs: []meta.UUID{h.dir},
	}}
	for i := range b.replicas {
		b.replicas[i] = &kafkaReplica{kafkaBroker: b, index: int32(i), log: &h.logs[i]}
		h.logs[i].reloadProducers()
	}
	h.broker, h.cleanEpoch = b, -1
	h.sinceLoss = append(h.sinceLoss, b.registration.Broker.Incarnation)
	b.register()
}

// exit ends the process. The machine starts another one after a while.
func (b *kafkaBroker) exit(clean bool) {
	b.k.tracef("broker %d exits, clean %v", b.id, clean)
	b.alive = false
	if clean || b.k.Canary == ClaimCleanShutdown {
		b.host.cleanEpoch = b.epoch
	}
	b.k.after(b.k.faultDuration(), b.host.boot)
}

func (b *kafkaBroker) register() {
	c := b.k.controller
	var epoch int64
	b.call(c.kafkaProcess, func(reply replyFunc) {
		if b.alive {
			epoch = c.register(b.registration, reply)
		}
	}, func(code kerr.Code) {
		if code != kerr.None {
			b.backOff(b.register)
			return
		}
		b.epoch = epoch
		b.heartbeat()
		b.every(brokerSessionTimeout/4, b.tick)
	})
}

func (b *kafkaBroker) tick() {
	b.host.updateRecovery()
	b.heartbeat()
	c, dir := b.k.controller, b.host.dir
	for _, r := range b.replicas {
		if r.state != nil && !slices.Contains(r.state.Dirs, dir) {
			b.send(c.kafkaProcess, func() { c.assignDirectory(r, dir) })
		}
		if r.leader != nil {
			r.reconcile()
		}
		if r.coordinator != nil {
			r.coordinator.tick()
		}
	}
}

func (b *kafkaBroker) heartbeat() {
	c, shutDown := b.k.controller, false
	in := meta.Heartbeat{Broker: b.id, Epoch: b.epoch, Offset: b.image.Offset, WantShutDown: b.shuttingDown}
	b.call(c.kafkaProcess, func(reply replyFunc) { shutDown = c.heartbeat(in, reply) }, func(code kerr.Code) {
		if code == kerr.None && shutDown {
			b.exit(true)
		}
	})
}

// applyImage takes roles from metadata, but only from an image that has this process's registration.
func (b *kafkaBroker) applyImage(image *meta.Image) {
	self := image.Broker(b.id)
	if image.Offset <= b.image.Offset || b.k.now.Before(b.staleUntil) ||
		self == nil || self.Incarnation != b.registration.Broker.Incarnation {
		return
	}
	b.image, b.epoch = image, self.Epoch
	for _, r := range b.replicas {
		if state := image.Topic(kafkaTopic).Partition(r.index); state != nil {
			r.setRole(state)
		}
	}
}
