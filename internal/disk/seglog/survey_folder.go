package seglog

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// Folder is what a Survey found in a partition's folder.
type Folder struct {
	TopicPartition
	Path       string
	State      FolderState
	Link       bool     // the folder is a symbolic link
	BrokenLink string   // the folder or a segment in it, if that is a link to nowhere
	TopicID    [16]byte // zero if partition.metadata is absent or unreadable
	TopicIDErr error    // why it is unreadable
	Err        error    // why the folder could not be read to the end

	Segments      []SegmentExtent // in order
	OrphanIndexes []batch.Offset  // bases of segments of which only an index is left
	SnapshotEnd   batch.Offset    // offset of the newest producer snapshot
	EndPastDamage batch.Offset    // where a damaged last segment ends; 0 if the damage includes its end
	EpochStart    batch.Offset    // where the leader epochs say that the log starts, at most its first base
	LastEpoch     batch.Epoch     // the leader epoch in the header of the last batch; 0 without one
	Swapping      bool            // a compaction was interrupted, so segments may be absent or overlap
	Resetting     bool            // the removal of all segments was interrupted
	Switching     bool            // a move may have continued the log in another folder
	Sparse        bool            // batches next to a gap show that the log was compacted at some time
	WasCut        bool            // it holds files that recovery or CutOff set aside
}

// SegmentExtent is the range of offsets in a segment file.
type SegmentExtent struct {
	Base, End  batch.Offset // End follows the last whole batch
	IndexedEnd batch.Offset // how far the time index says that it reached; read only before a gap
	Size       int64
	Torn       bool // it ends inside a batch
	Damaged    bool // it holds something else than batches, so End says nothing
	Misplaced  bool // it is intact, but its offsets overlap a neighbour or contradict its name
	// LastGap is the number of offsets that are skipped right before the last batch.
	LastGap batch.Offset
}

// SegmentPath returns the path of the segment that starts at base.
func (f *Folder) SegmentPath(base batch.Offset) string {
	return filepath.Join(f.Path, segmentName(base)+suffixLog)
}

// End returns the offset after the last whole batch.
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

// Names reports whether the folder is named after tp, allowing for a topic name shortened to fit a suffix.
func (f *Folder) Names(tp TopicPartition) bool {
	shortened := f.State != FolderLive && len(filepath.Base(f.Path)) == maxDirName
	return f.Partition == tp.Partition &&
		(f.Topic == tp.Topic || shortened && strings.HasPrefix(tp.Topic, f.Topic))
}

// SetAside renames a folder that nobody has opened to a stray.
func (f *Folder) SetAside(fsys vfs.FS) error {
	dir := filepath.Dir(f.Path)
	if err := fsys.Rename(f.Path, filepath.Join(dir, asideName(f.Topic, f.Partition,
		suffixDirStray))); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// SurveyFolder surveys a log's folder whatever its name is.
func SurveyFolder(fsys vfs.FS, path string) *Folder {
	f := &Folder{Path: path, State: FolderLive}
	f.read(fsys)
	return f
}

// SaveTopicID writes the folder's partition.metadata durably.
func (f *Folder) SaveTopicID(fsys vfs.FS, id [16]byte) error {
	return vfs.WriteFile(fsys, filepath.Join(f.Path, filePartition), encodePartition(id))
}

func (f *Folder) read(fsys vfs.FS) {
	if f.BrokenLink != "" {
		return
	}
	if f.TopicID, f.Err = readTopicID(fsys, f.Path); errors.Is(f.Err, ErrCorrupt) {
		f.TopicIDErr, f.Err = f.Err, nil
	}
	if f.Err != nil || f.State != FolderLive {
		return
	}
	if f.Err = f.list(fsys); f.BrokenLink != "" {
		return
	}
	for i := 0; i < len(f.Segments) && f.Err == nil; i++ {
		f.Err = f.measure(fsys, i)
	}
	if len(f.Segments) > 0 && f.Segments[0].Base > 0 {
		f.EpochStart = f.Segments[0].Base
		b, _ := vfs.ReadFile(fsys, filepath.Join(f.Path, fileEpochs)) // an unreadable file proves nothing
		if epochs, _ := decodeEpochs(b); len(epochs) > 0 {
			f.EpochStart = min(f.EpochStart, epochs[0].Start)
		}
	}
}

func (f *Folder) list(fsys vfs.FS) error {
	entries, err := fsys.ReadDir(f.Path)
	lastLog := NoOffset // in the listing a segment's file comes before its time index
	for _, e := range entries {
		base, suffix, ok := parseSegmentName(e.Name())
		switch {
		case e.Name() == fileSwitching:
			f.Switching = true
		case e.Name() == fileResetting:
			f.Resetting = true
		case !ok || e.IsDir():
		case suffix == suffixLog && vfs.IsBrokenLink(e):
			f.BrokenLink = f.SegmentPath(base)
		case suffix == suffixLog:
			f.Segments, lastLog = append(f.Segments, SegmentExtent{Base: base, End: base}), base
		case strings.HasPrefix(suffix, suffixLog+suffixDamaged):
			f.WasCut, lastLog = true, base
		case strings.HasSuffix(suffix, suffixSwap):
			f.Swapping = true
		case suffix == suffixLog+suffixDeleted:
			lastLog = base
		case suffix == suffixSnapshot:
			f.SnapshotEnd = base
		case suffix == suffixTime && base != lastLog:
			if info, err := e.Info(); err == nil && info.Size() > 0 {
				f.OrphanIndexes = append(f.OrphanIndexes, base)
			}
		}
	}
	return err
}

// measure finds the end of segment i from the headers after its last index entry. If those do not lead
// plainly to the end of the file, it verifies the batches to tell damage from a file that was cut short.
func (f *Folder) measure(fsys vfs.FS, i int) error {
	s := &f.Segments[i]
	next, sealed := batch.Offset(math.MaxInt64), i+1 < len(f.Segments)
	if sealed {
		next = f.Segments[i+1].Base
	}
	info, err := fsys.Stat(f.SegmentPath(s.Base))
	if err != nil {
		return err
	}
	if s.Size = info.Size(); s.Size > 0 {
		if err := f.readTail(fsys, s, next); err != nil {
			return err
		}
	}
	if sealed && s.End < next {
		e, ok, err := f.lastIndexEntry(fsys, s.Base, &index{suffix: suffixTime, width: timeWidth})
		if end := s.Base + batch.Offset(e.val) + 1; ok && end <= next {
			s.IndexedEnd = end
		}
		if err != nil || f.Sparse {
			return err
		}
		return errors.Join(f.findSparse(fsys, s.Base), f.findSparse(fsys, next))
	}
	return nil
}

func (f *Folder) readTail(fsys vfs.FS, s *SegmentExtent, next batch.Offset) error {
	file, err := fsys.OpenFile(f.SegmentPath(s.Base), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	from, err := f.lastIndexedPosition(fsys, file, s)
	if err != nil {
		return err
	}
	plain, jumped, end := true, false, NoOffset
	follow := func(h *header) bool {
		if h.base < end {
			return false
		}
		if s.LastGap = 0; h.magic == 2 && (end >= 0 || h.pos == 0) {
			s.LastGap = h.base - max(end, s.Base)
		}
		plain, jumped, end = plain && !h.odd, end >= 0 && h.magic == 2 && h.base > end, h.last+1
		f.LastEpoch = h.epoch
		return true
	}
	pos, err := walk(file, from, s.Size, follow)
	if err == nil && (pos < s.Size || !plain || end <= s.Base || end > next) {
		end = NoOffset
		pos, err = walkBatches(file, from, s.Size, func(h *header, b []byte) bool {
			return batch.VerifyEntry(b) == nil && follow(h)
		})
	}
	s.End = max(end, s.Base)
	switch {
	case err != nil:
	case pos < s.Size:
		s.Torn, err = isCutShort(file, pos, s.Size)
		if s.Damaged = !s.Torn; s.Damaged && err == nil && next == math.MaxInt64 {
			f.EndPastDamage, err = endPastDamage(file, pos, s)
		}
	case end <= s.Base || end > next: // a jump in the last batch alone is a flipped base offset
		s.Damaged, s.Misplaced = jumped, !jumped
	}
	return err
}

// endPastDamage returns the offset after the last intact batch that follows the damage at pos. It returns 0
// if the segment ends in damage, which may hold any number of offsets.
func endPastDamage(file vfs.File, pos int64, s *SegmentExtent) (batch.Offset, error) {
	for end, ordered := s.End, false; ; {
		at, err := nextWhole(file, pos+1, s.Size)
		if at < 0 || err != nil {
			return 0, err
		}
		pos, err = walkBatches(file, at, s.Size, func(h *header, b []byte) bool {
			intact := batch.VerifyEntry(b) == nil
			if intact { // The checksum does not cover the base offset.
				end, ordered = h.last+1, h.base >= end
			}
			return intact
		})
		if err != nil {
			return 0, err
		}
		if torn, err := isCutShort(file, pos, s.Size); torn && ordered || err != nil {
			return end, err
		}
	}
}

// lastIndexedPosition returns the position of the last batch in the offset index, or 0.
func (f *Folder) lastIndexedPosition(fsys vfs.FS, file vfs.File, s *SegmentExtent) (int64, error) {
	if s.Size <= 2*vfs.Block {
		return 0, nil
	}
	e, ok, err := f.lastIndexEntry(fsys, s.Base, &index{suffix: suffixIndex, width: offsetWidth})
	if !ok || err != nil {
		return 0, err
	}
	h, ok, err := headerAt(file, e.val, s.Size)
	if !ok || h.base < s.Base || h.last > s.Base+batch.Offset(e.key) {
		return 0, err
	}
	return e.val, nil
}

func (f *Folder) lastIndexEntry(fsys vfs.FS, base batch.Offset, x *index) (e entry, ok bool, err error) {
	file, err := fsys.OpenFile(filepath.Join(f.Path, segmentName(base)+x.suffix), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return e, false, nil
	} else if err != nil {
		return e, false, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return e, false, err
	}
	n, err := x.written(file, int(info.Size())/x.width)
	if err != nil || n == 0 {
		return e, false, err
	}
	b := make([]byte, x.width)
	err = readFull(file, b, int64(n-1)*int64(x.width))
	return x.decode(b), err == nil, err
}

// sparseSample is how many bytes of a segment are searched for signs of compaction.
const sparseSample = 1 << 20

func (f *Folder) findSparse(fsys vfs.FS, base batch.Offset) error {
	file, err := fsys.OpenFile(f.SegmentPath(base), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	end := base
	_, err = walk(file, 0, math.MaxInt32, func(h *header) bool {
		f.Sparse, end = f.Sparse || h.odd || h.base > end, h.last+1
		return !f.Sparse && h.pos < sparseSample
	})
	return err
}

// isCutShort reports whether the bytes from pos on are the beginning of one batch and nothing else.
func isCutShort(file vfs.File, pos, size int64) (bool, error) {
	if at, err := nextWhole(file, pos, size); at >= 0 || err != nil {
		return false, err
	}
	if size-pos < batch.HeaderSize {
		return true, nil
	}
	h, ok, err := headerAt(file, pos, math.MaxInt64)
	if !ok || err != nil || pos+h.size <= size {
		return false, err
	}
	offsets, err := lastWhole(&handle{File: file}, pos, size) // only its length may be damaged
	return offsets == 0, err
}
