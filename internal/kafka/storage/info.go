package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
)

// DirInfo is what kafka-storage info finds in one directory.
type DirInfo struct {
	Path       string
	Properties *logdir.Properties // nil if they cannot be read
	Problems   []string
}

// DescribeDirs reads a node's directories, and compares each with the first formatted one.
func DescribeDirs(fsys vfs.FS, n *Node) (dirs []DirInfo) {
	var first *logdir.Properties
	for _, dir := range n.sortedDirs() {
		p, problem := readPropertiesForInfo(fsys, dir)
		var problems []string
		switch {
		case p == nil:
			problems = append(problems, problem)
		case first == nil:
			first = p
		case p.ClusterID != first.ClusterID:
			problems = append(problems, "Mismatched cluster IDs between storage directories.")
		case p.NodeID != first.NodeID:
			problems = append(problems, "Mismatched node IDs between storage directories.")
		}
		if p != nil && p.Version == 0 && !n.ZooKeeper {
			problems = append(problems, "The kafka configuration file appears to be for a cluster in KRaft mode, but the directories are formatted for legacy mode.")
		}
		dirs = append(dirs, DirInfo{dir, p, problems})
	}
	return dirs
}

// Info describes the directories as kafka-storage info does, and reports whether they are free of problems.
func Info(fsys vfs.FS, n *Node, out io.Writer) bool {
	var found, problems []string
	var first *logdir.Properties
	for _, dir := range DescribeDirs(fsys, n) {
		if dir.Properties != nil || slices.Contains(dir.Problems, dir.Path+" is not formatted.") {
			found = append(found, dir.Path)
		}
		first = cmp.Or(first, dir.Properties)
		problems = append(problems, dir.Problems...)
	}
	if len(n.sortedDirs()) == 0 {
		fmt.Fprintln(out, "No directories specified.")
		return true
	}
	printList(out, found, "Found log directory:", "Found log directories:")
	if first != nil {
		fmt.Fprintf(out, "Found metadata: %s\n\n", describeProperties(first))
	}
	printList(out, slices.Compact(problems), "Found problem:", "Found problems:")
	return len(problems) == 0
}

func printList(out io.Writer, lines []string, one, several string) {
	switch len(lines) {
	case 0:
		return
	case 1:
		fmt.Fprintln(out, one)
	default:
		fmt.Fprintln(out, several)
	}
	for _, l := range lines {
		fmt.Fprintf(out, "  %s\n", l)
	}
	fmt.Fprintln(out)
}

func readPropertiesForInfo(fsys vfs.FS, dir string) (p *logdir.Properties, problem string) {
	st, err := fsys.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, dir + " does not exist"
	case err != nil:
		return nil, fmt.Sprintf("Error loading %s: %v", dir, err)
	case !st.IsDir():
		return nil, dir + " is not a directory"
	}
	p, err = sidefile.LoadProperties(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, dir + " is not formatted."
	case err != nil:
		return nil, fmt.Sprintf("Error loading %s: %v", filepath.Join(dir, "meta.properties"), err)
	}
	return p, ""
}

func describeProperties(p *logdir.Properties) string {
	var parts []string
	if p.ClusterID != "" {
		parts = append(parts, "cluster.id="+p.ClusterID)
	}
	if p.DirectoryID != "" {
		parts = append(parts, "directory.id="+p.DirectoryID)
	}
	key := "node.id"
	if p.Version == 0 {
		key = "broker.id"
	}
	parts = append(parts, fmt.Sprintf("%s=%d", key, p.NodeID))
	slices.Sort(parts)
	return fmt.Sprintf("{%s, version=%d}", strings.Join(parts, ", "), p.Version)
}
