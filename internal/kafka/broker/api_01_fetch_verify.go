package broker

import (
	"errors"

	"github.com/kalda/kalda/internal/format/batch"
)

// errDamaged means that records were taken out of a partition's answer, which has to be encoded again.
var errDamaged = errors.New("a batch fails its checksum")

// dropDamaged verifies the records that were copied for a consumer, since many clients do not. If a batch is
// damaged, the answer ends before it, or becomes an error if it is the first. Ranges that are sent with
// sendfile are never in memory: package repair verifies those after consumers have read them.
func (q *fetch) dropDamaged(f *fetchPartition, records []byte) error {
	// Replicas verify what they get, and so does the remote tier.
	if q.replicaID != -1 || f.result.slice.InMemory() {
		return nil
	}
	for intact := 0; ; {
		entry, _, err := batch.NextEntry(records[intact:])
		switch {
		case errors.Is(err, batch.ErrShort):
			return nil
		case err == nil && batch.VerifyEntry(entry) == nil:
			intact += len(entry)
			continue
		case intact > 0:
			f.result.slice.Cut(0, intact)
		default:
			f.result.slice.Release()
			f.result = noRecords(f.hosted.ChecksumError(f.offset))
		}
		return errDamaged
	}
}
