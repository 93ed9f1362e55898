package storage

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// historyPath returns where the HistoryFile may be in a directory, or "". A node without the broker role
// keeps it inside the metadata log's folder, since it describes only that log and is set aside with it.
func (n *Node) historyPath(dir string) string {
	switch {
	case n.holdsPartitions(dir):
		return filepath.Join(dir, HistoryFile)
	case n.ControllerOnly && dir == n.metadataDir():
		return filepath.Join(dir, metadataFolderName, HistoryFile)
	}
	return ""
}

// loadHistory reads the newest HistoryFile that belongs to its directory. The file is only evidence, so one
// that cannot be read counts as absent.
func (in *Inspection) loadHistory() {
	newest := map[int64]SeenMetadata{} // by Begun
	for _, d := range in.dirs {
		path := in.node.historyPath(d.Path)
		if path == "" {
			continue
		}
		content, err := vfs.ReadFile(in.fs, path)
		var seen SeenMetadata
		if err == nil && json.Unmarshal(content, &seen) == nil &&
			d.props != nil && seen.ClusterID == d.props.ClusterID && seen.DirectoryID == d.props.DirectoryID {
			d.hasHistory = true
			if in.seenIn == nil || seen.Version > in.seen.Version {
				in.seen, in.seenIn = seen, d
			}
			if seen.Version >= newest[seen.Begun].Version {
				newest[seen.Begun] = seen
			}
		}
	}
	delete(newest, in.seen.Begun)
	for _, other := range newest {
		in.seen.merge(&other)
	}
}

// lastUsedByApache reports whether Kalda has never used a directory, or another broker has closed it since.
// Each run of Kalda records the offset of its registration, which is the broker epoch of its shutdown.
func (in *Inspection) lastUsedByApache(d *directory) bool {
	if in.seenIn != nil {
		return !in.node.ZooKeeper && d.Clean && d.BrokerEpoch > in.seen.Offset
	}
	_, err := in.fs.Stat(d.PathOf(logdir.FileBootID))
	return errors.Is(err, fs.ErrNotExist)
}

// checkRollback reports why the last run refused the metadata. Only a start can tell whether that still
// holds.
func (in *Inspection) checkRollback() {
	if in.seen.Rollback == "" {
		return
	}
	remedy := rollbackRemedy
	if in.seen.Accepted {
		remedy = startup.AcceptedRemedy
	}
	in.report(startup.Warning, in.node.historyPath(in.seenIn.Path),
		"in the last run, "+ErrRollback.Error()+": "+in.seen.Rollback, remedy)
}

// acceptRollback lets the next start continue with the metadata that the last run refused.
func (in *Inspection) acceptRollback() error {
	if in.seen.Rollback == "" {
		return nil
	}
	in.seen.Accepted = true
	return vfs.WriteFile(in.fs, in.node.historyPath(in.seenIn.Path), in.seen.encode())
}

// forgetLostHistory drops the recorded positions if the operator has accepted their loss, and those that
// belong to the other metadata mode.
func (in *Inspection) forgetLostHistory() {
	// A broker's copy of the metadata log must not be continued with a different history. The copy belongs to
	// the lost history or, if no recorded position kept the last run from fetching, to the one that was refused.
	copyHasOtherHistory := in.seen.Rollback != "" && (in.seen.Accepted || in.seen.Offset == 0)
	isKRaftBrokerOnly := !in.node.ZooKeeper && !in.node.Controller
	if copyHasOtherHistory && isKRaftBrokerOnly {
		d := in.metadataDirectory()
		d.refetchMetadata = d.MetadataLog != nil
		d.discardMetadata = !in.seen.Accepted && in.hasStrayMetadata()
	}
	if in.seen.Accepted { // The older metadata may have an outdated ISR.
		in.treatAsUnclean = true
		for _, d := range in.dirs {
			for _, f := range d.Folders {
				in.Plan.InDoubt[f.TopicPartition] = true
			}
		}
	}
	// The inspection has compared a sole voter's log with the data already, and any loss was accepted.
	in.seen.Accepted = in.seen.Accepted || in.metadata != nil && in.metadata.isSoleVoter
	if in.seen.Accepted || in.node.ZooKeeper {
		in.seen.Offset, in.seen.Epoch, in.seen.Timestamp = 0, 0, 0
	}
	if in.seen.Accepted || !in.node.ZooKeeper {
		in.seen.Znodes = nil
	}
}

// hasStrayMetadata reports whether a copy of the metadata log has been set aside before.
func (in *Inspection) hasStrayMetadata() bool {
	entries, _ := in.fs.ReadDir(in.node.metadataDir()) // The survey has just listed it.
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return strings.HasPrefix(e.Name(), metadataFolderName+".") && strings.HasSuffix(e.Name(), "-stray")
	})
}

// newHistory returns the History of a node whose directories are prepared, or nil if no directory can hold
// it.
func (in *Inspection) newHistory(failed map[string]error) *History {
	h := &History{fs: in.fs, seen: in.seen, Log: slog.Default(), zooKeeper: in.node.ZooKeeper}
	h.version = in.seen.Version
	if in.seenIn == nil {
		h.seen.Begun = time.Now().UnixNano()
	}
	for _, d := range in.dirs {
		if failed[d.Path] != nil || in.node.historyPath(d.Path) == "" {
			continue
		}
		if d == in.seenIn {
			h.current = len(h.locations)
		}
		h.locations = append(h.locations, historyLocation{in.node.historyPath(d.Path), *d.props, d.hasHistory})
		for _, f := range d.Folders {
			if f.State == logdir.FolderLive && f.HasData() {
				h.folders = append(h.folders, f)
			}
		}
	}
	if len(h.locations) == 0 {
		return nil
	}
	return h
}
