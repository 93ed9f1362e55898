package storage

import (
	"cmp"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/record"
)

// ErrNotFormatted says that no directory has a meta.properties.
var ErrNotFormatted = errors.New("not formatted")

// Directory is one log directory that is this node's.
type Directory struct {
	Path string
	ID   record.UUID
}

// Checked is what Check found.
type Checked struct {
	ClusterID string
	Dirs      []Directory // in the order of log.dirs, then the metadata directory if it is another one
	Metadata  Directory
	Failed    map[string]error // directories that can't be read, by path; never the metadata directory
	Warnings  []Finding
	History   *History // nil if no directory for it is usable
}

// LogWarnings logs the first findings that did not stop the start.
func (c *Checked) LogWarnings(log *slog.Logger) {
	for i, f := range c.Warnings {
		if i == maxListed {
			log.Warn("more findings in the data directories are not shown", "count", len(c.Warnings)-i)
			return
		}
		log.Warn(f.Problem, "path", f.Path, "advice", f.Remedy)
	}
}

// Check inspects the directories, and refuses unless they belong to this node and to one cluster (clusterID,
// if not empty) and hold what they should. Only then does it write: it formats directories that were added,
// gives ids to those without one, and corrects checkpoints.
func Check(fsys vfs.FS, n *Node, clusterID string) (*Checked, error) {
	unlock, err := lockAll(fsys, n)
	if err != nil {
		return nil, err
	}
	defer unlock()
	in, err := Inspect(fsys, n)
	if err != nil {
		return nil, err
	}
	c := &Checked{ClusterID: clusterID, Failed: in.failed}
	if err := c.checkIdentities(in); err != nil {
		return nil, err
	}
	if err := in.refusal(); err != nil {
		return nil, err
	}
	if !n.ZooKeeper && in.metadataDirectory().props == nil {
		return nil, in.notFormatted()
	}
	if c.ClusterID == "" {
		return nil, refuse("No cluster.id found in %s: convert the cluster with `kalda migrate`.",
			filepath.Join(n.metadataDir(), "meta.properties"))
	}
	c.Warnings = in.Findings
	in.forgetLostHistory()
	for _, d := range in.dirs {
		isMetadata := d.Path == n.metadataDir() && !n.ZooKeeper
		if err := in.prepare(d, c.ClusterID); err != nil && isMetadata {
			return nil, fmt.Errorf("prepare %s: %w", d.Path, err)
		} else if err != nil {
			c.Failed[d.Path] = err
			continue
		}
		if c.Dirs = append(c.Dirs, Directory{d.Path, d.id}); isMetadata {
			c.Metadata = Directory{d.Path, d.id}
		}
	}
	c.History = in.history(c.Failed)
	return c, in.saveAccepted() // there are no new ones, so this only forgets those that are over
}

// lockAll locks the directories that a node has used before, so that the files of a running node are neither
// judged nor changed. It creates nothing. A directory that fails otherwise is left to the inspection.
func lockAll(fsys vfs.FS, n *Node) (unlock func(), err error) {
	var locks []io.Closer
	var seen []fs.FileInfo
	unlock = func() {
		for _, l := range locks {
			_ = l.Close()
		}
	}
	for _, dir := range n.ordered() {
		name := filepath.Join(dir, ".lock")
		info, err := fsys.Stat(name)
		if err != nil || slices.ContainsFunc(seen, func(s fs.FileInfo) bool { return os.SameFile(s, info) }) {
			continue
		}
		switch lock, err := fsys.Lock(name); {
		case err == nil:
			locks, seen = append(locks, lock), append(seen, info)
		case errors.Is(err, vfs.ErrLocked):
			unlock()
			return nil, fmt.Errorf("another process uses this log directory: %w", err)
		}
	}
	return unlock, nil
}

// ordered are the directories in the order of the configuration.
func (n *Node) ordered() (out []string) {
	seen := map[string]bool{}
	for _, dir := range append(append([]string(nil), n.LogDirs...), n.metadataDir()) {
		if dir = filepath.Clean(dir); !seen[dir] {
			seen[dir] = true
			out = append(out, dir)
		}
	}
	return out
}

func (c *Checked) checkIdentities(in *Inspection) error {
	byID := map[string]string{}
	for _, d := range in.dirs {
		if d.props == nil {
			continue
		}
		if err := c.checkIdentity(in.node, d); err != nil {
			return err
		}
		id := d.props.DirectoryID
		if other, ok := byID[id]; ok && id != "" {
			return refuse("Duplicate directory ID %s found. It was the ID of %s, but also of %s", id, other, d.Path)
		}
		byID[id] = d.Path
	}
	return nil
}

// checkIdentity accepts version 0, which a migration from ZooKeeper leaves and whose ids are optional.
func (c *Checked) checkIdentity(n *Node, d *directory) error {
	p, file := d.props, filepath.Join(d.Path, "meta.properties")
	switch {
	case p.Version > 0 && p.ClusterID == "":
		return fmt.Errorf("cluster.id was not specified in the v1 file: %s", file)
	case p.Version > 0 && p.NodeID < 0:
		return fmt.Errorf("node.id was not specified in %s", file)
	case c.ClusterID != "" && p.ClusterID != "" && p.ClusterID != c.ClusterID:
		return refuse("Invalid cluster.id in: %s. Expected %s, but read %s", file, c.ClusterID, p.ClusterID)
	case p.NodeID >= 0 && p.NodeID != n.ID:
		return refuse("Stored node id %d doesn't match previous node id %d in %s. "+
			"If you moved your data, make sure your configured node id matches. "+
			"If you intend to create a new node, you should remove all data in your data directories.", p.NodeID, n.ID, file)
	case p.DirectoryID != "" && d.id.Reserved():
		return refuse("Invalid reserved directory ID %s found in %s", p.DirectoryID, file)
	}
	c.ClusterID = cmp.Or(c.ClusterID, p.ClusterID)
	return nil
}

func (in *Inspection) notFormatted() error {
	if len(in.failed) == 0 && !slices.ContainsFunc(in.dirs, func(d *directory) bool { return d.props != nil }) {
		return fmt.Errorf("%w: No readable meta.properties files found in %s", ErrNotFormatted, in.dirs[0].Path)
	}
	return fmt.Errorf("%w: No `meta.properties` found in %s (have you run `kafka-storage.sh` to format the directory?)", ErrNotFormatted, in.node.metadataDir())
}

// prepare writes what the inspection decided for a directory.
func (in *Inspection) prepare(d *directory, clusterID string) error {
	if err := in.saveIdentity(d, clusterID); err != nil {
		return err
	}
	if err := in.saveDoubts(d); err != nil {
		return err
	}
	for _, f := range d.superseded {
		if err := f.MarkSwitching(in.fs); err != nil {
			return err
		}
	}
	if err := in.saveIdentifications(d); err != nil {
		return err
	}
	if in.unclean && d.Clean {
		d.BrokerEpoch, d.amended = -1, true // the controller takes that for an unclean shutdown (KIP-966)
	}
	if d.refetchMetadata {
		drop := d.MetadataLog.SetAside
		if d.discardMetadata {
			drop = func(fsys vfs.FS) error { return fsys.RemoveAll(d.MetadataLog.Path) }
		}
		if err := drop(in.fs); err != nil {
			return err
		}
	}
	if d.amended {
		return in.withReserve(d, func() error { return d.Save(in.fs) })
	}
	return nil
}

// withReserve repeats work with space from the reserve that the last run left, if the disk is full. The node
// restores the reserve's full size, and reports its state, once it has started.
func (in *Inspection) withReserve(d *directory, work func() error) error {
	return seglog.NewReserve(in.fs, d.Path, seglog.MinReserve, slog.New(slog.DiscardHandler)).Use(work)
}

// MakeDirectory creates a directory and its parents durably, unless it exists.
func MakeDirectory(fsys vfs.FS, path string) error {
	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return err
	}
	if err := MakeDirectory(fsys, filepath.Dir(path)); err != nil {
		return err
	}
	if err := fsys.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}

// Ready is Check, after formatting a node that was never formatted and needs no decision for it: a combined
// node with the built-in configuration. It says whether it formatted.
func Ready(fsys vfs.FS, n *Node) (c *Checked, formatted bool, err error) {
	c, err = Check(fsys, n, "")
	if !errors.Is(err, ErrNotFormatted) {
		return c, false, err
	}
	o := &Options{Node: *n, ClusterID: RandomUUID(), Ignore: true, NoInitial: false}
	for _, dir := range n.dirs() {
		if p, err := seglog.LoadProperties(fsys, dir); err == nil { // an earlier format was interrupted
			o.ClusterID = cmp.Or(p.ClusterID, o.ClusterID)
		}
	}
	if !n.StaticVoters {
		o.Standalone = true
	}
	if err := Format(fsys, o, io.Discard); err != nil {
		return nil, false, err
	}
	c, err = Check(fsys, n, o.ClusterID)
	return c, true, err
}

func seeded() *rand.Rand {
	var b [16]byte
	crand.Read(b[:])
	return rand.New(rand.NewPCG(binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])))
}

// RandomUUID is what kafka-storage random-uuid prints.
func RandomUUID() string { return NewID().String() }

// NewID is a random id for a directory or an incarnation.
func NewID() record.UUID { return meta.NewUUID(seeded()) }

// saveIdentity completes a directory's meta.properties.
func (in *Inspection) saveIdentity(d *directory, clusterID string) error {
	want := seglog.Properties{Version: 1, ClusterID: clusterID, NodeID: in.node.ID}
	if d.props != nil {
		want = *d.props
	} else if err := MakeDirectory(in.fs, d.Path); err != nil {
		return err
	}
	if in.node.ZooKeeper {
		want.Version, want.ClusterID, want.NodeID = 0, clusterID, in.node.ID
	} else if want.DirectoryID == "" {
		d.id = NewID()
		want.DirectoryID = d.id.String()
	}
	if d.props != nil && *d.props == want {
		return nil
	}
	d.props = &want
	return seglog.SaveProperties(in.fs, d.Path, d.props)
}
