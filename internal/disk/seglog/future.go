package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// addUnopenedFuture registers a future log that an interrupted move left. name is the name of its folder. A
// partition can have only one future log in a directory, so if another folder was registered earlier, that
// folder is ignored with a warning.
func (d *Dir) addUnopenedFuture(tp ident.TopicPartition, name string) {
	if old, ok := d.unopenedFutures[tp]; ok {
		d.warnUnusedFuture(old)
	}
	d.unopenedFutures[tp] = name
}

// warnUnusedFuture warns about the folder of a future log that no move can continue. Such a folder exists
// only if folders were moved by hand. It may then hold records that the partition's log lacks, so it is not
// deleted.
func (d *Dir) warnUnusedFuture(name string) {
	d.warn("ignoring a -future folder, because this directory already has another folder for the partition; delete the ignored folder if it is not needed",
		"path", filepath.Join(d.path, name))
}

// UnopenedFutures returns the future logs that are on disk and not open, sorted by name.
func (d *Dir) UnopenedFutures() []ident.TopicPartition {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.SortedFunc(maps.Keys(d.unopenedFutures), ident.TopicPartition.Compare)
}

// RenameFutureToStray renames the folder of a future log that is not open to end in -stray, and returns its
// new path.
func (d *Dir) RenameFutureToStray(topic string, partition int32) (path string, err error) {
	tp := ident.TopicPartition{Topic: topic, Partition: partition}
	return d.renameFuture(tp, logdir.UniqueFolderName(topic, partition, logdir.SuffixDirStray))
}

// DeleteFuture deletes a future log that is not open, as DeleteUnopened does for other logs.
func (d *Dir) DeleteFuture(topic string, partition int32) error {
	path, err := d.renameFuture(ident.TopicPartition{Topic: topic, Partition: partition},
		logdir.UniqueFolderName(topic, partition, logdir.SuffixDirDelete))
	if err == nil {
		d.scheduleRemoval(path, 0)
	}
	return err
}

// FutureTopicID returns the topic id of a future log that is not open, or zero if it has none.
func (d *Dir) FutureTopicID(topic string, partition int32) ([16]byte, error) {
	d.mu.Lock()
	name, ok := d.unopenedFutures[ident.TopicPartition{Topic: topic, Partition: partition}]
	d.mu.Unlock()
	if !ok {
		return [16]byte{}, nil
	}
	return sidefile.ReadTopicID(d.fs, filepath.Join(d.path, name))
}

// PromoteFuture turns a future log that is not open into the partition's log. It is used when the log that
// the move was copying no longer exists. It may be repeated after an error.
func (d *Dir) PromoteFuture(topic string, partition int32) error {
	if d.Has(topic, partition) { // An earlier call has renamed the folder.
		return d.fs.SyncDir(d.path)
	}
	tp := ident.TopicPartition{Topic: topic, Partition: partition}
	path, err := d.renameFuture(tp, tp.String())
	if path != "" {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.unopened[tp] = true
	}
	return err
}

// renameFuture durably renames the folder of a future log that is not open, and returns its new path. It
// returns the path together with an error if only the sync failed.
func (d *Dir) renameFuture(tp ident.TopicPartition, name string) (path string, err error) {
	d.mu.Lock()
	old, ok := d.unopenedFutures[tp]
	d.mu.Unlock()
	if !ok {
		return "", fmt.Errorf("future log of %s in %s: %w", tp, d.path, fs.ErrNotExist)
	}
	path = filepath.Join(d.path, name)
	if err := d.fs.Rename(filepath.Join(d.path, old), path); err != nil {
		return "", err
	}
	d.checkpointMu.Lock()
	d.mu.Lock()
	delete(d.unopenedFutures, tp)
	if name != tp.String() { // A new log of the partition must not inherit the future log's entries.
		d.dropCheckpointEntries(tp)
	}
	d.mu.Unlock()
	d.checkpointMu.Unlock()
	return path, d.fs.SyncDir(d.path)
}

// openFuture opens the future log of an interrupted move, or starts a new one.
func (d *Dir) openFuture(s Spec) (*Log, error) {
	tp := ident.TopicPartition{Topic: s.Topic, Partition: s.Partition}
	l, err := d.open(s, true)
	if errors.Is(err, ErrTopicIDMismatch) { // The folder is of an older topic of that name.
		if err := d.DeleteFuture(s.Topic, s.Partition); err != nil {
			return nil, fmt.Errorf("remove an outdated future log of %s: %w", tp, err)
		}
		return d.open(s, true)
	}
	return l, err
}

// promoteFuture durably renames a future log's folder to the partition's name.
func (l *Log) promoteFuture() error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.prepareForChange(); err != nil {
		return err
	}
	if err := l.renameFolder(filepath.Join(l.dir.path, l.String())); err != nil {
		return err
	}
	l.isFuture.Store(false)
	return l.wrapErr("sync directory", l.dir.fs.SyncDir(l.dir.path))
}

// FutureNameFits reports whether the folder name of a future log can hold the topic's name without shortening
// it.
func FutureNameFits(topic string, partition int32) bool {
	tail := logdir.UniqueNameTail(partition, strings.Repeat("0", 32), logdir.SuffixDirFuture)
	return len(topic)+len(tail) <= logdir.MaxNameLength
}
