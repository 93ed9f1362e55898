package mirror

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/kalda/kalda/internal/format/batch"
)

// VerifyFetched returns the whole, intact batches at the start of a partition's fetched bytes, and the error
// of the damaged batch that follows them, if any. A response may end inside a batch, which is no error.
//
// Messages of formats 0 and 1 become uncompressed batches. To bound the memory, the conversion ends once it
// has doubled the size; the next fetch returns the rest.
func VerifyFetched(fetched []byte) (batches []byte, damage error) {
	converted := false
	for rest := fetched; len(rest) > 0 && len(batches) < 2*len(fetched); {
		entry, after, err := batch.NextEntry(rest)
		if errors.Is(err, batch.ErrShort) {
			break
		}
		if err == nil && batch.IsLegacy(entry) {
			converted = true
			entry, err = batch.Upconvert(entry, nil)
		}
		if err == nil {
			err = batch.Verify(entry)
		}
		if err != nil {
			return batches, err
		}
		rest = after
		if converted {
			batches = append(batches, entry...)
		} else {
			size := len(fetched) - len(rest)
			batches = fetched[:size:size]
		}
	}
	return batches, nil
}

// BatchesFrom drops the batches that lie wholly below an offset.
func BatchesFrom(batches []byte, offset int64) []byte {
	for {
		v, rest, err := batch.Next(batches)
		if err != nil || batchEnd(v) > offset {
			return batches
		}
		batches = rest
	}
}

func batchBase(v batch.View) int64 { return int64(v.BaseOffset()) }

func batchEnd(v batch.View) int64 { return int64(v.LastOffset()) + 1 }

// isSparse reports whether compaction has removed records from a batch.
func isSparse(v batch.View) bool { return v.Count() <= v.LastOffsetDelta() }

// IdentifyBatch returns the id of a batch as it was fetched from the source.
func IdentifyBatch(v batch.View) BatchID {
	var kept [22]byte
	binary.BigEndian.PutUint64(kept[0:], uint64(v.BaseOffset()))
	binary.BigEndian.PutUint64(kept[8:], uint64(v.ProducerID()))
	binary.BigEndian.PutUint16(kept[16:], uint16(v.ProducerEpoch()))
	binary.BigEndian.PutUint32(kept[18:], uint32(v.BaseSequence()))
	id := BatchID{
		End: batchEnd(v), LeaderEpoch: int32(v.LeaderEpoch()), Records: v.Count(),
		HeaderSum: crc32.ChecksumIEEE(kept[:]),
	}
	if !isSparse(v) && !v.HasDeleteHorizon() {
		id.ContentSum = v.CRC()
	}
	return id
}

// matches reports whether two ids can belong to one batch. Replicas compact independently, so after a change
// of leader a batch can have fewer records, or more.
func (id BatchID) matches(other BatchID) bool {
	sameHeader := id.End == other.End && id.LeaderEpoch == other.LeaderEpoch && id.HeaderSum == other.HeaderSum
	rewritten := id.ContentSum == 0 || other.ContentSum == 0
	return sameHeader && (rewritten || id.Records == other.Records && id.ContentSum == other.ContentSum)
}
