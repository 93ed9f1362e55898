package partition

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/disk/reserve"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

var (
	recoverySeeds = flag.Uint64("recovery-seeds", 60, "histories that TestRecoveryMatchesTheModel plays")
	firstSeed     = flag.Uint64("recovery-seed", 0, "the seed of the first of them")
)

// The test runs random operations, and ends them with a kill or a power loss at any file operation, including
// those of a recovery. The next start must serve the state of the reference model.
func TestRecoveryMatchesTheModel(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*recoverySeeds; seed++ {
		h := &randomHistory{rnd: rand.New(rand.NewPCG(seed, 0)), disk: vfs.NewMem(), epochStarts: map[batch.Epoch]batch.Offset{}}
		must(t, errors.Join(h.disk.MkdirAll("/data", 0o755), h.disk.SyncDir("/")))
		for range 12 {
			if err := h.runUntilCrash(); err != nil {
				t.Fatalf("seed %d: %v\n%s", seed, err, &h.trace)
			}
		}
	}
}

// followedEpoch is later than the epoch of any batch in these tests.
const followedEpoch = 1 << 20

var testPartition = ident.TopicPartition{Topic: "t"}

// process is one run of a broker with one partition, which it follows.
type process struct {
	*Partition
	dir     *seglog.Dir
	reserve *reserve.Reserve // empty until its first Refill
}

// unlockedFS ignores locks, so that a process can use the disk of a killed one, with its unsynced writes.
type unlockedFS struct{ vfs.FS }

func (unlockedFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

type silentDir struct{}

func (silentDir) Unresponsive() bool                    { return false }
func (silentDir) Failed() bool                          { return false }
func (silentDir) ReportError(*Partition, string, error) {}

func startProcess(disk vfs.FS, warnings io.Writer) (process, error) {
	env := &Env{
		NodeID: 1, Metrics: new(Metrics), Now: time.Now, MaxLag: time.Hour,
		Log:     slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Brokers: func() replica.Brokers { return meta.Empty() },
	}
	env.ProducerExpiryMs.Store(math.MaxInt64)
	config := &Config{Log: seglog.DefaultConfig()}
	config.Log.SegmentBytes, config.Log.IndexIntervalBytes, config.Log.RetentionMs = 600, 100, -1
	state := ledBy(2, followedEpoch)
	p := New(env, &meta.Topic{Name: "t", ID: meta.UUID{1}, Partitions: []*meta.Partition{state}}, 0, config)
	space := reserve.New(disk, "/data", reserve.MinBytes, env.Log)
	dir, err := seglog.OpenDir(unlockedFS{disk}, "/data", seglog.DirOptions{Logger: env.Log, Reserve: space})
	if err != nil {
		return process{}, err
	}
	marks, err := dir.LoadHighWatermarks()
	if err != nil {
		return process{}, err
	}
	log, err := dir.Open(p.LogSpec())
	if err != nil {
		return process{}, err
	}
	p.SetLog(silentDir{}, log, marks[testPartition])
	p.SetRole(state, true)
	return process{p, dir, space}, nil
}

func (p process) follower() Follower { return p.AsFollower(followedEpoch) }

func (p process) saveHighWatermark() error {
	return p.dir.SaveHighWatermarks(func(b []logdir.PartitionOffset) []logdir.PartitionOffset {
		return append(b, logdir.PartitionOffset{TopicPartition: testPartition, Offset: p.HW()})
	})
}

// retainBytes runs retention with a limit.
func (p process) retainBytes(limit int64) error {
	config := p.Config().Log
	config.RetentionBytes = limit
	p.Log().SetConfig(config)
	_, err := p.RetentionAt(0).Apply()
	return err
}

func dataBatch(at batch.Offset, epoch batch.Epoch, m batch.Meta, count int) batch.View {
	records := make([]batch.Record, count)
	for i := range records {
		records[i].OffsetDelta = int32(i)
	}
	v, _ := batch.Build(nil, m, records)
	batch.Stamp(v, at, epoch)
	return v
}

// markerBatch ends a transaction. Its value ends in a word that the model can find.
func markerBatch(at batch.Offset, epoch batch.Epoch, producer int64, commit bool) batch.View {
	r := batch.Record{Key: []byte{0, 0, 0, 0}, Value: []byte("\x00\x00\x00\x00\x00\x00abort")}
	if commit {
		r.Key[3], r.Value = 1, r.Value[:6]
	}
	m := batch.Meta{ProducerID: producer, BaseSequence: -1, Transactional: true, Control: true}
	v, _ := batch.Build(nil, m, []batch.Record{r})
	batch.Stamp(v, at, epoch)
	return v
}

// randomHistory plays random operations on a process and on the model.
type randomHistory struct {
	process
	rnd         *rand.Rand
	disk        *vfs.Mem
	model       logModel
	unrecovered *logModel                    // as a kill left it: until a start succeeds, a power loss may undo a truncation
	epochStarts map[batch.Epoch]batch.Offset // An epoch begins at one offset in every log.
	killed      bool
	mayBeStale  bool
	now         int64
	trace       strings.Builder
}

func (h *randomHistory) logf(format string, args ...any) { fmt.Fprintf(&h.trace, format+"\n", args...) }

// runUntilCrash starts a process, ends it in a random way, and checks a start on a copy of its disk. The
// check would finish the work that a start defers, so the next process gets the original disk.
func (h *randomHistory) runUntilCrash() error {
	faults := vfstest.NewFaults(h.disk)
	faults.HaltAfter(h.rnd.IntN([]int{15, 60, 300}[h.rnd.IntN(3)]))
	err := h.play(faults)
	if err != nil && !errors.Is(err, vfstest.ErrHalted) {
		return err
	}
	powerLoss := h.rnd.IntN(2) == 0
	if h.logf("ended by %v; power loss: %v", err, powerLoss); powerLoss {
		h.disk = h.disk.AfterPowerLoss(h.rnd.Uint64N(8))
	}
	if h.unrecovered = nil; !powerLoss {
		h.unrecovered = new(h.model)
	}
	p, err := startProcess(h.disk.AfterKill(), &h.trace)
	if err == nil {
		err = h.model.adoptRecoveredLog(p.Partition, powerLoss)
	}
	if err == nil {
		err = h.model.check(p.Partition)
	}
	// A power loss may undo the last rename of a killed process. Only then does a start find a stale file.
	h.killed = h.killed || !powerLoss
	h.mayBeStale = h.mayBeStale || h.killed && powerLoss
	if err == nil && !h.mayBeStale && strings.Contains(h.trace.String(), "disagrees with the batches") {
		err = errors.New("a stale file was left for the start to find")
	}
	return err
}

func (h *randomHistory) play(disk vfs.FS) (err error) {
	if h.process, err = startProcess(disk, io.Discard); err != nil {
		if h.unrecovered != nil {
			h.model = *h.unrecovered
		}
		return err
	}
	h.logf("started with %d to %d", h.LogStart(), h.LEO())
	operations := []func() error{
		h.append, h.append, h.append, h.append, h.append, h.append, h.append, h.append, h.commit, h.commit,
		h.truncate, h.leadWithoutWriting, h.retain, h.deleteRecords, h.checkpoint, h.snapshot, h.flush,
	}
	for range h.rnd.IntN(40) {
		if err := operations[h.rnd.IntN(len(operations))](); err != nil {
			return err
		}
	}
	if h.rnd.IntN(4) > 0 {
		return nil
	}
	h.logf("clean stop")
	if err = errors.Join(h.saveHighWatermark(), h.dir.Close(1)); err == nil {
		h.model.flushed = h.model.end()
	}
	return err
}

func (h *randomHistory) randomOffset(low, high batch.Offset) batch.Offset {
	return low + batch.Offset(h.rnd.Int64N(int64(high-low)+1))
}

// nextEpoch returns the last batch's epoch, or if advance is set a later one that may begin here.
func (h *randomHistory) nextEpoch(advance bool) (epoch batch.Epoch) {
	if n := len(h.model.batches); n > 0 {
		if epoch = h.model.batches[n-1].LeaderEpoch(); !advance {
			return epoch
		}
	}
	for {
		epoch += batch.Epoch(1 + h.rnd.IntN(4))
		if start, used := h.epochStarts[epoch]; !used || start == h.LEO() {
			h.epochStarts[epoch] = h.LEO()
			return epoch
		}
	}
}

func (h *randomHistory) append() error {
	at, epoch, id := h.LEO(), h.nextEpoch(h.rnd.IntN(6) == 0), h.rnd.Int64N(4)-1
	producers, _ := h.model.derive()
	known, ok := producers[id]
	m := batch.Meta{ProducerID: id, BaseSequence: known.lastSequence + 1, Transactional: id > 0}
	m.BaseTimestamp = 1 + h.rnd.Int64N(20) + int64(at)
	v := dataBatch(at, epoch, m, 1+h.rnd.IntN(3))
	if ok && known.txnFirst >= 0 && h.rnd.IntN(2) == 0 {
		v = markerBatch(at, epoch, id, h.rnd.IntN(3) == 0)
	}
	h.logf("append %d to %d: epoch %d, producer %d, marker %v", at, v.LastOffset(), epoch, id, v.Control())
	h.model.batches = append(h.model.batches, v)
	err := h.follower().AppendFetched(at, Fetched{Records: v})
	if err == nil {
		h.model.appended = h.model.end()
	}
	return err
}

// nextBatchBoundary returns the base of a batch at or after offset o, or the end of the log.
func (h *randomHistory) nextBatchBoundary(o batch.Offset) batch.Offset {
	for _, v := range h.model.batches {
		if v.BaseOffset() >= o {
			return v.BaseOffset()
		}
	}
	return h.LEO()
}

func (h *randomHistory) commit() error {
	hw := h.nextBatchBoundary(h.randomOffset(h.HW(), h.LEO()))
	h.logf("commit %d", hw)
	h.model.committed = max(h.model.committed, hw)
	return errors.Join(h.follower().AppendFetched(h.LEO(), Fetched{HighWatermark: hw}), h.saveHighWatermark())
}

func (h *randomHistory) truncate() error {
	lowest := h.HW()
	if h.rnd.IntN(4) == 0 { // after an unclean election
		lowest = h.LogStart()
	}
	o := h.nextBatchBoundary(h.randomOffset(lowest, h.LEO()))
	h.logf("truncate to %d", o)
	h.model.truncated = h.model.batches
	h.model.truncateTo(o)
	err := h.follower().locked(func() error { return h.Partition.truncate(o, false) })
	if err == nil {
		h.model.truncated, h.model.committed = nil, min(h.model.committed, o)
	}
	return err
}

// leadWithoutWriting leads for an epoch without writing anything.
func (h *randomHistory) leadWithoutWriting() error {
	epoch := h.nextEpoch(true)
	h.logf("lead in epoch %d", epoch)
	h.SetRole(ledBy(1, int32(epoch)), true)
	h.SetRole(ledBy(2, followedEpoch), true)
	return nil
}

func (h *randomHistory) retain() error {
	h.model.maxStart = max(h.model.maxStart, h.HW())
	err := h.retainBytes(h.rnd.Int64N(3) * 500)
	if h.logf("retention up to %d", h.Log().FirstSegmentBase()); err == nil {
		h.model.minStart = max(h.model.minStart, h.Log().FirstSegmentBase())
	}
	return err
}

// deleteRecords learns a log start from the leader, and acknowledges it with the next fetch.
func (h *randomHistory) deleteRecords() error {
	start := h.randomOffset(h.LogStart(), h.HW())
	h.logf("delete before %d", start)
	h.model.maxStart = max(h.model.maxStart, start)
	if err := h.follower().AppendFetched(h.LEO(), Fetched{LogStart: start}); err != nil {
		return err
	}
	// As a fetcher does, it reports its position both before and after the start is saved.
	for range 2 {
		pos, err := h.follower().FetchPosition()
		if err != nil {
			return err
		}
		h.model.minStart = max(h.model.minStart, pos.LogStart-h.ExpiredLocally(pos))
		if err := h.SaveStart(); err != nil {
			return err
		}
	}
	h.model.minStart = h.LogStart()
	return nil
}

func (h *randomHistory) checkpoint() error {
	h.logf("checkpoint")
	h.now += h.rnd.Int64N(2) * 60_000
	return h.dir.Checkpoint(h.now)
}

func (h *randomHistory) snapshot() error {
	h.logf("snapshot")
	err := h.LoadProducers()
	h.snapshotProducers(h.Log(), false)
	return err
}

func (h *randomHistory) flush() error {
	h.logf("flush")
	err := h.Log().Flush()
	if err == nil {
		h.model.flushed = max(h.model.flushed, h.Log().RecoveryPoint())
	}
	return err
}
