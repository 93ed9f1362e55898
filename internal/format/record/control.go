package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/format/batch"
)

// ErrCorrupt is wrapped by every error for bytes that are not a valid record of the expected type.
var ErrCorrupt = errors.New("corrupt record")

// ControlType is the type of a control record. It is the second int16 of the record's key.
type ControlType int16

// The types of the control records in the metadata log and its snapshots.
const (
	ControlLeaderChange   ControlType = 2
	ControlSnapshotHeader ControlType = 3
	ControlSnapshotFooter ControlType = 4
	ControlKRaftVersion   ControlType = 5
	ControlKRaftVoters    ControlType = 6
)

// ControlKey encodes a control record's key.
func ControlKey(t ControlType) []byte { return binary.BigEndian.AppendUint16([]byte{0, 0}, uint16(t)) }

// DecodeControlKey decodes a control record's key. An unknown type is not an error: the caller skips the
// record.
func DecodeControlKey(key []byte) (ControlType, error) {
	if len(key) < 4 {
		return 0, fmt.Errorf("%w: control key of %d bytes is too short", ErrCorrupt, len(key))
	}
	return ControlType(binary.BigEndian.Uint16(key[2:])), nil
}

// ReplicaKey identifies a replica of the metadata log. Dir is zero if the replica has no directory id.
type ReplicaKey struct {
	ID  int32
	Dir [16]byte
}

// LeaderChange is the first record of a leader's epoch. Grants are the voters that voted for the leader.
// Version 0 has no directory ids.
type LeaderChange struct {
	Version        int16
	Leader         int32
	Voters, Grants []ReplicaKey
}

// Encode encodes the record's value.
func (m *LeaderChange) Encode() []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(m.Version))
	b = binary.BigEndian.AppendUint32(b, uint32(m.Leader))
	for _, keys := range [][]ReplicaKey{m.Voters, m.Grants} {
		b = binary.AppendUvarint(b, uint64(len(keys))+1)
		for _, k := range keys {
			b = binary.BigEndian.AppendUint32(b, uint32(k.ID))
			if m.Version >= 1 {
				b = append(b, k.Dir[:]...)
			}
			b = append(b, 0)
		}
	}
	return append(b, 0)
}

// DecodeLeaderChange decodes the value of a LeaderChange record.
func DecodeLeaderChange(b []byte) (*LeaderChange, error) {
	r := controlReader{b: b}
	m := &LeaderChange{Version: r.int16(), Leader: r.int32()}
	for _, keys := range []*[]ReplicaKey{&m.Voters, &m.Grants} {
		for range r.arrayLength(5) {
			k := ReplicaKey{ID: r.int32()}
			if m.Version >= 1 {
				k.Dir = r.uuid()
			}
			r.skipTags()
			*keys = append(*keys, k)
		}
	}
	r.skipTags()
	return m, r.finish("LeaderChange")
}

// EncodeSnapshotHeader encodes the value of a snapshot's first record. ms is the append time of the last
// batch that the snapshot covers.
func EncodeSnapshotHeader(ms int64) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{0, 0}, uint64(ms)), 0)
}

// DecodeSnapshotHeader returns the timestamp in a snapshot header.
func DecodeSnapshotHeader(b []byte) (ms int64, err error) {
	r := controlReader{b: b}
	r.int16()
	ms = int64(r.uint64())
	r.skipTags()
	return ms, r.finish("SnapshotHeader")
}

// EncodeSnapshotFooter encodes the value of a snapshot's last record.
func EncodeSnapshotFooter() []byte { return []byte{0, 0, 0} }

// EncodeKRaftVersion encodes the finalized kraft.version.
func EncodeKRaftVersion(v int16) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0, 0}, uint16(v)), 0)
}

// DecodeKRaftVersion decodes the finalized kraft.version.
func DecodeKRaftVersion(b []byte) (int16, error) {
	r := controlReader{b: b}
	r.int16()
	v := r.int16()
	r.skipTags()
	return v, r.finish("KRaftVersion")
}

// The types of the markers that end transactions.
const (
	ControlAbort  ControlType = 0
	ControlCommit ControlType = 1
)

// TxnMarker returns the only record of a batch that commits or aborts a transaction.
func TxnMarker(commit bool, coordinatorEpoch int32) batch.Record {
	t := ControlAbort
	if commit {
		t = ControlCommit
	}
	value := binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(coordinatorEpoch))
	return batch.Record{Key: ControlKey(t), Value: value}
}
