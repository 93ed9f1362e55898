package quorum

import (
	"errors"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/record"
)

// NodeID is a node.id. The value -1 stands for no node.
type NodeID = record.NodeID

// Machine is the state that the quorum replicates. Every method is called from the quorum's one goroutine, in
// log order.
type Machine interface {
	// Apply takes one committed data batch. It is called on the leader too, also for the batches that the leader
	// appended itself. The machine may keep the batch's bytes.
	Apply(b Batch)
	// Restore replaces the whole state with a snapshot. It is never called on a leader.
	Restore(s *Snapshot)
	// CaughtUp is called once, when everything below the first high watermark that the node learned has been
	// applied. The states before that call are outdated: a topic in them may have been deleted since.
	CaughtUp()
	// Lead reports that this node leads epoch w.Epoch() and that everything before that epoch is applied. From
	// now on the machine may append.
	Lead(w Writer)
	// Follow reports that this node does not lead. Batches that it appended and has not seen in Apply may never
	// be committed. leader is -1 while the leader is unknown.
	Follow(leader NodeID, epoch int32)
	// Tick is for periodic work. It is called when the time that it last returned has come, and in each round in
	// which another method or a submitted function ran. Returning the zero time requests no call. w refuses
	// appends unless this node leads.
	Tick(now time.Time, w Writer) time.Time
	// Snapshot captures the current state and returns an iterator over its encoded records, which runs later on
	// another goroutine. It returns nil if no snapshot can be taken now, such as inside a metadata transaction,
	// and is then called again later.
	Snapshot() func(yield func(record []byte) bool)
}

// AsyncMachine is a Machine that queues batches and applies them on a goroutine of its own. It may read
// a Snapshot after Restore has returned, and must check its Err and close it. It must not keep its records.
type AsyncMachine interface {
	Machine
	// Backlogged reports that the queue is full. Committed batches then wait in the log while replication and
	// elections go on. The machine calls Quorum.Wake when it has room again.
	Backlogged() bool
	// SnapshotErr is called after Snapshot's iterator, on the same goroutine. An error discards the snapshot.
	SnapshotErr() error
}

// Batch is one committed data batch. Last is the offset of its last record.
type Batch struct {
	Base, Last int64
	Epoch      int32
	AppendTime int64 // Unix ms
	Records    [][]byte
}

// Snapshot is the state after every record below Offset.
type Snapshot struct {
	Offset  int64 // The first offset that the snapshot does not contain.
	Epoch   int32 // The epoch of the last record that it contains.
	Time    int64 // The append time of the last batch that it contains, in Unix ms.
	Records iter.Seq[[]byte]
	Err     error // It is set if Records ended early. The quorum then stops.

	file SnapshotFile
}

// Close releases the snapshot's file. Of the machines, only an AsyncMachine calls it.
func (s *Snapshot) Close() { s.file.Close() }

// Writer is the Machine's access to the log. It is valid only during the call to which it was passed.
type Writer interface {
	// Now returns the time of the current round.
	Now() time.Time
	// Epoch returns the current epoch.
	Epoch() int32
	// Leading reports whether this node may append.
	Leading() bool
	// Append adds the records as one batch and returns the offset of the last one. The batch is committed, and
	// passed to Apply, once HighWatermark exceeds that offset. Append returns ErrNotLeader unless this node
	// leads. All appends of one round share one sync.
	Append(records [][]byte) (last int64, err error)
	// EndOffset returns the offset that the next record will get.
	EndOffset() int64
	// HighWatermark returns the first offset that is not known to be committed, or -1 if that is unknown.
	HighWatermark() int64
	// Resign gives up the leadership of the current epoch. Follow is called before anything of a later epoch.
	Resign()
	// Voters returns the ids of the current voters.
	Voters() []NodeID
	// KRaftVersion returns the level of kraft.version.
	KRaftVersion() int16
	// UpgradeKRaftVersion makes a static quorum dynamic. It is committed with the next batch appended.
	UpgradeKRaftVersion(validateOnly bool) error
}

// These are the errors of Submit and Append.
var (
	ErrNotLeader = errors.New("quorum: not the leader")
	ErrTooLarge  = errors.New("quorum: batch too large")
	ErrClosed    = errors.New("quorum: closed")
	ErrBusy      = errors.New("quorum: queue full")
)

// RaftRequest is a KRaft request, such as Vote or Fetch, from another node or from a client. Reply is called
// exactly once, from any goroutine, and must not block.
type RaftRequest struct {
	Request  kmsg.Request
	Listener string // The listener on which it arrived. The response names the leader's endpoint for it.
	Reply    func(kmsg.Response)
}
