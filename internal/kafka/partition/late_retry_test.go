package partition

import (
	"fmt"
	"math"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// The searched log has four segments, and the retry's original is in the third.
const retriedOffset, searchedLogEnd = 60, 90

// produceUpTo appends batches of two records until the log ends at end.
func produceUpTo(t *testing.T, p *Partition, end batch.Offset) {
	t.Helper()
	for at := p.LEO(); at < end; at += 2 {
		if a := produce(p, int32(at)); a.Code != kerr.None || a.Base != at {
			t.Fatalf("produce(%d) = %+v, want success at that offset", at, a)
		}
	}
}

// duringEachSearchRead blocks each read of a late retry in turn, on a new partition, and calls change
// meanwhile. The retry must get one of the allowed codes, and leave the log and its directory healthy.
func duringEachSearchRead(t *testing.T, change func(*testing.T, *Partition), allowed ...kerr.Code) {
	duringEachSearchReadAfter(t, func(*testing.T, *Partition, vfs.FS) {}, change, allowed...)
}

// duringEachSearchReadAfter is duringEachSearchRead, and calls prepare before the retry.
func duringEachSearchReadAfter(
	t *testing.T, prepare func(*testing.T, *Partition, vfs.FS), change func(*testing.T, *Partition),
	allowed ...kerr.Code,
) {
	for nth, blocked := 1, true; blocked; nth++ {
		blocked = false
		t.Run(fmt.Sprint("read", nth), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				faults := vfstest.NewFaults(vfs.NewMem())
				p := openWithoutRole(t, ledBy(1, 0), faults, math.MaxInt64)
				p.SetRole(ledBy(1, 0), true)
				produceUpTo(t, p, searchedLogEnd)
				prepare(t, p, faults)
				synctest.Wait()
				resume, result := make(chan struct{}), make(chan AppendResult, 1)
				defer close(resume)
				faults.Fail(vfstest.OpRead, ".log", nth, vfstest.Fault{Until: resume})
				go func() { result <- produce(p, retriedOffset) }()
				synctest.Wait()
				if blocked = len(result) == 0; !blocked {
					if nth == 1 {
						t.Error("the retry returned without a read of the log, want at least one")
					}
					return
				}
				change(t, p)
				end := p.LEO()
				resume <- struct{}{}
				a := <-result
				wrongOffset := a.Code == kerr.None && a.Base != retriedOffset
				if !slices.Contains(allowed, a.Code) || wrongOffset {
					t.Errorf("the retry = %v at %d, want one of %v, and success only at %d",
						a.Code, a.Base, allowed, retriedOffset)
				}
				if holes := p.Log().Holes(); p.LEO() != end || len(holes) > 0 {
					t.Errorf("the log ends at %d, want %d; holes: %v", p.LEO(), end, holes)
				}
			})
		})
	}
}

func TestLateRetry_AppendsContinueDuringTheSearch(t *testing.T) {
	duringEachSearchRead(t, func(t *testing.T, p *Partition) { produceUpTo(t, p, 2*searchedLogEnd) }, kerr.None)
}

func TestLateRetry_LeadershipReturnsAfterATruncation(t *testing.T) {
	for _, end := range []batch.Offset{10, retriedOffset} {
		for _, fetched := range []int{0, 20} {
			t.Run(fmt.Sprintf("end=%d,fetched=%d", end, fetched), func(t *testing.T) {
				duringEachSearchRead(t, func(t *testing.T, p *Partition) {
					p.SetRole(ledBy(2, 1), true)
					must(t, p.AsFollower(1).TruncateDiverged(p.LEO(), replica.EpochEnd{Epoch: 0, End: end}))
					for range fetched { // Batches of another size invalidate the search's file positions.
						v, err := batch.Build(nil, batch.MetaWithoutProducer(p.LEO(), 1, 0), []batch.Record{{}})
						must(t, err)
						must(t, p.AsFollower(1).AppendFetched(p.LEO(), Fetched{Records: v}))
					}
					p.SetRole(ledBy(1, 2), true)
					must(t, p.LoadProducers())
				}, kerr.NotLeaderOrFollower)
			})
		}
	}
}

func TestLateRetry_RetentionDuringTheSearch(t *testing.T) {
	deleteBefore := func(offset batch.Offset) func(*testing.T, *Partition) {
		return func(t *testing.T, p *Partition) {
			followerFetchesAt(p, searchedLogEnd)
			_, code := p.DeleteRecords(offset)
			if deleted, err := p.Log().DeleteBefore(offset); code != kerr.None || deleted == 0 || err != nil {
				t.Fatalf("DeleteRecords() = %v, DeleteBefore() = %d, %v; want some segments deleted", code, deleted, err)
			}
		}
	}
	t.Run("kept", func(t *testing.T) { duringEachSearchRead(t, deleteBefore(retriedOffset), kerr.None) })
	t.Run("removed", func(t *testing.T) {
		duringEachSearchRead(t, deleteBefore(searchedLogEnd), kerr.None, kerr.OutOfOrderSequenceNumber)
	})
}

func TestLateRetry_CompactionDuringTheSearch(t *testing.T) {
	keepFrom := func(offset batch.Offset) func(*testing.T, *Partition) {
		return func(t *testing.T, p *Partition) {
			followerFetchesAt(p, searchedLogEnd)
			cleaning, err := p.Log().StartCleaning(1 << 10)
			must(t, err)
			rewrite, err := cleaning.Rewrite(0, 3)
			must(t, err)
			must(t, cleaning.Walk(2, offset, rewrite.Append))
			must(t, rewrite.Finish())
		}
	}
	t.Run("kept", func(t *testing.T) { duringEachSearchRead(t, keepFrom(retriedOffset), kerr.None) })
	t.Run("removed", func(t *testing.T) {
		duringEachSearchRead(t, keepFrom(retriedOffset+2), kerr.None, kerr.OutOfOrderSequenceNumber)
	})
}

func TestLateRetry_WaitsForTheSyncOfItsOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := vfstest.NewFaults(vfs.NewMem())
		p := openWithoutRole(t, ledBy(1, 0), faults, 1)
		p.SetRole(ledBy(1, 0), true)
		produceUpTo(t, p, 16) // The sync is left to the follower's fetch.
		resume := make(chan struct{})
		faults.Fail(vfstest.OpSync, "", 1, vfstest.Fault{Until: resume, Forever: true})
		followerFetchesAt(p, 16)
		synctest.Wait()
		a := produce(p, 0)
		replies := make(chan kerr.Code, 2)
		p.NotifyOnCommit(a.Epoch, a.End, func(code kerr.Code) { replies <- code })
		p.NotifyOnSync(a.Epoch, a.End, func(code kerr.Code) { replies <- code })
		synctest.Wait()
		if a.Code != kerr.None || a.End != 2 || len(replies) > 0 || len(faults.Hits()) == 0 {
			t.Errorf("produce(0) = %+v with %d replies while %v is blocked; want End 2, no reply and a blocked sync",
				a, len(replies), faults.Hits())
		}
		close(resume)
		if first, second := <-replies, <-replies; first != kerr.None || second != kerr.None {
			t.Errorf("the replies after the sync are %v and %v, want %v twice", first, second, kerr.None)
		}
	})
}

// The search skips a hole. If the hole is then repaired, a final refusal would make the client send a duplicate.
func TestLateRetry_RepairDuringTheSearch(t *testing.T) {
	const segmentBase = 52
	original := twoRecordBatch(retriedOffset, 0)
	damageLastByte := func(t *testing.T, p *Partition, disk vfs.FS) {
		f, err := disk.OpenFile(fmt.Sprintf("%s/%020d.log", p.Log().Path(), segmentBase), os.O_RDWR, 0)
		must(t, err)
		_, err = f.WriteAt([]byte{0xff}, int64((retriedOffset+2-segmentBase)/2*len(original)-1))
		must(t, err)
		must(t, f.Close())
		if a := produce(p, retriedOffset); a.Code != kerr.NotEnoughReplicas {
			t.Fatalf("produce() before the repair = %+v, want %v", a, kerr.NotEnoughReplicas)
		}
	}
	duringEachSearchReadAfter(t, damageLastByte, func(t *testing.T, p *Partition) {
		must(t, p.Repair(0, p.Log().Holes()[0], original))
		if a := produce(p, retriedOffset); a.Code != kerr.None {
			t.Errorf("produce() after the repair = %+v, want success", a)
		}
	}, kerr.None, kerr.NotEnoughReplicas, kerr.NotLeaderOrFollower)
}
