package backup

import (
	"crypto/sha256"
	"errors"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// maxFollowed bounds the keys and the undecided records that a Presence remembers.
const maxFollowed = 1 << 20

var errTooSparse = errors.New("it lacks too many of the backup's records to tell whether compaction removed them")

// Presence finds out whether a compacted partition has the value that a backup has for each key. Compaction
// excuses an absent record only if the backup itself supersedes or aborts it, or if it is a tombstone.
//
// The zero value is ready for use. It follows a key from its first absent record on.
type Presence struct {
	latest    map[keySum]version
	open      map[int64][]version // by producer, the records of an undecided transaction
	undecided int
}

type keySum [16]byte

// version is a record of the backup.
type version struct {
	key    keySum
	offset int64
	absent bool
}

// Add takes the next batches of the backup from an offset on, and those that the partition has in their
// place. The caller compares the records that both have.
func (p *Presence) Add(saved, present []byte, from int64) error {
	if p.latest == nil {
		p.latest, p.open = map[keySum]version{}, map[int64][]version{}
	}
	found := map[int64]bool{}
	err := eachRecord(present, func(_ batch.View, offset int64, _ *batch.Record) error {
		found[offset] = true
		return nil
	})
	if err != nil {
		return err
	}
	return eachRecord(saved, func(v batch.View, offset int64, r *batch.Record) error {
		switch {
		case len(p.latest)+p.undecided > maxFollowed:
			return errTooSparse
		case v.Control():
			marker, err := record.DecodeControlKey(r.Key)
			if err != nil {
				return err
			}
			p.endTransaction(v.ProducerID(), marker == record.ControlCommit)
		case offset >= from:
			sum := sha256.Sum256(r.Key)
			p.addRecord(v, version{keySum(sum[:]), offset, !found[offset] && r.Value != nil})
		}
		return nil
	})
}

func (p *Presence) addRecord(in batch.View, next version) {
	_, isFollowed := p.latest[next.key]
	switch {
	case !isFollowed && !next.absent:
	case !in.Transactional():
		p.latest[next.key] = next
	default:
		if !isFollowed {
			p.latest[next.key] = version{offset: -1}
		}
		p.open[in.ProducerID()] = append(p.open[in.ProducerID()], next)
		p.undecided++
	}
}

func (p *Presence) endTransaction(producer int64, committed bool) {
	for _, next := range p.open[producer] {
		if committed && next.offset > p.latest[next.key].offset {
			p.latest[next.key] = next
		}
	}
	p.undecided -= len(p.open[producer])
	delete(p.open, producer)
}

// AbsentKeys counts the keys whose last committed value the partition lacks.
func (p *Presence) AbsentKeys() (n int) {
	for _, next := range p.latest {
		if next.absent {
			n++
		}
	}
	return n
}

// eachRecord visits the records of verified batches.
func eachRecord(batches []byte, visit func(in batch.View, offset int64, r *batch.Record) error) error {
	for v, rest, end := batch.Next(batches); end == nil; v, rest, end = batch.Next(rest) {
		records, err := v.Records(nil)
		if err != nil {
			return err
		}
		var r batch.Record
		for err == nil && records.Next(&r) {
			err = visit(v, int64(v.BaseOffset())+int64(r.OffsetDelta), &r)
		}
		err = errors.Join(err, records.Err())
		records.Close()
		if err != nil {
			return err
		}
	}
	return nil
}
