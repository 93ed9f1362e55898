package survey

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/disk/journal"
	"github.com/kalda/kalda/internal/disk/segscan"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/logindex"
)

// DamageKind classifies the damage that Inspect finds.
type DamageKind int8

// The kinds of damage.
const (
	// DamageTail is an invalid end of a log, after the recovery point. The next startup truncates it.
	DamageTail DamageKind = iota
	// DamageSynced is damage before the recovery point, in records that were durable.
	DamageSynced
	// DamageUnsynced is damage after the recovery point that is followed by intact batches or by later segments.
	DamageUnsynced
	// DamageCheckpoint is a corrupt offset checkpoint or leader epoch file. The next startup treats such a
	// checkpoint as empty, and rebuilds such an epoch file from the batches.
	DamageCheckpoint
	// DamageTopicID is an unreadable partition.metadata, so the log cannot be matched to its topic.
	DamageTopicID
	// DamageIndex is an index whose size is not a multiple of its entry size. Indexes can be rebuilt.
	DamageIndex
	// DamageSnapshot is a damaged snapshot of the metadata log.
	DamageSnapshot
)

// Damage describes one damaged file.
type Damage struct {
	Kind     DamageKind
	File     string
	Position int64 // the position where the damage begins
	Bytes    int64 // the number of bytes from that position to the end of the file
	Err      error
}

// Inspection is what Inspect found in a log directory.
type Inspection struct {
	CleanShutdown bool // The last shutdown was clean.
	HasJournal    bool // A startup would first replay the journal. Inspect does not replay it.
	Logs          int
	Segments      int
	Bytes         int64     // the total size of the segments
	NewestModTime time.Time // when NewestFile was modified
	NewestFile    string    // the file that changed last
	Unserved      []string  // the paths of stray folders, future logs and .damaged files
	Damage        []Damage
}

// InspectOptions select what Inspect checks.
type InspectOptions struct {
	Deep        bool // Verify every batch, and not only those after the recovery point.
	NodeRunning bool // A node is running, so active segments and index sizes are not checked.
}

// Inspect surveys a log directory, and verifies its side files and the batches that the next startup would.
// It skips the files that a running node removes meanwhile.
func Inspect(fsys vfs.FS, path string, o InspectOptions) (*Inspection, error) {
	s, err := Dir(fsys, path)
	if err != nil {
		return nil, err
	}
	in := &inspector{fs: fsys, opts: o, CleanShutdown: s.Clean}
	err = in.inspectFiles(path)
	for _, f := range append(s.Folders, s.MetadataLog) {
		switch {
		case f == nil, f.State == logdir.FolderDeleted:
		case f.State == logdir.FolderLive:
			in.Logs++
			err = cmp.Or(err, in.inspectFiles(f.Path), in.inspectSegments(f, s.RecoveryPoints[f.TopicPartition]))
		default:
			in.Unserved = append(in.Unserved, f.Path)
		}
	}
	return &in.Inspection, err
}

type inspector struct {
	Inspection
	fs   vfs.FS
	opts InspectOptions
}

// inspectFiles checks the files of a directory or a folder, apart from the segments.
func (in *inspector) inspectFiles(dir string) error {
	entries, err := in.fs.ReadDir(dir)
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || e.IsDir() {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if info.ModTime().After(in.NewestModTime) {
			in.NewestModTime, in.NewestFile = info.ModTime(), path
		}
		in.HasJournal = in.HasJournal || journal.IsFileName(e.Name())
		if _, suffix, _ := logdir.ParseSegmentName(e.Name()); strings.Contains(suffix, logdir.SuffixDamaged) {
			in.Unserved = append(in.Unserved, path)
		}
		if kind, err := in.checkFile(path, info.Size()); ignoreMissing(err) != nil {
			in.Damage = append(in.Damage, Damage{Kind: kind, File: path, Err: err})
		}
	}
	return ignoreMissing(err)
}

// checkFile returns what is wrong with a side file. It ignores all other files.
func (in *inspector) checkFile(path string, size int64) (DamageKind, error) {
	switch filepath.Base(path) {
	case logdir.FileRecoveryPoints, logdir.FileStartOffsets, logdir.FileHighWatermarks:
		_, err := sidefile.LoadOffsets(in.fs, path)
		return DamageCheckpoint, err
	case logdir.FileEpochs:
		_, err := loadEpochs(in.fs, filepath.Dir(path))
		return DamageCheckpoint, err
	case logdir.FilePartitionMetadata:
		_, err := sidefile.ReadTopicID(in.fs, filepath.Dir(path))
		return DamageTopicID, err
	}
	suffix := filepath.Ext(path)
	if suffix == ".checkpoint" && filepath.Base(path) != "bootstrap.checkpoint" {
		damage, err := in.verify(path, 0, segscan.NoLimit, 0)
		return DamageSnapshot, cmp.Or(err, damage.Err)
	}
	if width := indexEntrySizes[suffix]; width > 0 && size%width != 0 && !in.opts.NodeRunning {
		return DamageIndex, fmt.Errorf("the index has %d bytes, which is not a multiple of %d", size, width)
	}
	return 0, nil
}

var indexEntrySizes = map[string]int64{
	logdir.SuffixIndex: logindex.OffsetEntrySize, logdir.SuffixTimeIndex: logindex.TimeEntrySize,
}

// inspectSegments verifies the segments from the one that holds the recovery point on, or all if the
// inspection is deep.
func (in *inspector) inspectSegments(f *logdir.Folder, recoveryPoint batch.Offset) error {
	for i, s := range f.Segments {
		in.Segments++
		in.Bytes += s.Size
		next := segscan.NoLimit
		if i+1 < len(f.Segments) {
			next = f.Segments[i+1].Base
		}
		if in.opts.NodeRunning && next == segscan.NoLimit || !in.opts.Deep && next <= recoveryPoint {
			continue
		}
		damage, err := in.verify(f.SegmentPath(s.Base), s.Base, next, recoveryPoint)
		if err != nil {
			return err
		}
		if damage.Err != nil {
			in.Damage = append(in.Damage, damage)
		}
	}
	return nil
}

// verify returns the first damage in a file with the offsets from base to next-1, or the zero Damage.
func (in *inspector) verify(path string, base, next, recoveryPoint batch.Offset) (Damage, error) {
	file, size, err := openWithSize(in.fs, path)
	if err != nil {
		return Damage{}, ignoreMissing(err)
	}
	defer file.Close()
	scan := segscan.New(segscan.Range{File: file, Size: size, End: base, Limit: next, Compacted: true})
	defer scan.Close()
	for !in.opts.Deep && scan.End < recoveryPoint && scan.Next() {
	}
	scan.Check = segscan.Checksums
	if err := scanToStop(scan); err != nil || scan.Stop == segscan.NoDamage {
		return Damage{}, err
	}
	damage := Damage{Kind: DamageTail, File: path, Position: scan.Pos, Bytes: size - scan.Pos, Err: scan.Err()}
	if len(bytes.Trim(scan.HeaderBytes(), "\x00")) == 0 {
		damage.Err = errors.New("zeros in place of a batch (preallocated space, or data that a power loss kept from reaching the disk)")
	}
	intactAt, err := segscan.FindIntact(file, scan.Pos+1, size)
	switch {
	case scan.End < recoveryPoint:
		damage.Kind = DamageSynced
	case intactAt >= 0 || next != segscan.NoLimit:
		damage.Kind = DamageUnsynced
	}
	return damage, err
}
