package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// survey finds what the store holds of backups, for backup.Judge. The increments of an older backup usually
// begin those of a later one, so that one scan serves both.
type survey struct {
	*packListing
	// deep selects the chunks that are read. The others count as intact if their pack's index lists them.
	deep chunkFilter

	scanned []backupfile.Increment
	stored  backup.Coverage            // of scanned
	intact  map[backupfile.PackID]bool // Only their indexes are read again.

	bytes   int64
	damaged []error
	absent  error // of the last pack that does not exist
}

func allChunks(backupfile.PackID, backupfile.Chunk) bool { return true }

func (l *packListing) newSurvey(deep chunkFilter) *survey {
	return &survey{packListing: l, deep: deep, stored: backup.Coverage{}, intact: map[backupfile.PackID]bool{}}
}

func beginsWith(all, first []backupfile.Increment) bool {
	return len(first) <= len(all) && slices.Equal(first, all[:len(first)])
}

// coverage returns the intact offsets of a backup's logs. The result is valid until the next call.
func (s *survey) coverage(ctx context.Context, m *backupfile.Manifest) (backup.Coverage, error) {
	if beginsWith(s.scanned, m.Increments) {
		return s.stored, nil
	}
	if !beginsWith(m.Increments, s.scanned) {
		s.reset()
	}
	if err := s.cover(ctx, m); err != nil {
		return nil, err
	}
	wanted := func(id backupfile.PackID, c backupfile.Chunk) bool { return !s.intact[id] && s.deep(id, c) }
	var intact []backupfile.PackID // s.intact must not change while the scan's goroutines call wanted.
	err := s.scan(ctx, m.Increments[len(s.scanned):], wanted, func(p pack) error {
		if p.err == nil {
			intact = append(intact, p.id)
		}
		s.add(p, wanted)
		return nil
	})
	for _, id := range intact {
		s.intact[id] = true
	}
	if err != nil {
		s.reset()
		return nil, err
	}
	s.scanned = m.Increments
	return s.stored, nil
}

func (s *survey) reset() { s.scanned, s.stored, s.absent = nil, backup.Coverage{}, nil }

func (s *survey) add(p pack, wanted chunkFilter) {
	switch {
	case p.err == nil:
	case errors.Is(p.err, backupfile.ErrDamaged):
		s.damaged = append(s.damaged, p.err)
	default:
		s.absent = p.err
	}
	for _, e := range p.entries {
		if e.Batches != nil || !wanted(p.id, e.Chunk) {
			s.stored.Add(e.Chunk)
			s.bytes += int64(len(e.Batches))
		}
	}
	if s.bytes > 0 {
		s.repo.Progress(s.bytes)
	}
}
