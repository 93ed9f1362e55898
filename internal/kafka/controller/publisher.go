package controller

import (
	"log/slog"
	"sync/atomic"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs"
)

// visible is the newest image that a node acts on. While the log is replayed at a start there is none: a
// topic that was deleted and made again would get its first id back for a moment, and the records that lie in
// its directory under the second one would be taken for somebody else's.
type visible struct {
	publish Publish
	log     *slog.Logger // may be nil
	current bool         // what comes from now on isn't history
	img     atomic.Pointer[meta.Image]

	uncleanElections obs.Counter // counted with the log's warnings, so never from history
}

func (v *visible) init(publish Publish, log *slog.Logger) {
	v.publish, v.log = publish, log
	v.img.Store(meta.Empty())
}

// show publishes img, which d leads to, unless it is history or inside a metadata transaction.
func (v *visible) show(img *meta.Image, d *meta.Delta) {
	if !v.current || img.InTransaction() {
		return
	}
	if v.img.Load().Offset < 0 {
		d = img.Whole() // nobody saw the one that d begins with
	} else if v.log != nil {
		v.uncleanElections.Add(logChanges(v.log, v.img.Load(), img, d))
	}
	v.publish(img, d)
	v.img.Store(img)
}

func (v *visible) caughtUp(img *meta.Image) {
	v.current = true
	if img.Offset >= 0 {
		v.show(img, nil)
	}
}
