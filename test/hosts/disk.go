package hosts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kalda/kalda/test/launch"
)

// CreateDisk gives a host an empty file system, at data in the process's folder.
func CreateDisk(p *launch.Process, bytes int) error {
	err := Script(p.Dir,
		"mkdir -p data; rm -f disk.img; truncate -s %d disk.img; mkfs.ext4 -q -m 0 -b 4096 disk.img", bytes)
	if err != nil {
		return err
	}
	return errors.Join(Boot(p), os.Remove(filepath.Join(p.Dir, "data", "lost+found")))
}

// Boot gives a host a new boot id, and mounts its disk.
func Boot(p *launch.Process) error {
	return Script(p.Dir, "cat /proc/sys/kernel/random/uuid >boot_id; mount -o loop disk.img data")
}

// Unmount unmounts a host's disk.
func Unmount(p *launch.Process) error { return Script(p.Dir, "umount data") }

// OpenDisk opens the root of a host's file system. It makes sure that this is the suite's own small disk,
// because the faults would be disastrous on the file system underneath.
func OpenDisk(p *launch.Process) (*os.File, error) {
	root, err := os.Open(filepath.Join(p.Dir, "data"))
	if err != nil {
		return nil, err
	}
	var own, parent unix.Stat_t
	err = errors.Join(unix.Fstat(int(root.Fd()), &own), unix.Stat(p.Dir, &parent))
	if err != nil || own.Dev == parent.Dev {
		return nil, errors.Join(fmt.Errorf("%s is not a mounted disk", root.Name()), err, root.Close())
	}
	return root, nil
}

// Linux's ioctl requests for a file system.
const (
	Freeze   = 0xc0045877 // FIFREEZE: writes block
	Thaw     = 0xc0045878 // FITHAW
	ShutDown = 0x8004587d // EXT4_IOC_SHUTDOWN: nothing more reaches the device, and I/O fails
)

// ControlDisk sends one of these requests to a host's file system.
func ControlDisk(p *launch.Process, request uint) error {
	const withoutFlush = 2 // EXT4_GOING_FLAGS_NOLOGFLUSH; the other requests take no argument
	root, err := OpenDisk(p)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), request, withoutFlush), root.Close())
}
