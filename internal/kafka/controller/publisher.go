package controller

import (
	"log/slog"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs"
)

// publisher publishes the images that a node acts on. It publishes none while the log is replayed at startup.
// Otherwise a topic that was deleted and created again would briefly have its first id, and the data that its
// folder holds under the second id would be mistaken for that of another topic.
type publisher struct {
	publish  Publish
	log      *slog.Logger // It may be nil.
	replayed bool         // The replay at startup has ended.
	img      atomic.Pointer[meta.Image]

	uncleanElections obs.Counter // Elections are counted as they are logged, so not during the replay.
}

func (p *publisher) init(publish Publish, log *slog.Logger) {
	p.publish, p.log = publish, log
	p.img.Store(meta.Empty())
}

// maybePublish publishes img with its delta d, unless the replay has not ended or img is inside a metadata
// transaction.
func (p *publisher) maybePublish(img *meta.Image, d *meta.Delta) {
	if !p.replayed || img.InTransaction() {
		return
	}
	if p.img.Load().Offset < 0 {
		d = img.DeltaFromEmpty() // No earlier image was published, so everything is new.
	} else if p.log != nil {
		p.uncleanElections.Add(logChanges(p.log, p.img.Load(), img, d))
	}
	p.publish(img, d)
	p.img.Store(img)
}

func (p *publisher) endReplay(img *meta.Image) {
	p.replayed = true
	if img.Offset >= 0 {
		p.maybePublish(img, nil)
	}
}
