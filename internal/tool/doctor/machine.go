package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/health"
)

// baseOpenFiles is the number of files that a node needs for listeners, locks, checkpoints and the metadata
// log.
const baseOpenFiles = 64

// assumedConnections is the number of connections to plan for if max.connections is not set.
const assumedConnections = 4096

// checkOpenFileLimit compares the process's limit on open files with what the partitions and connections
// need.
func (x *examination) checkOpenFileLimit() {
	limit, err := x.host.OpenFileLimit()
	if errors.Is(err, errors.ErrUnsupported) {
		return
	}
	if err != nil {
		x.addFinding(Info, "limits", "RLIMIT_NOFILE", "cannot determine the limit on open files: "+err.Error(), "Check the limit with ulimit -n.")
		return
	}
	conns := uint64(assumedConnections)
	if max := x.cfg.Int(setting.MaxConnections); max > 0 && max < 1<<31-1 {
		conns = uint64(max)
	}
	// Each busy partition keeps one segment open. Logs may use at most half of the limit; beyond that, they must
	// close and reopen files. So the limit must be twice the number of partitions, and must also leave room for
	// the connections.
	need := uint64(x.partitionCount) + max(uint64(x.partitionCount), conns+baseOpenFiles)
	x.recordCheck(fmt.Sprintf("open files: %d allowed, %d partitions", limit, x.partitionCount),
		problemAt("limits", "RLIMIT_NOFILE"))
	advice := fmt.Sprintf("Raise the limit to at least %d with LimitNOFILE= in the systemd unit, nofile in /etc/security/limits.conf, or the container's --ulimit nofile=.", need)
	switch {
	case limit < baseOpenFiles:
		x.addFinding(Error, "limits", "RLIMIT_NOFILE",
			fmt.Sprintf("the limit of %d open files is too low to run a node", limit), advice)
	case limit < need:
		x.addFinding(Warning, "limits", "RLIMIT_NOFILE", fmt.Sprintf("the limit is %d open files, but %d partitions and %d connections need up to %d; with fewer, the node must keep reopening segment files and accepts fewer connections",
			limit, x.partitionCount, conns, need), advice)
	}
}

// checkMemoryLimit compares the memory that requests may use with kalda.memory.limit.
func (x *examination) checkMemoryLimit() {
	limit := x.cfg.Int64(setting.KaldaMemoryLimit)
	if limit <= 0 {
		return
	}
	if n := x.cfg.Int64(setting.QueuedMaxRequestBytes); n > limit/2 {
		x.addFinding(Warning, "limits", x.keyLocation("queued.max.request.bytes"),
			fmt.Sprintf("queued.max.request.bytes is %s, which is more than half of kalda.memory.limit (%s) and leaves too little for the rest of the node, so the node lowers it", formatBytes(uint64(n)), formatBytes(uint64(limit))),
			"Set queued.max.request.bytes to at most half of kalda.memory.limit, or remove it to get the default of a quarter.")
	}
	if n := int64(x.cfg.Int(setting.SocketRequestMaxBytes)); n > limit/2 {
		x.addFinding(Warning, "limits", x.keyLocation("socket.request.max.bytes"),
			fmt.Sprintf("socket.request.max.bytes is %s, but kalda.memory.limit is %s, and requests larger than half of that limit are refused", formatBytes(uint64(n)), formatBytes(uint64(limit))),
			"Raise kalda.memory.limit to twice the largest request, or lower socket.request.max.bytes.")
	}
}

// maxFileTimeSkew is how far a file's modification time may be ahead of the clock.
const maxFileTimeSkew = time.Minute

// checkClock reports a clock that is clearly wrong, or that no time service synchronizes.
func (x *examination) checkClock() {
	now := x.host.Now()
	if now.Year() < 2024 {
		x.addFinding(Error, "clock", "system clock", "the clock is wrong: it shows "+now.Format(time.DateTime)+", and retention and record timestamps depend on it",
			"Set the clock, and run a time service (chrony, systemd-timesyncd).")
	}
	ok, err := x.host.ClockSynced()
	if err == nil && !ok {
		x.addFinding(Info, "clock", "system clock", "the kernel reports that no time service synchronizes the clock (inside a container the kernel's report may be wrong)",
			"Run a time service (chrony, systemd-timesyncd) on the machine.")
	}
	// Even a finding of severity Info fails this check, because an unsynchronized clock is not known to be
	// right.
	x.recordCheck("clock", func(f Finding) bool { return f.Check == "clock" })
}

// checkFileTime reports a file whose modification time is in the future.
func (x *examination) checkFileTime(file string, t time.Time) {
	if d := t.Sub(x.host.Now()); d > maxFileTimeSkew {
		x.addFinding(Warning, "clock", file, fmt.Sprintf("the newest file's modification time is %s in the future: the clock was set back, or differs from the file server's", d.Round(time.Second)),
			"Correct the clock before you start the node, because time-based retention depends on it.")
	}
}

// Less than 1/lowInodesDivisor of free inodes is a warning.
const lowInodesDivisor = 20

// checkVolumes checks the file systems that hold the data directories.
func (x *examination) checkVolumes() {
	for _, dir := range x.dataDirs() {
		at, err := nearestExisting(x.host.FS.Stat, dir)
		if err != nil {
			continue // checkDataDirs reports it.
		}
		v, err := x.host.Volume(at)
		if errors.Is(err, errors.ErrUnsupported) {
			return
		}
		if err != nil {
			x.addFinding(Warning, "disk", dir, "cannot examine the directory's file system: "+err.Error(), "Check its free space with df.")
			continue
		}
		x.recordCheck(fmt.Sprintf("disk of %s: %s, %s of %s free", dir, v.Kind, formatBytes(v.Free), formatBytes(v.Total)),
			problemAt("disk", dir))
		x.checkFreeSpace(dir, &v)
		x.checkFileSystemKind(dir, &v)
	}
}

// dataDirs returns the node's log directories and its metadata directory.
func (x *examination) dataDirs() []string {
	dirs := slices.Clone(x.cfg.LogDirs)
	if !slices.Contains(dirs, x.cfg.MetadataLogDir) {
		dirs = append(dirs, x.cfg.MetadataLogDir)
	}
	return dirs
}

// nearestExisting returns dir if it exists, and otherwise its nearest ancestor that does.
func nearestExisting(stat func(string) (fs.FileInfo, error), dir string) (string, error) {
	for {
		_, err := stat(dir)
		up := filepath.Dir(dir)
		if err == nil || !errors.Is(err, fs.ErrNotExist) || up == dir {
			return dir, err
		}
		dir = up
	}
}

func (x *examination) checkFreeSpace(dir string, v *Volume) {
	disk := health.Disk{Path: dir, Total: int64(v.Total), Free: int64(v.Free)}
	if v.ReadOnly {
		x.addFinding(Error, "disk", dir, "the file system is mounted read-only", "Check dmesg first, because a disk error can cause this. Then remount the file system writable.")
	} else if f := disk.LowSpace(); f != nil {
		x.addHealth(*f)
	}
	if v.Inodes > 0 && v.FreeInodes < v.Inodes/lowInodesDivisor {
		x.addFinding(Warning, "disk", dir, fmt.Sprintf("only %d of %d inodes are free", v.FreeInodes, v.Inodes),
			"Delete unneeded files from this file system, or use fewer and larger segments.")
	}
}

func (x *examination) checkFileSystemKind(dir string, v *Volume) {
	switch v.Kind {
	case "nfs", "smb", "ceph", "9p", "afs", "lustre", "gfs2", "ocfs2", "fuse":
		x.addFinding(Warning, "disk", dir, "the directory is on a network file system ("+v.Kind+"), where locks, syncs and renames may be unreliable and every write waits for the network",
			"Use a local disk.")
	case "tmpfs", "ramfs":
		x.addFinding(Warning, "disk", dir, "the directory is in memory ("+v.Kind+"), so its data is lost when the machine restarts",
			"Use a disk, unless the data is meant to be temporary.")
	case "overlay":
		x.addFinding(Warning, "disk", dir, "the directory is in the container's writable layer (overlay), which is slow and is deleted with the container",
			"Mount a volume at this path.")
	}
}

func formatBytes(n uint64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	f, i := float64(n), 0
	for f >= 1024 && i < len(units)-1 {
		f, i = f/1024, i+1
	}
	if i == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", f, units[i])
}
