//go:build processes

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Each node of the chaos suite has a host of its own: a network namespace with a firewall, a boot id, and an
// ext4 file system on a loop device. The clients sit on the bridge between the hosts.
const (
	chaosSubnet = "10.77.0"
	chaosPort   = 9092
	diskBytes   = 256 << 20
)

// script runs shell commands in a folder, and stops at the first that fails. It runs to its end even after an
// interrupt, so that no fault is left half applied.
func script(dir, format string, args ...any) error {
	return (&launch.Env{Ctx: context.Background()}).Run(dir, nil, "sh", "-ec", fmt.Sprintf(format, args...))
}

// createNetwork also makes the namespace's mounts shared, so that unmounting a disk reaches the other hosts.
func createNetwork(e *suite.Env) error {
	return script(e.Work, `mount --make-rshared /
		mount -t tmpfs tmpfs /run
		ip link set lo up
		ip link add name switch up type bridge
		ip address add %s.1/24 dev switch`, chaosSubnet)
}

func createHost(n *launch.Kafka) error {
	n.Wrapper = []string{
		"ip", "netns", "exec", n.Host, "sh", "-ec",
		`mount --bind boot_id /proc/sys/kernel/random/boot_id; exec "$@"`, "sh",
	}
	return script(n.Dir, `ip netns add %[1]s
		ip link add name port%[2]d up master switch type veth peer name eth0 netns %[1]s
		ip -n %[1]s address add %[1]s/24 dev eth0
		ip -n %[1]s link set eth0 up
		ip -n %[1]s link set lo up
		ip netns exec %[1]s nft 'add table ip chaos; add chain ip chaos input { type filter hook input priority 0; }'`,
		n.Host, n.ID)
}

// dropPackets makes the host discard the incoming packets that match an nftables expression.
func dropPackets(n *launch.Kafka, match string) error {
	return script(n.Dir, "ip netns exec %s nft add rule ip chaos input %s drop", n.Host, match)
}

func dropNothing(n *launch.Kafka) error {
	return script(n.Dir, "ip netns exec %s nft flush chain ip chaos input", n.Host)
}

// createDisk gives the node an empty file system.
func createDisk(n *launch.Kafka) error {
	err := script(n.Dir,
		"mkdir -p data; rm -f disk.img; truncate -s %d disk.img; mkfs.ext4 -q -m 0 -b 4096 disk.img", diskBytes)
	if err != nil {
		return err
	}
	return errors.Join(boot(n), os.Remove(filepath.Join(n.Data, "lost+found")))
}

func boot(n *launch.Kafka) error {
	return script(n.Dir, "cat /proc/sys/kernel/random/uuid >boot_id; mount -o loop disk.img data")
}

func unmount(n *launch.Kafka) error { return script(n.Dir, "umount data") }

// openDisk opens the root of the node's file system. It makes sure that this is the suite's own small disk,
// because the faults would be disastrous on the file system underneath.
func openDisk(n *launch.Kafka) (*os.File, error) {
	root, err := os.Open(n.Data)
	if err != nil {
		return nil, err
	}
	var own, parent unix.Stat_t
	err = errors.Join(unix.Fstat(int(root.Fd()), &own), unix.Stat(n.Dir, &parent))
	if err != nil || own.Dev == parent.Dev {
		return nil, errors.Join(fmt.Errorf("%s is not a mounted disk", n.Data), err, root.Close())
	}
	return root, nil
}

// Linux's ioctl requests for a file system.
const (
	freezeDisk   = 0xc0045877 // FIFREEZE: writes block
	thawDisk     = 0xc0045878 // FITHAW
	shutDownDisk = 0x8004587d // EXT4_IOC_SHUTDOWN: nothing more reaches the device, and I/O fails
)

func controlDisk(n *launch.Kafka, request uint) error {
	const withoutFlush = 2 // EXT4_GOING_FLAGS_NOLOGFLUSH; the other requests take no argument
	root, err := openDisk(n)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), request, withoutFlush), root.Close())
}

func ballast(n *launch.Kafka) string { return filepath.Join(n.Data, "ballast") }

func fillDisk(n *launch.Kafka) error {
	root, err := openDisk(n)
	if err != nil {
		return err
	}
	// On ext4, an allocation that runs out of space keeps what it got.
	return errors.Join(script(n.Dir, "fallocate -l %d data/ballast || test -s data/ballast", diskBytes),
		root.Close())
}
