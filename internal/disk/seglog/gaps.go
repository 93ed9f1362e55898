package seglog

import (
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/format/logdir"
)

// SaveGaps records for the next startup which offsets the log has lost; see logdir.FileGaps.
func (l *Log) SaveGaps(gaps []logdir.Range) error {
	l.renameMu.RLock()
	defer l.renameMu.RUnlock()
	return l.wrapErr("record the missing offsets", sidefile.SaveGaps(l.dir.fs, l.Path(), gaps))
}

// copyGaps gives the target of a move what SaveGaps has recorded for its source.
func (m *Move) copyGaps() error {
	gaps, err := sidefile.LoadGaps(m.source.dir.fs, m.source.Path())
	if len(gaps) == 0 {
		return err
	}
	return targetError(m.target.SaveGaps(gaps))
}
