package quorum

import (
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
)

// engineWriter is an Engine in its role as the machine's Writer.
type engineWriter Engine

func (w *engineWriter) Now() time.Time { return w.now }

func (w *engineWriter) Epoch() int32 { return int32(w.core.State().Epoch) }

// Leading is true only once everything before this epoch is applied. Until then, the machine would base its
// records on outdated state.
func (w *engineWriter) Leading() bool {
	s := w.core.State()
	return s.Role == kraft.Leader && w.reported.leading && w.reported.epoch == s.Epoch
}

func (w *engineWriter) Append(records [][]byte) (int64, error) {
	if !w.Leading() {
		return -1, ErrNotLeader
	}
	size := 0
	for _, r := range records {
		size += len(r) + 16
	}
	if size > maxBatchBytes {
		return -1, ErrTooLarge
	}
	last, ok := w.core.Append(w.now, records)
	if !ok {
		return -1, ErrNotLeader
	}
	return int64(last), nil
}

func (w *engineWriter) EndOffset() int64 { return int64(w.core.State().Log.End) }

func (w *engineWriter) HighWatermark() int64 { return int64(w.core.State().HighWatermark) }

func (w *engineWriter) Resign() {
	w.core.Step(w.now, kraft.Resign{Epoch: w.core.State().Epoch})
}

func (w *engineWriter) Voters() (ids []NodeID) {
	for _, v := range w.core.Voters() {
		ids = append(ids, NodeID(v.ID))
	}
	return ids
}

func (w *engineWriter) KRaftVersion() int16 { return w.core.State().Version }

func (w *engineWriter) UpgradeKRaftVersion(validateOnly bool) error {
	return w.core.UpgradeVersion(w.now, validateOnly)
}
