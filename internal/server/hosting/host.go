package hosting

import (
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/server/logdirs"
	"github.com/kalda/kalda/internal/server/partition"
)

// Config is what a Host needs.
type Config struct {
	// Env is shared by the partitions. Open sets its Brokers and ProposeISR.
	Env *partition.Env
	// Dirs configures the log directories. Open sets its Table.
	Dirs logdirs.Config
	// Incarnation identifies this run of the broker in its registration.
	Incarnation meta.UUID
	// OnLead is called when a partition enters a leader epoch that this broker leads.
	OnLead func(partition.Leadership)
	// OnResign is called when this broker stops leading a partition, with the epoch that it led.
	OnResign func(partition.Leadership)
}

// Host holds the replicas of a broker.
type Host struct {
	cfg     Config
	dirs    *logdirs.Set
	table   atomic.Pointer[partition.Table]
	brokers atomic.Pointer[replica.Brokers]
	epoch   atomic.Int64 // of this run's registration; -1 before it

	active bool // Replicas take their roles. Owned by Apply.
}

// Open opens the log directories and returns a Host without partitions.
func Open(cfg Config) (*Host, error) {
	h := &Host{cfg: cfg}
	h.table.Store(partition.NewTable())
	h.brokers.Store(new(replica.Brokers(meta.Empty())))
	h.epoch.Store(-1)
	cfg.Env.Brokers = func() replica.Brokers { return *h.brokers.Load() }
	cfg.Env.ProposeISR = func(*partition.Partition, *replica.ISRChange) {}
	cfg.Dirs.Table = h.Table
	var err error
	if h.dirs, err = logdirs.Open(cfg.Dirs); err != nil {
		return nil, err
	}
	return h, nil
}

// Table returns the hosted partitions.
func (h *Host) Table() *partition.Table { return h.table.Load() }

// Dirs returns the log directories.
func (h *Host) Dirs() *logdirs.Set { return h.dirs }

// Start starts the background work.
func (h *Host) Start() {
	h.dirs.Start()
}

// Close stops the background work and closes the logs.
//
// A run that never registered passes on the previous run's marker. If it claimed the epoch in the metadata,
// the controller would not learn that the previous run crashed, and could elect a replica that lost records.
func (h *Host) Close() error {
	epoch := h.epoch.Load()
	if epoch < 0 {
		epoch = h.dirs.PreviousEpoch()
	}
	return h.dirs.Close(epoch)
}
