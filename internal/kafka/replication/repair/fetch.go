package repair

import (
	"cmp"
	"context"
	"errors"

	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/peerlog"
)

// maxRangeBytes bounds the copy of one hole, which is held in memory. A larger hole needs a new log.
const maxRangeBytes = 128 << 20

var errUnverified = errors.New("its leader epochs do not prove that it has the same records as this replica")

// fetchRange returns a replica's verified entries for the offsets of a hole.
func (r *repairer) fetchRange(
	ctx context.Context, from meta.NodeID, p *partition.Partition, leaderEpoch int32, hole *seglog.HoleError,
) (entries []byte, err error) {
	client := r.NewClients("repair")
	defer client.Close()
	for at := max(hole.First, p.LogStart()); at < hole.Next; {
		part, err := client.Fetch(ctx, from, peerlog.NewFetchRequest(p, leaderEpoch, at))
		if err != nil {
			return nil, err
		}
		records, next, err := peerlog.EntriesBefore(part.RecordBatches, at, hole.Next)
		if errors.Is(err, peerlog.ErrUncommitted) { // A log that ends at this offset gives the same answer.
			_, beyond := client.Fetch(ctx, from, peerlog.NewFetchRequest(p, leaderEpoch, at+1))
			err = cmp.Or(beyond, err)
		}
		if err != nil {
			return nil, err
		}
		// This follows the fetch, so that a large range is also recognized as deleted or damaged there.
		if max(hole.End-hole.Pos, int64(len(entries))) > min(maxRangeBytes, r.Memory.Of(memory.LargestRepair)) {
			return nil, seglog.ErrCopyDiffers
		}
		entries, at = append(entries, records...), next
	}
	return entries, nil
}

// checkEpochs verifies the entries of another replica if either log is out of sync, and so may have
// diverged. Batches with the same offset and leader epoch are the same.
func checkEpochs(entries []byte, localEpoch func(batch.Offset) (batch.Epoch, error)) error {
	for {
		v, rest, err := batch.Next(entries)
		if err != nil { // The copy is empty, or in a format without epochs.
			return errUnverified
		}
		if epoch, err := localEpoch(v.BaseOffset()); err != nil || epoch != v.LeaderEpoch() {
			return cmp.Or(err, errUnverified)
		}
		entries = rest
		if len(entries) == 0 {
			return nil
		}
	}
}
