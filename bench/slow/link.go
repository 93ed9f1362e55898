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

	"golang.org/x/sys/unix"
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
address add ` + LinkHost + `/32 dev far
link set far up txqueuelen 10000 mtu 9000
route add ` + FarHost + ` dev far congctl reno
`

// The layout of what the device reads and writes: a virtio header, and then an IP packet.
const (
	ipStart       = 10
	sourceAt      = ipStart + 12
	destinationAt = ipStart + 16
	maxFrame      = ipStart + 64<<10
)

// startLink makes FarHost reachable. It delays packets and not bytes, so TCP's windows act as on a real link.
func startLink(oneWay *delay) error {
	device, err := openDevice()
	if err != nil {
		return fmt.Errorf("creating a TUN device: %w", err)
	}
	ip := exec.CommandContext(context.Background(), "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(linkSetUp)
	if out, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("configuring the link: %w: %s", err, out)
	}
	go reflectPackets(device, oneWay)
	// A connection must not inherit what another has learned. The setting belongs to the namespace.
	return os.WriteFile("/proc/sys/net/ipv4/tcp_no_metrics_save", []byte("1"), 0)
}

// openDevice offloads checksums and segmentation, as a network card does. Nobody has to do either.
func openDevice() (int, error) {
	request, err := unix.NewIfreq("far")
	if err != nil {
		return 0, err
	}
	device, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(device, unix.TUNSETIFF, request); err != nil {
		return 0, err
	}
	return device, unix.IoctlSetInt(device, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4)
}

// reflectPackets returns each IPv4 packet with its addresses swapped, which changes no checksum.
func reflectPackets(device int, oneWay *delay) {
	free := make(chan []byte, maxDelayed+2) // Each of the two goroutines holds one more.
	send := delayLine(oneWay, func(frame []byte) {
		_, _ = unix.Write(device, frame) // TCP repeats a lost packet.
		free <- frame[:maxFrame]
	})
	for {
		if len(free) == 0 {
			free <- make([]byte, maxFrame)
		}
		frame := <-free
		n, err := unix.Read(device, frame)
		if err != nil && !errors.Is(err, unix.EINTR) {
			log.Fatal("reading from the link: ", err)
		}
		if n < destinationAt+4 || frame[ipStart]>>4 != 4 {
			continue
		}
		source, destination := (*[4]byte)(frame[sourceAt:]), (*[4]byte)(frame[destinationAt:])
		*source, *destination = *destination, *source
		send(frame[:n])
	}
}
