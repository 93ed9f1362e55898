package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/survey"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/format/record"
)

// Inspection compares a node's directories with each other, with their checkpoints and with the node's copy
// of the metadata log. Both Check and `kalda doctor` use it.
type Inspection struct {
	Findings []startup.Finding // including those of Plan
	Plan     startup.Plan      // empty if a conflict has ended the inspection early

	fs             vfs.FS
	node           *Node
	dirs           []*directory     // the readable directories, in the order of the configuration
	failed         map[string]error // the unreadable directories, by path
	metadata       *localMetadata
	accepted       startup.AcceptedLosses
	wasOffline     startup.OfflineReplicas
	treatAsUnclean bool // A replica may lack records, so the broker leaves the ISR and ELR.
	running        bool // The broker runs; see Reviewer.

	seen   SeenMetadata // the content of the newest HistoryFile
	seenIn *directory   // the directory of that file, or nil if there is none
}

// directory is a log directory or the metadata directory, with the changes that Check is to make in it.
type directory struct {
	startup.Dir
	props           *logdir.Properties // nil if it is not formatted
	offlineList     string             // the content of its offlineFile
	hasHistory      bool               // It holds a HistoryFile that belongs to it.
	refetchMetadata bool               // Its metadata log is to be set aside.
	discardMetadata bool               // That log is removed instead, so that refused starts leave one copy.
}

// Inspect reads the directories of a node that is not running, and changes nothing.
func Inspect(fsys vfs.FS, n *Node) (*Inspection, error) {
	in := &Inspection{fs: fsys, node: n, failed: map[string]error{}, wasOffline: startup.OfflineReplicas{}}
	in.Plan.InDoubt = map[ident.TopicPartition]bool{}
	for _, read := range readDirectories(fsys, n.dirsInConfigOrder()) {
		path := read.path
		switch err := in.addDirectory(read); {
		case err == nil:
		case path == n.metadataDir() && !n.ZooKeeper:
			return nil, refuse("Encountered I/O error in metadata log directory %s. Cannot continue: %v", path, err)
		case vfs.IsTransient(err):
			return nil, fmt.Errorf("inspect %s: %w", path, err)
		default:
			in.failed[path] = err
		}
	}
	if len(in.dirs) == 0 {
		return nil, fmt.Errorf("no usable log directory: %w", in.failed[n.metadataDir()])
	}
	if err := in.loadAccepted(); err != nil {
		return nil, err
	}
	in.loadHistory()
	in.checkRollback()
	isConflict := func(f startup.Finding) bool { return f.Severity == startup.Conflict && f.StopsNode() }
	// A conflict ends the inspection, because the later stages would only report its consequences.
	for _, stage := range in.stages() {
		stage()
		if slices.ContainsFunc(in.Findings, isConflict) {
			break
		}
	}
	return in, nil
}

// directoryRead is the result of readDirectory for one path.
type directoryRead struct {
	path string
	dir  *directory
	err  error
}

// readDirectories reads all directories at the same time, since each is usually a disk of its own. The
// results are in the order of paths.
func readDirectories(fsys vfs.FS, paths []string) []directoryRead {
	reads := make([]directoryRead, len(paths))
	var wg sync.WaitGroup
	for i, path := range paths {
		wg.Go(func() {
			d, err := readDirectory(fsys, path)
			reads[i] = directoryRead{path, d, err}
		})
	}
	wg.Wait()
	return reads
}

func readDirectory(fsys vfs.FS, path string) (d *directory, err error) {
	d = new(directory)
	if d.props, err = sidefile.LoadProperties(fsys, path); err == nil {
		d.ID, _ = record.ParseUUID(d.props.DirectoryID) // checkIdentity reports a bad one
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	d.Survey, err = survey.Dir(fsys, path)
	return d, err
}

// addDirectory adds a directory and its list of offline replicas to the inspection, or returns its error.
func (in *Inspection) addDirectory(read directoryRead) (err error) {
	if read.err != nil {
		return read.err
	}
	d, path := read.dir, read.path
	d.Formatted, d.HoldsPartitions = d.props != nil, in.node.holdsPartitions(path)
	if !d.HoldsPartitions {
		d.Folders = nil
	} else if d.offlineList, err = loadOffline(in.fs, path, in.wasOffline); err != nil {
		return err
	}
	in.dirs = append(in.dirs, d)
	for _, f := range d.Folders {
		if vfs.IsTransient(f.Err) {
			return f.Err
		}
	}
	return nil
}

func (in *Inspection) metadataDirectory() *directory {
	return in.dirs[slices.IndexFunc(in.dirs, func(d *directory) bool { return d.Path == in.node.metadataDir() })]
}

func (d *directory) hasData() bool {
	return d.MetadataLog != nil && d.MetadataLog.HasData() || d.hasPartitions()
}

// checkLayout finds the problems that do not depend on the metadata.
func (in *Inspection) checkLayout() {
	restore := "Restore it. If the data is certainly this node's, `kafka-storage format --ignore-formatted` with the cluster's id writes a new one and keeps the data."
	if in.node.ZooKeeper {
		restore = "Restore it. If the data is certainly this broker's, write one with the lines version=0, broker.id=ID and cluster.id=CLUSTER, where ID is this broker's id and CLUSTER is the id that the znode /cluster/id holds. " +
			lostZooKeeperAdvice("CLUSTER") +
			" In that case, CLUSTER is the cluster.id in another broker's meta.properties or, if no broker has one, a new id."
	}
	for _, d := range in.dirs {
		if d.MetadataLog != nil && d.Path != in.node.metadataDir() {
			in.report(startup.Conflict, d.MetadataLog.Path,
				"a metadata log is outside the metadata directory "+in.node.metadataDir(),
				fmt.Sprintf("Put %s first in log.dirs again, or set metadata.log.dir to it. If this is an unwanted copy, move it out of the log directories.", d.Path))
		}
		if d.props == nil && d.hasData() {
			in.report(startup.Conflict, filepath.Join(d.Path, "meta.properties"),
				"the file is missing, but its directory holds data", restore)
		}
		// The plan handles the links of partitions.
		if f := d.MetadataLog; f != nil && f.BrokenLink != "" && f.State == logdir.FolderLive {
			in.report(startup.Conflict, f.BrokenLink, startup.BrokenLinkProblem, startup.BrokenLinkRemedy)
		}
	}
}

// findAliases finds the folders that are reached under two names.
func (in *Inspection) findAliases() (aliases []startup.Alias) {
	var all []*logdir.Folder
	for _, d := range in.dirs {
		all = append(all, d.Folders...)
	}
	if !slices.ContainsFunc(all, func(f *logdir.Folder) bool { return f.IsLink }) {
		return nil
	}
	infos := make([]fs.FileInfo, len(all))
	for i, f := range all {
		infos[i], _ = in.fs.Stat(f.Path) // nil for a broken link, which equals nothing
	}
	for i, link := range all {
		for j := 0; link.IsLink && link.State == logdir.FolderLive && j < len(all); j++ {
			if i != j && all[j].TopicID == link.TopicID && os.SameFile(infos[i], infos[j]) {
				aliases = append(aliases, startup.Alias{Link: link, Target: all[j]})
			}
		}
	}
	return aliases
}

// stages returns the checks to run, in order. The checks of partitions need the metadata that an earlier
// stage loads.
func (in *Inspection) stages() []func() {
	switch {
	case !in.node.ZooKeeper:
		return []func(){
			in.checkRebuild, in.checkLayout, in.checkMigrated, in.excludeTrimmedMetadata, in.checkMetadataLog,
			in.checkTiered, in.makePlan, in.reportUnusedSegments,
		}
	case in.node.Metadata == nil:
		return []func(){in.checkNotKRaft, in.checkLayout}
	}
	return []func(){
		in.checkNotKRaft, in.checkLayout, in.checkAgainstZooKeeper, in.checkTiered, in.makePlan,
		in.reportUnusedSegments,
	}
}
