package storage

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// makePlan decides about the partitions' folders, and replaces the surveys with the corrected ones.
func (in *Inspection) makePlan() { in.adoptPlan(in.planInput()) }

func (in *Inspection) planInput() startup.Input {
	m, n := in.metadata, in.node
	input := startup.Input{
		Self: meta.NodeID(n.ID), ZooKeeper: n.ZooKeeper, CleanupPolicy: n.CleanupPolicy,
		AnyDirFailed: len(in.failed) > 0, Accepted: in.accepted,
		WasOffline: in.wasOffline, Aliases: in.findAliases(),
		Image: m.image, End: m.end, IsAuthoritative: m.isAuthoritative, DamageNote: m.likelyCause(),
		Deleted: m.deleted, WasCompacted: m.compacted, MayBeTiered: map[string]bool{},
	}
	if !n.ControllerOnly {
		input.LogDirs = n.LogDirs
	}
	for t := range m.image.Topics() {
		input.MayBeTiered[t.Name] = isTiered(m.image, t.Name) || m.mayHaveBeenTiered(t.Name)
	}
	if !n.TieredStorage {
		input.LacksRemoteTier = tieredTopics(m.image, input.Self)
	}
	return input
}

func (in *Inspection) adoptPlan(input startup.Input) {
	var dirs []startup.Dir
	for _, d := range in.dirs {
		d.LostLogs, d.LastUsedByApache = in.lostLogs(d), !in.running && in.lastUsedByApache(d)
		dirs = append(dirs, d.Dir)
	}
	in.Plan = startup.Make(input, dirs)
	for i, d := range in.dirs {
		d.Dir = *in.Plan.Dirs[i]
		in.protectJournal(d)
	}
	in.Findings = append(in.Findings, in.Plan.Findings...)
	in.treatAsUnclean = in.treatAsUnclean || in.Plan.Unclean
}

// reportUnusedSegments reports the segments that the start sets aside.
func (in *Inspection) reportUnusedSegments() {
	for _, d := range in.dirs {
		for _, f := range d.withUnusedSegments() {
			example := filepath.Base(f.SegmentPath(f.Unused[0].Base))
			in.report(startup.Warning, f.Path, fmt.Sprintf("%d segments, such as %s, do not fit the log, as in a copy that holds files of different times", len(f.Unused), example),
				"They are kept as *.unused.damaged files. Delete those when you have checked the restored data.")
		}
	}
}

func (d *directory) withUnusedSegments() []*logdir.Folder {
	return slices.DeleteFunc(append(slices.Clone(d.Folders), d.MetadataLog), func(f *logdir.Folder) bool {
		return f == nil || f.Err != nil || len(f.Unused) == 0
	})
}

// prepare applies the changes that the inspection has decided on for a directory. The doubts are saved before
// the checkpoints are corrected; see saveDoubts.
func (in *Inspection) prepare(d *directory, clusterID string) error {
	if err := in.saveIdentity(d, clusterID); err != nil {
		return err
	}
	if err := in.saveDoubts(d); err != nil {
		return err
	}
	if err := in.correctSegments(d); err != nil {
		return err
	}
	if d.Distrusted {
		if err := survey.Distrust(in.fs, d.Survey); err != nil {
			return err
		}
	}
	if err := in.correctMarkers(d); err != nil {
		return err
	}
	if in.treatAsUnclean && d.Clean {
		d.BrokerEpoch, d.CheckpointsChanged = -1, true // To the controller, -1 is an unclean shutdown (KIP-966).
	}
	if d.refetchMetadata {
		drop := survey.RenameToStray
		if d.discardMetadata {
			drop = func(fsys vfs.FS, f *logdir.Folder) error { return fsys.RemoveAll(f.Path) }
		}
		if err := drop(in.fs, d.MetadataLog); err != nil {
			return err
		}
	}
	if d.CheckpointsChanged {
		if err := in.withReserve(d, func() error { return survey.Save(in.fs, d.Survey) }); err != nil {
			return err
		}
	}
	return in.reinstateFolders(d)
}

// correctSegments records the gaps, and sets aside the segments that do not fit their logs.
func (in *Inspection) correctSegments(d *directory) error {
	if err := in.saveGaps(d); err != nil {
		return err
	}
	for _, f := range d.withUnusedSegments() {
		if err := in.withReserve(d, func() error { return survey.SetUnusedAside(in.fs, f) }); err != nil {
			return err
		}
	}
	return nil
}

// correctMarkers writes the files that say whose log a folder is, and whether it may be outdated.
func (in *Inspection) correctMarkers(d *directory) error {
	for _, f := range d.Superseded {
		if err := survey.CreateSwitchMarker(in.fs, f); err != nil {
			return err
		}
	}
	return in.saveIdentifications(d)
}

// saveDoubts writes the replicas in doubt to a directory. It must run before any checkpoint is corrected,
// because the checkpoint may be the only evidence of the loss.
func (in *Inspection) saveDoubts(d *directory) error {
	if len(in.Plan.InDoubt) == 0 && !d.Copied || !slices.ContainsFunc(d.Folders, func(f *logdir.Folder) bool {
		return f.State == logdir.FolderLive
	}) {
		return nil // A replica without a folder is in doubt anyway.
	}
	doubts, all, err := seglog.LoadDoubts(in.fs, d.Path)
	if err != nil || all {
		return err
	}
	if d.Copied { // The node may have run since, but a move to a new disk must not wait for ever.
		for _, f := range d.Folders {
			doubts[f.TopicPartition] = max(doubts[f.TopicPartition], replica.DoubtCrashed.Stored())
		}
	}
	for tp := range in.Plan.InDoubt {
		doubts[tp] = replica.DoubtLost.Stored()
	}
	if in.withReserve(d, func() error { return seglog.SaveDoubts(in.fs, d.Path, doubts) }) != nil {
		return seglog.MarkAllInDoubt(in.fs, d.Path) // The disk may be full.
	}
	return nil
}

// saveIdentifications writes what the plan says about the folders without a topic id.
func (in *Inspection) saveIdentifications(d *directory) error {
	for _, f := range d.Identified {
		if err := in.withReserve(d, func() error { return survey.SaveTopicID(in.fs, f, f.TopicID) }); err != nil {
			return err
		}
	}
	for _, f := range d.Unidentified {
		// A full disk leaves an empty folder for each new partition. Remove fails unless a folder is empty. One
		// that the checkpoint lists is kept, because it explains that entry to a later start.
		if _, listed := d.RecoveryPoints[f.TopicPartition]; !listed && !f.IsLink && in.fs.Remove(f.Path) == nil {
			continue
		}
		if err := in.withReserve(d, func() error { return survey.RenameToStray(in.fs, f) }); err != nil {
			return err
		}
	}
	return nil
}
