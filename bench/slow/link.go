//go:build linux

package slow

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// insideVariable is set in the environment of a program that has entered its namespace.
const insideVariable = "KALDA_BENCH_NAMESPACE"

// enterNamespace returns nil only in a new network namespace.
func enterNamespace() error {
	if os.Getenv(insideVariable) != "" {
		devices, err := net.Interfaces()
		for _, device := range devices {
			if device.Flags&net.FlagUp != 0 {
				return fmt.Errorf("%s is set, but the network namespace is in use", insideVariable)
			}
		}
		return err
	}
	unshare, errPath := exec.LookPath("unshare")
	self, errSelf := os.Executable()
	if err := errors.Join(errPath, errSelf); err != nil {
		return err
	}
	args := []string{unshare, "--net"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	args = append(append(args, self), os.Args[1:]...)
	return syscall.Exec(unshare, args, append(os.Environ(), insideVariable+"=1"))
}

// linkSetUp is input for "ip -batch". The link loses nothing, so congestion control only has to open the
// window. BBR and CUBIC remember a connection's shortest round trip, and would take a new delay for congestion.
const linkSetUp = `link set lo up
address add ` + FarHost + `/32 dev lo
route replace local ` + FarHost + ` dev lo table local src ` + FarHost + ` mtu 9000 congctl reno
`

// startLink makes FarHost reachable. It delays packets and not bytes, so TCP's windows act as on a real link.
// Both ends of a connection have that address, so one rule delays both directions.
func startLink(oneWay *delay) error {
	queue, err := openPacketQueue()
	if err != nil {
		return fmt.Errorf("opening a netfilter queue: %w", err)
	}
	ctx := context.Background()
	ip := exec.CommandContext(ctx, "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(linkSetUp)
	rule := exec.CommandContext(ctx, "iptables", "-A", "INPUT", "-d", FarHost, "-j", "NFQUEUE")
	for _, cmd := range []*exec.Cmd{ip, rule} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("configuring the link: %w: %s", err, out)
		}
	}
	release := delayLine(oneWay, queue.acceptUpTo)
	go func() { log.Fatal("reading from the link: ", queue.receive(release)) }()
	// A connection must not inherit what another has learned. The setting belongs to the namespace.
	return os.WriteFile("/proc/sys/net/ipv4/tcp_no_metrics_save", []byte("1"), 0)
}
