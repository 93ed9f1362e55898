//go:build processes

package chaos

import (
	"errors"
	"path/filepath"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
)

// Each node of the chaos suite has a host of its own, with a firewall.
const (
	chaosSubnet = hosts.Subnet
	chaosPort   = 9092
	diskBytes   = 256 << 20
)

func createHost(n *launch.Kafka) error {
	if err := hosts.Create(n.Process, n.Host, n.ID); err != nil {
		return err
	}
	const firewall = "add table ip chaos; add chain ip chaos input { type filter hook input priority 0; }"
	return hosts.Script(n.Dir, "ip netns exec %s nft '%s'", n.Host, firewall)
}

// dropPackets makes the host discard the incoming packets that match an nftables expression.
func dropPackets(n *launch.Kafka, match string) error {
	return hosts.Script(n.Dir, "ip netns exec %s nft add rule ip chaos input %s drop", n.Host, match)
}

func dropNothing(n *launch.Kafka) error {
	return hosts.Script(n.Dir, "ip netns exec %s nft flush chain ip chaos input", n.Host)
}

func boot(n *launch.Kafka) error { return hosts.Boot(n.Process) }

func unmount(n *launch.Kafka) error { return hosts.Unmount(n.Process) }

func controlDisk(n *launch.Kafka, request uint) error { return hosts.ControlDisk(n.Process, request) }

func ballast(n *launch.Kafka) string { return filepath.Join(n.Data, "ballast") }

func fillDisk(n *launch.Kafka) error {
	root, err := hosts.OpenDisk(n.Process)
	if err != nil {
		return err
	}
	// On ext4, an allocation that runs out of space keeps what it got.
	return errors.Join(hosts.Script(n.Dir, "fallocate -l %d data/ballast || test -s data/ballast", diskBytes),
		root.Close())
}
