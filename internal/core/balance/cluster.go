package balance

import (
	"slices"

	"github.com/kalda/kalda/internal/format/ident"
)

// NodeID is a broker's id.
type NodeID = int32

// Cluster is one view of a cluster.
type Cluster struct {
	Brokers    []Broker // a broker that has replicas and is not listed counts as down
	Partitions []Partition
	// Throttled has the topics' lists of throttled replicas, by Side.
	Throttled map[string][2][]string
}

// Broker is a broker's state.
type Broker struct {
	ID    NodeID
	Rack  string // empty: none, or unknown
	Down  bool   // it is fenced, or does not answer
	Drain bool   // it is cordoned or given up, and must lose its replicas
	Disks []Disk // the volumes that take new replicas; none if their space is unknown
	// Lookalikes are further directories that report the same figures as one of Disks. They may share its
	// volume, or be identical disks, as those of a new broker are. The protocol does not tell.
	Lookalikes []Disk
	// FailedDisk means that a log directory is offline. The broker then gets only replicas that must move.
	FailedDisk bool
	// Rates are the dynamic replication throttles, in bytes per second, by Side. Zero means none.
	Rates [2]int64
	// FileRates are those in the broker's file. Apache's brokers report them but do not enforce them, so moves
	// set them dynamically, in place of their own rate.
	FileRates [2]int64
	// Fenced means that the controller counts it as down too, or does not know it.
	Fenced bool

	unlisted bool // only partitions name it, so its rack is unknown
}

// Disk is the space of a volume, in bytes.
type Disk struct{ Capacity, Used int64 }

// Partition is a partition's state.
type Partition struct {
	ID               ident.TopicPartition
	Leader           NodeID   // negative if it is offline
	Replicas         []NodeID // during a reassignment, both the old and the new ones
	ISR              []NodeID
	Adding, Removing []NodeID
	// NoLog are the replicas whose brokers answer and list no log of the partition. Their directory has
	// failed, or the log is about to be created.
	NoLog  []NodeID
	Size   int64            // local bytes of one replica, without those only in tiered storage; zero if unknown
	Copied map[NodeID]int64 // bytes that each of Adding has so far
	Free   map[NodeID]int64 // bytes free in the directory of each of Adding, where that is known
	// SizedReplicas counts the replicas, apart from Adding, that have reported their size. Size is the largest.
	SizedReplicas int
	// Unclean means that unclean elections are enabled. If the replicas in sync go down during a move, an
	// Apache controller elects the partial copy, and the others truncate their logs to match it.
	Unclean bool
	MinISR  int // min.insync.replicas; zero if unknown

	awaitsRebuild bool // a Loop's delay has not yet passed for its lost replicas
}

// isLost reports whether the partition's replica on a running broker was in a log directory that has failed.
func (p *Partition) isLost(b *Broker) bool {
	return b != nil && b.FailedDisk && slices.Contains(p.NoLog, b.ID) && !slices.Contains(p.ISR, b.ID) &&
		!slices.Contains(p.Adding, b.ID)
}

// copyHazards returns the harm that a new replica can do while it is copied. Only a drain, a rebuild or a new
// factor is worth it. Kalda's nodes prevent both hazards, but the admin protocol does not tell what they run.
//
// An unclean default goes unnoticed if it is only in the file of a stopped node or a standby controller.
func (p *Partition) copyHazards() (hazards []string) {
	const where = " (on Apache Kafka, or Kalda before 0.5.0)"
	if p.Unclean {
		hazards = append(hazards, "with unclean.leader.election.enable=true a partial copy could become its leader and lose records"+where)
	}
	if p.MinISR > len(p.Replicas) { // Brokers cap the minimum at the number of replicas, which a move raises.
		hazards = append(hazards, "it has fewer replicas than min.insync.replicas, so writes with acks=all would fail during the copy"+where)
	}
	return hazards
}

// Reassigning reports whether a reassignment is in flight.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// moveInFlight describes the partition's reassignment. The order of From may differ from the original one.
func (p *Partition) moveInFlight() Move {
	return Move{ID: p.ID, From: without(p.Replicas, p.Adding), To: without(p.Replicas, p.Removing)}
}

// bytesLeft is what a new replica has yet to copy.
func (p *Partition) bytesLeft(to NodeID) int64 { return max(p.Size-p.Copied[to], 0) }

// Holders returns the partitions that have a replica on the broker, or are about to.
func (c *Cluster) Holders(broker NodeID) (ids []ident.TopicPartition) {
	for i := range c.Partitions {
		if p := &c.Partitions[i]; slices.Contains(p.Replicas, broker) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// without returns the ids that are not among others, in a new slice.
func without(ids, others []NodeID) (rest []NodeID) {
	for _, id := range ids {
		if !slices.Contains(others, id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// volumes is the number of disks over which the broker is expected to spread new replicas.
func (b *Broker) volumes() int64 { return int64(max(len(b.Disks)+len(b.Lookalikes), 1)) }

// room is how many bytes the broker may take at once. It picks the directory of a new replica itself, so
// the fullest disk counts. known is false without figures.
func (b *Broker) room(maxPercent int) (bytes int64, known bool) {
	for i, d := range b.Disks {
		if free := d.room(maxPercent); i == 0 || free < bytes {
			bytes = free
		}
	}
	return bytes, len(b.Disks) > 0
}

func (d Disk) limit(maxPercent int) int64 { return d.Capacity / 100 * int64(maxPercent) }
func (d Disk) room(maxPercent int) int64  { return d.limit(maxPercent) - d.Used }
