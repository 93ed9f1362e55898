package quorum

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// IsDamage reports whether err is about the content of a file, as opposed to a failure to read it.
func IsDamage(err error) bool {
	return errors.Is(err, batch.ErrCorrupt) || errors.Is(err, seglog.ErrCorrupt)
}

// Repair is what Open does with a damaged log folder. It keeps the newest intact snapshot, and the batches
// that continue it without a break.
type Repair struct {
	SnapshotFile string // It is empty if there is no intact snapshot.
	Snapshot     kraft.SnapshotID
	// LosesRecords says that the kept part ends before the log did. The rest must come from another voter.
	LosesRecords bool

	fs               vfs.FS
	dir              string
	damagedSnapshots []string
	newestSnapshot   kraft.EpochEnd  // The end of the newest snapshot, intact or not.
	covered          []offsetFile    // The segments that lie wholly before Snapshot.
	scan             logScan         // Of the other segments.
	voters           []kraft.Voter   // The newest voter set that is still readable, or nil.
	election         *kraft.Election // It is nil if the quorum-state file is missing.
}

// PlanRepair reads the log folder dir, and changes nothing.
func PlanRepair(fsys vfs.FS, dir string) (*Repair, error) {
	r := &Repair{fs: fsys, dir: dir}
	switch election, err := readElection(fsys, dir); {
	case err == nil:
		r.election = &election
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	if err := r.chooseSnapshot(); err != nil {
		return nil, err
	}
	segments, err := listOffsetFiles(fsys, dir, segmentSuffix)
	if err != nil {
		return nil, err
	}
	for len(segments) > 1 && segments[1].offset <= r.Snapshot.Offset {
		r.covered, segments = append(r.covered, segments[0]), segments[1:]
	}
	start := logMark{Epoch: r.Snapshot.Epoch, End: r.Snapshot.Offset}
	r.scan = logScan{segments: segments, start: start, kept: start}
	if err := visitIntactBatches(fsys, segments, r.addBatch); err != nil {
		return nil, err
	}
	// The first batches repeat what the bootstrap snapshot holds, so only an empty log depends on that.
	kept := r.scan.kept
	r.LosesRecords = r.scan.losesRecords() || kept.Before(r.newestSnapshot) || kept.End == 0
	return r, nil
}

func (r *Repair) chooseSnapshot() error {
	entries, err := r.fs.ReadDir(r.dir)
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(entries) {
		id, ok := parseSnapshotName(e.Name())
		if !ok {
			continue
		}
		if len(r.damagedSnapshots) == 0 {
			r.newestSnapshot = kraft.EpochEnd{Epoch: id.Epoch, End: id.Offset}
		}
		path := filepath.Join(r.dir, e.Name())
		f, err := openSnapshot(r.fs, path)
		if err != nil {
			return err
		}
		h, err := streamSnapshot(f, id, ignoreRecord)
		f.Close()
		if r.voters == nil {
			r.voters = h.voters
		}
		if !IsDamage(err) {
			r.SnapshotFile, r.Snapshot = path, id
			return err
		}
		r.damagedSnapshots = append(r.damagedSnapshots, path)
	}
	return nil
}

func (r *Repair) addBatch(at logPlace, v batch.View) error {
	r.scan.add(at, v)
	if !v.Control() || v.BaseOffset() < r.Snapshot.Offset {
		return nil
	}
	controls, err := kraft.ParseControls(v)
	r.voters = latestVoters(r.voters, controls)
	return err
}

func latestVoters(voters []kraft.Voter, controls []kraft.Control) []kraft.Voter {
	for _, c := range controls {
		if c.Voters != nil {
			voters = c.Voters
		}
	}
	return voters
}

// hasOtherVoters answers from the log's voter set or, without one, from the configuration.
func hasOtherVoters(voters []kraft.Voter, self kraft.ID, configuredAlone bool) bool {
	if voters == nil {
		return !configuredAlone
	}
	return slices.ContainsFunc(voters, func(v kraft.Voter) bool { return v.ID != self })
}

// Allowed reports whether the node self may carry out the repair. configuredAlone says that its configuration
// names no other voter. Records are given up only if another voter can supply them, and if the node still
// knows its epoch, which bounds what it may have acknowledged.
func (r *Repair) Allowed(self kraft.ID, configuredAlone bool) bool {
	hasRun := r.election != nil && r.election.Epoch > 0
	return !r.LosesRecords || hasRun && hasOtherVoters(r.voters, self, configuredAlone)
}

// VisitKept calls fn with each batch that the repair keeps after the snapshot.
func (r *Repair) VisitKept(fn func(batch.View) error) error {
	return visitIntactBatches(r.fs, r.scan.segments, func(at logPlace, v batch.View) error {
		if at.before(r.scan.start.place) || !at.before(r.scan.kept.place) {
			return nil
		}
		return fn(v)
	})
}

// formerEnd returns where the log ended. If the damage hides that, it returns the latest possible position.
func (r *Repair) formerEnd() kraft.EpochEnd {
	s := &r.scan
	end := s.last.EpochEnd
	if end.Before(r.newestSnapshot) {
		end = r.newestSnapshot
	}
	n := len(s.segments)
	lastIsTrusted := s.lastInSequence || s.lastAfterGap || s.last == logMark{}
	if n > 0 && s.segments[n-1].offset <= end.End && s.endsIntact() && lastIsTrusted {
		return end
	}
	return kraft.EpochEnd{Epoch: r.election.Epoch, End: math.MaxInt64}
}
