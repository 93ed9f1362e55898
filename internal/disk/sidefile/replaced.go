package sidefile

import (
	"path/filepath"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// UnusedReplacedPath returns the path for a replaced folder in a log directory. If another folder has that
// name, it names a higher End, which only delays the folder's deletion.
func UnusedReplacedPath(fsys vfs.FS, dir string, tp ident.TopicPartition, f logdir.ReplacedFolder) string {
	for ; ; f.End++ {
		path := filepath.Join(dir, f.Name(tp))
		if _, err := fsys.Stat(path); err != nil {
			return path
		}
	}
}
