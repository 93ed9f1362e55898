package explorer

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"sync"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// watchedDisk is the disk as one process of a node sees it. It checks each operation that can take records
// out of a log. Faults change the disk underneath, so all that passes through here is the node's own doing.
type watchedDisk struct {
	vfs.FS
	files *vfs.Mem
	run   *run
	node  *clustertest.Node
	mu    sync.Mutex // held during a checked operation
	// swaps has a logChange for each topic whose folder is between the two renames of a swap. It outlasts the
	// process.
	swaps *sync.Map
}

// watchDisk returns a node's clustertest.Node.WrapDisk.
func (r *run) watchDisk(n *clustertest.Node) func(*vfs.Mem) vfs.FS {
	swaps := new(sync.Map)
	return func(files *vfs.Mem) vfs.FS {
		return &watchedDisk{FS: files, files: files, run: r, node: n, swaps: swaps}
	}
}

// check performs an operation that may remove or overwrite the named files or folders.
func (d *watchedDisk) check(description string, operation func() error, names ...string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var changes []logChange
	for _, name := range names {
		change := logChange{node: d.node, disk: d.files, description: description}
		if topic := topicOfFolder(name); topic != "" {
			change.topic, change.wholeFolder = topic, true
			change.replacements = foldersBeside(d.files, name)
			change.records = recordsIn(d.files, filesIn(d.files, name, ".log")...)
		} else if topic := topicOfFolder(path.Dir(name)); topic != "" && isSegment(name) {
			change.topic = topic
			change.records = recordsIn(d.files, name)
		}
		if len(change.records) > 0 {
			changes = append(changes, change)
		}
	}
	err := operation()
	for _, change := range changes {
		d.run.checkCopiesKept(change)
		if len(change.replacements) > 0 {
			d.swaps.Store(change.topic, change)
		}
	}
	for _, name := range names {
		d.checkFinishedSwap(topicOfFolder(name))
	}
	return err
}

// checkFinishedSwap requires the old folder's records as soon as a topic has a folder again.
func (d *watchedDisk) checkFinishedSwap(topic string) {
	pending, swapping := d.swaps.Load(topic)
	if !swapping {
		return
	}
	folder := partitionDir(d.files, topic)
	if _, err := d.files.Stat(folder); err != nil || topicOfFolder(folder) == "" {
		return
	}
	d.swaps.Delete(topic)
	if change := pending.(logChange); change.disk == d.files { // Otherwise a fault has changed the disk since.
		change.replacements = nil
		d.run.checkCopiesKept(change)
	}
}

func (d *watchedDisk) MkdirAll(name string, perm fs.FileMode) error {
	err := d.FS.MkdirAll(name, perm)
	d.checkFinishedSwap(topicOfFolder(name))
	return err
}

func (d *watchedDisk) Rename(from, to string) error {
	d.run.checkOrdinaryRename(d.node, d.files, from, to)
	return d.check("renames "+from+" to "+to, func() error { return d.FS.Rename(from, to) }, from, to)
}

func (d *watchedDisk) Remove(name string) error {
	return d.check("removes "+name, func() error { return d.FS.Remove(name) }, name)
}

func (d *watchedDisk) RemoveAll(name string) error {
	return d.check("removes "+name, func() error { return d.FS.RemoveAll(name) }, name)
}

func (d *watchedDisk) OpenFile(name string, flag int, perm fs.FileMode) (file vfs.File, err error) {
	open := func() error {
		file, err = d.FS.OpenFile(name, flag, perm)
		return err
	}
	if flag&os.O_TRUNC != 0 {
		err = d.check("empties "+name, open, name)
	} else {
		err = open()
	}
	if err != nil || !isSegment(name) {
		return file, err
	}
	return &watchedSegment{File: file, disk: d, name: name}, nil
}

type watchedSegment struct {
	vfs.File
	disk *watchedDisk
	name string
}

func (f *watchedSegment) Truncate(size int64) error {
	description := fmt.Sprintf("truncates %s to %d bytes", f.name, size)
	return f.disk.check(description, func() error { return f.File.Truncate(size) }, f.name)
}

func (f *watchedSegment) WriteAt(p []byte, at int64) (n int, err error) {
	if info, err := f.Stat(); err == nil && at >= info.Size() {
		return f.File.WriteAt(p, at)
	}
	err = f.disk.check(fmt.Sprintf("overwrites %s at position %d", f.name, at), func() error {
		n, err = f.File.WriteAt(p, at)
		return err
	}, f.name)
	return n, err
}
