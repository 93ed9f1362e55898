package storage

import (
	"errors"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Reviewer repeats the start's inspection for the replicas that it has kept offline, while the broker runs.
// Nothing has used their folders or their checkpoint entries since. One goroutine at a time may use it.
type Reviewer struct {
	start Inspection // without the surveys and the image
}

// newReviewer returns nil if no replica is offline.
func (in *Inspection) newReviewer() *Reviewer {
	if len(in.Plan.Offline) == 0 {
		return nil
	}
	metadata := *in.metadata
	metadata.image = nil
	r := &Reviewer{Inspection{fs: in.fs, node: in.node, accepted: in.accepted, metadata: &metadata}}
	for _, d := range in.dirs {
		if d.HoldsPartitions && in.failed[d.Path] == nil {
			kept := startup.Dir{Survey: &logdir.Survey{Path: d.Path}, ID: d.ID, Formatted: true, HoldsPartitions: true}
			r.start.dirs = append(r.start.dirs, &directory{Dir: kept, props: d.props})
		}
	}
	return r
}

// Running is the state of the broker that asks for a review.
type Running struct {
	Image        *meta.Image // current
	OnlineDirs   []string    // after filepath.Clean
	AnyDirFailed bool
	Offline      startup.OfflineReplicas       // the replicas that are still offline
	Due          map[ident.TopicPartition]bool // those of them that are to be judged
}

// Review is the judgement of some offline replicas.
type Review struct {
	Plan startup.Plan

	in *Inspection
}

// Review judges replicas as a start after a clean shutdown would, and changes nothing.
func (r *Reviewer) Review(now Running) (*Review, error) {
	in, metadata := r.start, *r.start.metadata
	metadata.image = now.Image
	in.metadata, in.wasOffline, in.dirs, in.running = &metadata, now.Offline, nil, true
	for _, known := range r.start.dirs {
		if !slices.Contains(now.OnlineDirs, known.Path) {
			continue
		}
		d := *known
		var err error
		if d.Survey, err = survey.Logs(in.fs, known.Path, slices.Collect(maps.Keys(now.Offline))); err != nil {
			return nil, err
		}
		if d.offlineList, err = loadOffline(in.fs, known.Path, startup.OfflineReplicas{}); err != nil {
			return nil, err
		}
		d.Clean, d.BrokerEpoch, d.Copied = true, -1, false
		in.dirs = append(in.dirs, &d)
	}
	input := in.planInput()
	input.AnyDirFailed, input.Due = now.AnyDirFailed, now.Due
	in.adoptPlan(input)
	return &Review{Plan: in.Plan, in: &in}, nil
}

// CorrectFolders makes the plan's changes to the folders. Those to the checkpoints are left to the broker.
func (r *Review) CorrectFolders() (failures error) {
	for _, d := range r.in.dirs {
		err := r.in.correctSegments(d)
		if err == nil {
			err = r.in.correctMarkers(d)
		}
		if err == nil {
			err = r.in.reinstateFolders(d)
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// SaveOffline records for the next start which replicas are still offline.
func (r *Review) SaveOffline(replicas startup.OfflineReplicas) error {
	return r.in.saveOffline(replicas)
}
