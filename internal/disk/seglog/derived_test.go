package seglog

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

func TestLoadingDiscardsWhatTheBatchesContradict(t *testing.T) {
	t.Parallel()
	spec := Spec{Topic: "t", ID: testID, Config: testConfig(), Producers: func(batch.Offset) []byte { return nil }}
	for _, kind := range []byte{0, 1} { // an abort marker, then a commit marker
		m := vfs.NewMem()
		l, err := openDir(t, m).Open(spec)
		noErrors(t, err)
		marker, err := batch.Build(nil,
			batch.Meta{BaseOffset: 2, LeaderEpoch: 3, ProducerID: 7, Transactional: true, Control: true},
			[]batch.Record{{Key: []byte{0, 0, 0, kind}}})
		noErrors(t, err, l.Append(1, oneBatch(t, 0, 2, 1, 1)), l.Append(1, marker), l.Flush(),
			l.AppendAborted(AbortedTxn{ProducerID: 7, Last: 2}), l.WriteProducerSnapshot(3, batch.AppendProducers(nil, nil)),
			l.dir.Close(1), vfs.WriteFile(m, l.filePath(logdir.FileEpochs), logdir.EncodeEpochs([]EpochEntry{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 1}})))

		l, err = openDir(t, m).Open(spec)
		noErrors(t, err)
		if got, err := l.Epochs(); !slices.Equal(got, []EpochEntry{{Epoch: 1, Start: 0}, {Epoch: 3, Start: 2}}) {
			t.Errorf("Epochs() = %v, %v; want epoch 1 from offset 0, and epoch 3 from offset 2", got, err)
		}
		aborted, err := l.Aborted(0, 3)
		if isAbort := kind == 0; err != nil || (len(aborted) == 1) != isAbort || l.HasProducerSnapshot(3) != isAbort {
			t.Errorf("marker of type %d: aborted %v, snapshot kept: %v, %v; want an abort and the snapshot only for type 0",
				kind, aborted, l.HasProducerSnapshot(3), err)
		}
	}
}

func TestCheckpointsAreCorrectedBeforeTheLogGrowsAgain(t *testing.T) {
	t.Parallel()
	m := vfs.NewMem()
	d := openDir(t, m)
	l := openLog(t, d)
	appendBatches(t, l, 3)
	saved := []logdir.PartitionOffset{{TopicPartition: l.topicPartition(), Offset: 9}}
	noErrors(t, l.Append(1, oneBatch(t, 9, 1, 1, 5)), l.SetStart(2), l.SaveStart(), d.Checkpoint(1),
		d.SaveHighWatermarks(func([]logdir.PartitionOffset) []logdir.PartitionOffset { return saved }),
		l.TruncateTo(6), l.Append(1, oneBatch(t, 6, 4, 1, 1)))
	m = m.AfterPowerLoss(0)
	d = openDir(t, m)
	marks, err := d.LoadHighWatermarks()
	epochs, _ := vfs.ReadFile(m, l.filePath(logdir.FileEpochs))
	if tp := l.topicPartition(); marks[tp] != 6 || d.recoveryPoints.entries[tp] != 6 || d.startOffsets.entries[tp] != 2 || string(epochs) != "0\n1\n0 2\n" {
		t.Errorf("high watermarks %v, recovery points %v, starts %v, epochs %q, %v; want 6, 6, 2, and epoch 0 from offset 2",
			marks, d.recoveryPoints, d.startOffsets, epochs, err)
	}
}
