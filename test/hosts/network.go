// Package hosts gives each server of a test a machine of its own: a network namespace, a boot id, and an ext4
// file system on a loop device. The test and its clients sit on the bridge between the hosts. All of this exists
// only in the private namespaces that Rerun makes. It needs root on Linux.
package hosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Subnet is the first three numbers of every address. The bridge has the number 1.
const Subnet = "10.77.0"

// workVariable passes the work folder to the copy of the test that runs in the namespaces.
const workVariable = "KALDA_HOSTS_WORK"

// Inside reports whether Rerun started this process.
func Inside() bool { return os.Getpid() == 1 && os.Getenv(workVariable) != "" }

// Rerun runs the same test, with further flags, in new network, mount and PID namespaces. Its hosts, firewall
// rules, disks and processes vanish with it.
func Rerun(e *suite.Env, flags ...string) error {
	if os.Geteuid() != 0 {
		return errors.New("this suite needs root on Linux, for namespaces and loop devices")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	unshare := []string{"unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc", self}
	sameTest := []string{"-test.run=^" + e.T.Name() + "$", "-kalda=" + e.Kalda}
	variables := []string{workVariable + "=" + e.Work, "TMPDIR=" + e.Work}
	args := slices.Concat(unshare, os.Args[1:], sameTest, flags)
	return launch.Command(e.Ctx, "", variables, e.Out, args...).Run()
}

// CreateNetwork is the first step of a test that Rerun started. It also makes the namespace's mounts shared, so
// that unmounting a disk reaches the other hosts.
func CreateNetwork(e *suite.Env) error {
	if !Inside() {
		return errors.New("the test does not run in its own namespaces")
	}
	e.Work = os.Getenv(workVariable)
	e.Keep = true // The outer test removes the folder, when the disks are unmounted.
	return Script(e.Work, `mount --make-rshared /
		mount -t tmpfs tmpfs /run
		ip link set lo up
		ip link add name switch address 02:00:00:00:00:01 up type bridge
		ip address add %s.1/24 dev switch`, Subnet)
}

// Create connects a host to a port of the bridge, and makes the process run there. The host's network namespace
// is named after its address.
func Create(p *launch.Process, address string, port int) error {
	p.Wrapper = []string{
		"ip", "netns", "exec", address, "sh", "-ec",
		`mount --bind boot_id /proc/sys/kernel/random/boot_id; exec "$@"`, "sh",
	}
	return Script(p.Dir, `ip netns add %[1]s
		ip link add name port%[2]d up master switch type veth peer name eth0 netns %[1]s
		ip -n %[1]s address add %[1]s/24 dev eth0
		ip -n %[1]s link set eth0 up
		ip -n %[1]s link set lo up`, address, port)
}

// Script runs shell commands in a folder, and stops at the first that fails. It runs to its end even after an
// interrupt, so that no fault is left half applied.
func Script(dir, format string, args ...any) error {
	return (&launch.Env{Ctx: context.Background()}).Run(dir, nil, "sh", "-ec", fmt.Sprintf(format, args...))
}
