package logdir

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// Survey is a read-only summary of a log directory that is cheap enough to take before every startup. It
// reads the listings of the folders, the checkpoints and the last few batch headers of each segment.
type Survey struct {
	Path        string
	Clean       bool  // The last shutdown was clean.
	BrokerEpoch int64 // the broker epoch of that shutdown, or -1 if it is unknown
	SameBoot    bool  // The machine has not restarted since the last run, so unsynced writes survived.
	Copied      bool  // The directory was copied file by file since the last run.

	// The checkpoints. A map is nil if its file is absent or unreadable.
	RecoveryPoints, StartOffsets, CleanedOffsets map[ident.TopicPartition]batch.Offset

	Folders     []*Folder // the partition folders, in any state
	MetadataLog *Folder   // nil if there is none
}

// PathOf returns the path of a file or folder in the directory.
func (s *Survey) PathOf(name string) string { return filepath.Join(s.Path, name) }

// Clone returns a copy whose partition folders, recovery points and start offsets can be corrected.
func (s *Survey) Clone() *Survey {
	c := *s
	c.RecoveryPoints, c.StartOffsets, c.Folders = maps.Clone(s.RecoveryPoints), maps.Clone(s.StartOffsets), nil
	for _, f := range s.Folders {
		c.Folders = append(c.Folders, new(*f))
	}
	return &c
}

// FolderState is what a partition folder's name says about it.
type FolderState int8

// The states of a folder.
const (
	FolderLive    FolderState = iota // a partition's current log
	FolderFuture                     // the copy that an unfinished move was building
	FolderStray                      // a folder renamed to -stray: kept, but not served
	FolderDeleted                    // waiting to be removed
)

// Folder is what a Survey found in a partition's folder.
type Folder struct {
	ident.TopicPartition
	Path       string
	State      FolderState
	IsLink     bool     // The folder is a symbolic link.
	BrokenLink string   // the path of the folder or of a segment in it, if that is a dangling link
	TopicID    [16]byte // zero if partition.metadata is absent or unreadable
	TopicIDErr error    // why partition.metadata is unreadable
	Err        error    // why the folder could not be read completely

	Segments           []SegmentExtent // sorted by base offset; without the Unused ones
	Unused             []SegmentExtent // the segments that are no part of the log; see Exclude
	OrphanIndexes      []batch.Offset  // the base offsets of segments that have a time index but no log file
	Gaps               []Range         // the content of FileGaps
	HasExpiredSegments bool            // A segment before the first one is renamed for deletion.
	LastSnapshotOffset batch.Offset    // the offset of the newest producer snapshot
	EndPastDamage      batch.Offset    // where a damaged last segment ends; 0 if that is unknown
	FirstEpochStart    batch.Offset    // the first leader epoch's start, or the first segment's base
	LastEpoch          batch.Epoch     // the leader epoch in the header of the last batch; 0 without one
	SwapInterrupted    bool            // A compaction was interrupted, so segments may be absent or overlap.
	ResetInterrupted   bool            // The removal of all segments was interrupted.
	HasSwitchMarker    bool            // The folder has FileSwitchMarker, so it may be a stale copy.
	ShowsCompaction    bool            // Batches next to a gap show that the log was compacted at some time.
	HasDamagedFiles    bool            // The folder holds .damaged files.
}

// SegmentExtent is the range of offsets in a segment file.
type SegmentExtent struct {
	Base, End  batch.Offset // End is the offset after the last valid batch.
	IndexedEnd batch.Offset // the end according to the time index; set only if a gap follows
	Size       int64
	Torn       bool // The file ends inside a batch.
	Damaged    bool // The file holds invalid bytes, so End is unreliable.
	Misplaced  bool // The file is intact, but its offsets overlap a neighbour or contradict its name.
	// LastGap is the number of offsets that are skipped right before the last batch.
	LastGap batch.Offset
}

// SegmentPath returns the path of the segment that starts at base.
func (f *Folder) SegmentPath(base batch.Offset) string {
	return filepath.Join(f.Path, SegmentName(base)+SuffixLog)
}

// End returns the offset after the last valid batch.
func (f *Folder) End() batch.Offset {
	if len(f.Segments) == 0 {
		return 0
	}
	return f.Segments[len(f.Segments)-1].End
}

// HasData reports whether any segment is not empty.
func (f *Folder) HasData() bool {
	return slices.ContainsFunc(f.Segments, func(s SegmentExtent) bool { return s.Size > 0 })
}

// IsNamedAfter reports whether the folder is named after tp, even if the topic's name was shortened to make
// room for a suffix such as -stray.
func (f *Folder) IsNamedAfter(tp ident.TopicPartition) bool {
	shortened := f.State != FolderLive && len(filepath.Base(f.Path)) == MaxNameLength
	return f.Partition == tp.Partition &&
		(f.Topic == tp.Topic || shortened && strings.HasPrefix(tp.Topic, f.Topic))
}

// Exclude moves Segments[from:to] to Unused. The survey itself excludes the segments that an earlier one
// covers. A copy of a folder has those if compaction merged them, or a truncation removed them, meanwhile.
func (f *Folder) Exclude(from, to int) {
	f.Unused = slices.Concat(f.Unused, f.Segments[from:to]) // Clone shares both slices.
	f.Segments = slices.Concat(f.Segments[:from], f.Segments[to:])
}
