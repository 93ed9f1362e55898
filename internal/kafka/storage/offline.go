package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/journal"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

// offlineFile lists the replicas that the last start kept offline. A line has a topic, a partition and the
// topic's id. Every log directory has the whole list, and no file if that is empty.
//
// An entry only makes the next start's checks stricter. So one that is out of date never stops an intact
// replica, and the file may keep a replica that was removed.
const offlineFile = ".kalda_offline"

// loadOffline returns the offlineFile of a directory, and adds its well-formed entries to replicas.
func loadOffline(fsys vfs.FS, dir string, replicas startup.OfflineReplicas) (string, error) {
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, offlineFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(content)) {
		var tp ident.TopicPartition
		var id string
		if _, err := fmt.Sscan(line, &tp.Topic, &tp.Partition, &id); err == nil {
			topicID, _ := record.ParseUUID(id) // Zero matches every topic of that name.
			replicas[tp] = startup.OfflineReplica{TopicID: topicID}
		}
	}
	return string(content), nil
}

// saveOffline replaces the list in the formatted log directories. It fails only if none of them takes it.
func (in *Inspection) saveOffline(replicas startup.OfflineReplicas) error {
	var list strings.Builder
	for _, tp := range slices.SortedFunc(maps.Keys(replicas), ident.TopicPartition.Compare) {
		fmt.Fprintln(&list, tp.Topic, tp.Partition, replicas[tp].TopicID.String())
	}
	var results []error
	for _, d := range in.dirs {
		if d.HoldsPartitions && d.props != nil && in.failed[d.Path] == nil {
			results = append(results, in.saveOfflineIn(d, list.String()))
		}
	}
	if slices.Contains(results, nil) {
		return nil
	}
	return errors.Join(results...)
}

func (in *Inspection) saveOfflineIn(d *directory, list string) (err error) {
	switch path := d.PathOf(offlineFile); list {
	case d.offlineList:
	case "":
		err = in.fs.Remove(path)
	default:
		err = in.withReserve(d, func() error { return vfs.WriteFile(in.fs, path, []byte(list)) })
	}
	if err == nil {
		d.offlineList = list
	}
	return err
}

// addOffline adds this start's offline replicas to the list, before any of their evidence changes. If that
// fails, their findings stop the whole node.
func (in *Inspection) addOffline() error {
	if len(in.Plan.Offline) == 0 {
		return nil
	}
	all := maps.Clone(in.wasOffline)
	maps.Copy(all, in.Plan.Offline)
	if err := in.saveOffline(all); err != nil {
		return fmt.Errorf("recording the offline replicas: %w. %w", err, in.refusal())
	}
	return nil
}

// protectJournal refuses the start if a replica that would go offline may have records that are only in d's
// journal. The start would remove the journal, although it may not have reached that replica's segment.
func (in *Inspection) protectJournal(d *directory) {
	if d.Clean || d.SameBoot || len(in.Plan.Offline) == 0 {
		return
	}
	if files, err := journal.Files(in.fs, d.Path); err == nil && len(files) == 0 {
		return
	}
	refused := map[string]bool{}
	for tp, r := range in.Plan.Offline {
		if in.wasOffline.Has(tp, r.TopicID) { // The last run has written nothing to it.
			continue
		}
		refused[tp.String()] = true
		if _, assigned := in.Plan.Actions[tp]; assigned {
			in.Plan.Actions[tp] = startup.Refuse
		}
	}
	for i := range in.Plan.Findings {
		if f := &in.Plan.Findings[i]; refused[f.Replica] {
			f.Replica = ""
		}
	}
}

// ListOffline returns the replicas that a node's last start has kept offline. The node may be running.
func ListOffline(fsys vfs.FS, n *Node) []ident.TopicPartition {
	replicas := startup.OfflineReplicas{}
	for _, dir := range n.LogDirs {
		_, _ = loadOffline(fsys, dir, replicas) // The other directories have the same list.
	}
	return slices.SortedFunc(maps.Keys(replicas), ident.TopicPartition.Compare)
}
