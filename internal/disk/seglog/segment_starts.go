package seglog

import (
	"errors"
	"io/fs"

	"github.com/kalda/kalda/internal/format/batch"
)

// SegmentStarts returns the first readable offset of each segment, up to the last one whose file was modified
// at the given time or before. A negative time selects all segments.
func (l *Log) SegmentStarts(modifiedByMs int64) ([]batch.Offset, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	segs := l.segments()
	for modifiedByMs >= 0 && len(segs) > 0 {
		last := segs[len(segs)-1]
		info, err := last.fs().Stat(last.filePath(suffixLog))
		if err == nil && info.ModTime().UnixMilli() <= modifiedByMs {
			break
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // It may be deleted by now, or not written yet.
			return nil, l.wrapErr("stat", err)
		}
		segs = segs[:len(segs)-1]
	}
	starts := make([]batch.Offset, len(segs))
	for i, s := range segs {
		starts[i] = max(s.base, l.StartOffset())
	}
	return starts, nil
}
