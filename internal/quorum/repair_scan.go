package quorum

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

const segmentSuffix = ".log"

// offsetFile is a file that is named after an offset, such as a segment.
type offsetFile struct {
	path   string
	offset kraft.Offset
	size   int64
}

// listOffsetFiles returns the files in dir whose names are an offset and the suffix, in ascending order.
func listOffsetFiles(fsys vfs.FS, dir, suffix string) (files []offsetFile, err error) {
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		digits, found := strings.CutSuffix(e.Name(), suffix)
		offset, err := strconv.ParseUint(digits, 10, 63)
		if !found || err != nil {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		files = append(files, offsetFile{filepath.Join(dir, e.Name()), kraft.Offset(offset), info.Size()})
	}
	return files, err
}

// logPlace is a position in one of a list of segments.
type logPlace struct {
	segment  int
	position int64
}

func (p logPlace) before(other logPlace) bool {
	return p.segment < other.segment || p.segment == other.segment && p.position < other.position
}

// visitIntactBatches calls fn with every batch that passes its checksum. After damage it tries each byte,
// because a length field may be wrong. The batch is valid during the call.
func visitIntactBatches(fsys vfs.FS, segments []offsetFile, fn func(logPlace, batch.View) error) error {
	for i, s := range segments {
		err := visitSegment(fsys, s, func(position int64, v batch.View) error {
			return fn(logPlace{i, position}, v)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func visitSegment(fsys vfs.FS, s offsetFile, fn func(position int64, v batch.View) error) error {
	f, err := fsys.OpenFile(s.path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, s.size), int(min(s.size, 2*maxBatchBytes)))
	for position := int64(0); position+batch.HeaderSize <= s.size; {
		v, err := peekIntactBatch(in, s.size-position)
		if v != nil {
			err = fn(position, v)
		}
		if err != nil {
			return err
		}
		skipped, _ := in.Discard(max(len(v), 1)) // These bytes are in the buffer.
		position += int64(skipped)
	}
	return nil
}

// peekIntactBatch returns nil if no intact batch begins at the reader's position.
func peekIntactBatch(in *bufio.Reader, remaining int64) (v batch.View, err error) {
	if v, err = in.Peek(batch.HeaderSize); err != nil {
		return nil, err
	}
	size := v.Size()
	fits := size >= batch.HeaderSize && size <= in.Size() && int64(size) <= remaining
	if !fits || v.Magic() != 2 || v.Count() != v.LastOffsetDelta()+1 {
		return nil, nil
	}
	if v, err = in.Peek(size); err != nil || v.CRC() != v.ComputeCRC() {
		return nil, err
	}
	return v, nil
}

// logMark is the end of a batch, in the files and in the log.
type logMark struct {
	place logPlace
	kraft.EpochEnd
}

// logScan finds the unbroken run of batches that continues a snapshot, and what lies beyond it. No checksum
// covers a batch's offset and epoch, so those count only as far as the neighbouring batches agree.
type logScan struct {
	segments []offsetFile
	state    scanState

	start     logMark // The snapshot's end. Its place is where the run begins.
	kept      logMark // The end of the run. It equals start if the run is empty.
	confirmed logMark // The end of the run without its last batch.

	last           logMark // The end of the last intact batch, or zero.
	lastInSequence bool    // That batch continues the one before it.
	lastAfterGap   bool    // Damaged bytes precede that batch, and explain why its offset is higher.
}

type scanState uint8

const (
	beforeRun scanState = iota
	inRun
	afterRun
)

func (s *logScan) add(at logPlace, v batch.View) {
	adjacent := s.follows(at)
	expected := s.last.End
	if at.position == 0 && s.state == beforeRun {
		expected = s.segments[at.segment].offset
	}
	epochFalls := v.LeaderEpoch() < s.last.Epoch
	inSequence := adjacent && v.BaseOffset() == expected && !epochFalls
	end := logMark{
		logPlace{at.segment, at.position + int64(len(v))},
		kraft.EpochEnd{Epoch: v.LeaderEpoch(), End: v.LastOffset() + 1},
	}
	switch {
	case s.state == beforeRun && v.BaseOffset() == s.start.End && v.LeaderEpoch() >= s.start.Epoch:
		s.start.place = at
		s.state, s.confirmed, s.kept = inRun, s.start, end
	case s.state != inRun:
	case inSequence:
		s.confirmed, s.kept = s.kept, end
	case epochFalls || !s.lastInSequence: // The previous batch may be the damaged one.
		s.state, s.kept = afterRun, s.confirmed
	default:
		s.state = afterRun
	}
	s.lastAfterGap = !adjacent && v.BaseOffset() > max(s.last.End, s.start.End) && !epochFalls
	s.last, s.lastInSequence = end, inSequence
}

// follows reports whether there are no bytes between the last intact batch and at.
func (s *logScan) follows(at logPlace) bool {
	distance := at.position - s.last.place.position
	for _, segment := range s.segments[s.last.place.segment:at.segment] {
		distance += segment.size
	}
	return distance == 0
}

// endsIntact reports whether the files end with an intact batch.
func (s *logScan) endsIntact() bool { return s.follows(logPlace{segment: len(s.segments)}) }

// losesRecords reports whether the files show records beyond the run. Invalid bytes at the very end count
// as an interrupted write.
func (s *logScan) losesRecords() bool {
	if n := len(s.segments); n == 0 || s.segments[n-1].offset > s.kept.End {
		return true
	}
	if s.state != beforeRun {
		return s.state == afterRun
	}
	hasUnknownOffset := s.last != logMark{} && !s.lastInSequence && s.last.End != s.start.End
	return s.last.End > s.start.End || hasUnknownOffset
}
