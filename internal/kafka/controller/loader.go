package controller

import (
	"log/slog"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/quorum"
)

// Publish hands a new image to the rest of the node. It is called on the quorum's goroutine, in order of
// offset, and before the replies that wait for that offset are sent. It must not block.
type Publish func(img *meta.Image, d *meta.Delta)

// Loader is the quorum.Machine of a node without the controller role: it builds images and publishes them.
type Loader struct {
	publisher publisher
	fault     func(error)
	log       *slog.Logger
	img       *meta.Image // Everything applied so far. It may be inside a metadata transaction.
}

// NewLoader returns a Loader. fault is called if a record cannot be applied, after which the node must stop.
func NewLoader(publish Publish, fault func(error), log *slog.Logger) *Loader {
	l := &Loader{fault: fault, log: log, img: meta.Empty()}
	l.publisher.init(publish, log)
	return l
}

// Image returns the newest published image, or an empty one before the first.
func (l *Loader) Image() *meta.Image { return l.publisher.img.Load() }

// Apply takes one committed batch.
func (l *Loader) Apply(b quorum.Batch) {
	img, d, err := l.img.Apply(b.Base, b.Epoch, b.AppendTime, b.Records)
	if err != nil {
		l.fault(err)
		return
	}
	img.Offset = b.Last
	l.setImage(img, d)
}

func (l *Loader) setImage(img *meta.Image, d *meta.Delta) {
	l.img = img
	l.publisher.maybePublish(img, d)
}

// CaughtUp implements quorum.Machine. It publishes the first image.
func (l *Loader) CaughtUp() { l.publisher.endReplay(l.img) }

// Restore implements quorum.Machine.
func (l *Loader) Restore(s *quorum.Snapshot) {
	img, d, err := l.Image().FromSnapshot(s.Offset-1, s.Epoch, s.Time, s.Records)
	if err != nil {
		l.fault(err)
		return
	}
	l.setImage(img, d)
}

// Lead resigns at once. It should never be called, because the node is not a voter.
func (l *Loader) Lead(w quorum.Writer) {
	l.log.Error("a node without the controller role leads the metadata quorum", "epoch", w.Epoch())
	w.Resign()
}

// Follow does nothing, because the quorum itself tracks the leader.
func (l *Loader) Follow(quorum.NodeID, int32) {}

// Tick has no periodic work.
func (l *Loader) Tick(time.Time, quorum.Writer) time.Time { return time.Time{} }

// Snapshot implements quorum.Machine, in the same way as Controller.Snapshot.
func (l *Loader) Snapshot() func(yield func(record []byte) bool) {
	if l.img.InTransaction() || l.img.CheckFeatures(0) != nil {
		return nil
	}
	return l.img.Snapshot()
}
