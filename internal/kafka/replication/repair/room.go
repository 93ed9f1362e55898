package repair

import (
	"context"
	"errors"

	"github.com/kalda/kalda/internal/kafka/logdirs"
)

// A rebuild never takes the last tenth of its file system, whatever the log and its damage. checkRoom keeps a
// rebuild from starting that would not fit. Its estimate can be too low, because the source and the other
// logs grow, so checkRoomFor also precedes each write. One goroutine writes all new logs.

var (
	errNoRoom = errors.New("the disk has no room for a second copy: free space, or reassign the replica")
	errQueued = errors.New("other logs are being repaired first")
)

// spaceFor returns the space that batches of a given size need, with their indexes and snapshots.
func spaceFor(batchBytes int64) int64 {
	const smallFilesBytes = 64 << 10
	return batchBytes + batchBytes/128 + smallFilesBytes
}

// checkRoomFor fails unless batches of a given size can be added to a new log in dir.
func checkRoomFor(dir *logdirs.Dir, batchBytes int) error {
	if dir.RoomForReplacements() < spaceFor(int64(batchBytes)) {
		return errNoRoom
	}
	return nil
}

// checkRoom fails unless the disk can hold the new log and the rest of the others that are being built.
func (r *repairer) checkRoom(ctx context.Context, j *job) error {
	dir := j.damage.Dir
	rebuilds, promised := 0, int64(0)
	for _, other := range r.jobs {
		if other.rebuild == nil || other.damage.Dir.Stalled() {
			continue
		}
		rebuilds++
		if dir.MayShareSpaceWith(other.damage.Dir) {
			promised += spaceFor(max(other.size-other.rebuild.written, 0))
		}
	}
	if rebuilds >= maxRebuilds {
		return errQueued
	}
	var localSize int64
	if j.old != nil {
		localSize, _ = j.old.Size() // The log is loaded.
	}
	j.size = max(localSize, j.sourceSize(ctx))
	room, needed := dir.RoomForReplacements(), spaceFor(j.size)
	if room < needed {
		r.reportLackOfRoom(j, needed-room)
		return errNoRoom
	}
	j.unfitness.LacksRoom = false
	if room-promised < needed {
		return errQueued
	}
	return nil
}

// reportLackOfRoom names a replica once for each wait. The limit on repeated errors would hide most replicas
// of a full disk.
func (r *repairer) reportLackOfRoom(j *job, bytesToFree int64) {
	if j.unfitness.LacksRoom {
		return
	}
	j.unfitness.LacksRoom = true
	r.Log.Warn("the repair of a log waits, because the disk has no room for a second copy beside the tenth that stays free. Free space there, or reassign the replica; no restart is needed",
		"partition", j.p.String(), "path", j.damage.Dir.Path(), "bytesToFree", bytesToFree)
}
