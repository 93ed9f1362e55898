package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// ErrCaseCollision means that a log cannot be created, because the file system would treat the name of its
// folder as equal to that of another log's folder. The default file systems of macOS and Windows ignore case;
// topic names do not.
var ErrCaseCollision = errors.New("this file system ignores the case of names")

// detectIgnoredCase sets ignoresCase if the lock file is also found under its upper-case name. The caller
// must have created the lock file.
func (d *Dir) detectIgnoredCase() error {
	absent, err := isMissing(d.fs, filepath.Join(d.path, strings.ToUpper(logdir.FileLock)))
	d.ignoresCase = !absent
	return err
}

// IgnoresCase reports whether names that differ only in case lead to the same file in this directory.
func (d *Dir) IgnoresCase() bool { return d.ignoresCase }

// checkCaseCollision refuses a new log whose folder name differs from another log's only in case, if the file
// system ignores case. It searches the Dir's maps of logs and not the disk, because an open log has no folder
// before its first append. The caller holds mu.
func (d *Dir) checkCaseCollision(tp ident.TopicPartition) error {
	if !d.ignoresCase {
		return nil
	}
	other := cmp.Or(caseVariant(d.logs, tp), caseVariant(d.unopened, tp), caseVariant(d.unopenedFutures, tp))
	if strings.EqualFold(tp.String(), logdir.MetadataLogName) {
		other = logdir.MetadataLogName
	}
	if other == "" {
		return nil
	}
	return fmt.Errorf("%s would share the folder %s: %w; delete the topic %s, or reassign it to another broker",
		tp, filepath.Join(d.path, other), ErrCaseCollision, tp.Topic)
}

// caseVariant returns the name of a log that differs from tp only in case, or "".
func caseVariant[V any](logs map[ident.TopicPartition]V, tp ident.TopicPartition) string {
	for other := range logs {
		if other.Partition == tp.Partition && other != tp && strings.EqualFold(other.Topic, tp.Topic) {
			return other.String()
		}
	}
	return ""
}
