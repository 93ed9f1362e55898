package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/compat/history"
)

// chaosFault hits one node, or the cluster, and is over when inject returns. Each starts from a full ISR and
// takes the data of at most one replica, so none may lose an acknowledged record.
type chaosFault struct {
	name   string
	inject func(*chaos, *node) error
}

func kraftFaults() []chaosFault {
	return []chaosFault{
		{"metadata-tail", (*chaos).corruptMetadataTail},
		{"metadata-snapshot", (*chaos).corruptSnapshot},
	}
}

// chooseFaults returns the faults in a comma-separated list, or all of them.
func chooseFaults(names string, ofMode []chaosFault) ([]chaosFault, error) {
	all := []chaosFault{
		{"kill", func(c *chaos, n *node) error { return c.kill(n) }},
		{"kill-majority", func(c *chaos, n *node) error { return c.kill(c.others(n)...) }},
		{"kill-all", func(c *chaos, _ *node) error { return c.kill(c.nodes...) }},
		{"kill-controller", (*chaos).killController},
		{"kill-client", (*chaos).killClient},
		{"restart", (*chaos).restart},
		{"pause", (*chaos).pause},
		{"isolate", (*chaos).isolate},
		{"isolate-kill", (*chaos).isolateThenKill},
		{"cut-link", (*chaos).cutLink},
		{"one-way", (*chaos).oneWayPartition},
		{"power-loss", (*chaos).powerLoss},
		{"kill-all-power-loss", (*chaos).killAllWithPowerLoss},
		{"stalled-disk", (*chaos).stalledDisk},
		{"full-disk", (*chaos).fullDisk},
		{"failed-disk", (*chaos).failedDisk},
		{"wiped-disk", (*chaos).wipedDisk},
		{"damaged-log", (*chaos).damagedLog},
		{"duplicate-id", func(c *chaos, n *node) error { return c.strayBroker(n.id, clusterID) }},
		{"wrong-cluster", func(c *chaos,
			_ *node,
		) error {
			return c.strayBroker(clusterSize+1, "AAECAwQFBgcICQoLDA0ODw")
		}},
		{"reassign", (*chaos).reassign},
	}
	if all = append(all, ofMode...); names == "" {
		return all, nil
	}
	var chosen []chaosFault
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(f chaosFault) bool { return f.name == name })
		if i < 0 {
			return nil, fmt.Errorf("no fault is called %q", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// wait lets the fault last. The faults below list their steps as arguments of errors.Join, which runs them in
// order and undoes the fault even after an error.
func (c *chaos) wait() error {
	time.Sleep(c.hold)
	return c.e.ctx.Err()
}

func (c *chaos) kill(nodes ...*node) error {
	return errors.Join(each(nodes, (*node).kill), c.wait(), each(nodes, (*node).launch))
}

func (c *chaos) killController(asked *node) error {
	leader, err := c.activeController(asked)
	if err != nil {
		return err
	}
	return c.kill(leader)
}

func (c *chaos) killClient(*node) error {
	c.clients[c.random.IntN(len(c.clients))].kill()
	return nil
}

func (c *chaos) restart(n *node) error {
	return errors.Join(n.stop(syscall.SIGTERM), c.wait(), n.launch())
}

func (c *chaos) pause(n *node) error {
	return errors.Join(n.cmd.Process.Signal(syscall.SIGSTOP), c.wait(), n.cmd.Process.Signal(syscall.SIGCONT))
}

// partition cuts a node off from peers. Clients still reach every node.
func partition(n *node, peers ...*node) error {
	return each(peers, func(peer *node) error {
		return errors.Join(n.drop("ip saddr "+peer.host), peer.drop("ip saddr "+n.host))
	})
}

func (c *chaos) heal() error { return each(c.nodes, (*node).dropNothing) }

func (c *chaos) isolate(n *node) error {
	return errors.Join(partition(n, c.others(n)...), c.wait(),
		c.heal())
}

// isolateThenKill leaves a leader with records that nobody else has.
func (c *chaos) isolateThenKill(n *node) error {
	return errors.Join(partition(n, c.others(n)...), c.wait(), n.kill(), c.heal(), n.launch())
}

func (c *chaos) cutLink(n *node) error {
	return errors.Join(partition(n, c.others(n)[0]), c.wait(),
		c.heal())
}

// oneWayPartition drops either the requests to a node, or the responses to its own.
func (c *chaos) oneWayPartition(n *node) error {
	port := []string{"dport", "sport"}[c.random.IntN(2)]
	err := each(c.others(n), func(peer *node) error {
		return n.drop(fmt.Sprintf("ip saddr %s tcp %s %d-%d", peer.host, port, chaosPort, chaosPort+1))
	})
	return errors.Join(err, c.wait(), c.heal())
}

// powerLoss discards what the node had not synced. Its peers see silence, not closed connections.
func (c *chaos) powerLoss(n *node) error {
	return errors.Join(partition(n, c.others(n)...), n.kill(), n.controlDisk(shutDownDisk), n.unmount(),
		c.wait(),
		n.boot(), c.heal(), n.launch())
}

// killAllWithPowerLoss kills every node, and one loses power too. It comes back last, as the last member of
// each ISR, and must not be elected over the two that kept their data.
func (c *chaos) killAllWithPowerLoss(n *node) error {
	return errors.Join(each(c.nodes, (*node).kill), n.controlDisk(shutDownDisk), n.unmount(), n.boot(),
		each(c.others(n), (*node).launch), c.wait(), n.launch())
}

func (c *chaos) stalledDisk(n *node) error {
	return errors.Join(n.controlDisk(freezeDisk), c.wait(), n.controlDisk(thawDisk))
}

// fullDisk lets the node exit, as it may when it cannot write metadata. If it stays, it must recover.
func (c *chaos) fullDisk(n *node) error {
	n.stopped = true
	if err := errors.Join(n.fillDisk(), c.wait(), os.Remove(n.ballast())); err != nil {
		return err
	}
	if err := c.awaitProgress(); err != nil {
		return err
	}
	return c.awaitRecoveryOrExit(n, n.launch)
}

func (c *chaos) awaitRecoveryOrExit(n *node, onExit func() error) error {
	n.stopped = true
	err := c.await(func() error {
		if n.ended() {
			return nil
		}
		return c.inSync()
	})
	if n.stopped = false; err != nil || !n.ended() {
		return err
	}
	return onExit()
}

// failedDisk fails all I/O of a running node. The others must take over before its host is rebooted.
func (c *chaos) failedDisk(n *node) error {
	n.stopped = true
	err := errors.Join(n.controlDisk(shutDownDisk), c.awaitProgress())
	_ = n.kill() // it may have exited
	return errors.Join(err, n.unmount(), n.boot(), n.launch())
}

// wipedDisk waits for the others to have a leader: Raft is not safe if a voter that forgot its log votes.
func (c *chaos) wipedDisk(n *node) error {
	if err := errors.Join(n.kill(), n.unmount(), c.newDisk(n)); err != nil {
		return err
	}
	_, err := c.activeController(c.others(n)[0])
	return errors.Join(err, n.launch())
}

// damagedLog flips a byte in a partition's first batch. The node must fetch a good copy after its restart.
func (c *chaos) damagedLog(n *node) error {
	const firstRecord = 61 // the size of a batch header
	files, err := n.partitionFiles(fmt.Sprint(history.Plain, "-", c.random.IntN(clusterSize)), ".log")
	if err := errors.Join(err, n.kill()); err != nil {
		return err
	}
	data, err := os.ReadFile(files[0])
	if err != nil || len(data) <= firstRecord {
		return errors.Join(err, fmt.Errorf("%s has no batch", files[0]))
	}
	good := slices.Clone(data[:firstRecord+1])
	data[firstRecord] ^= 0xff
	if err := errors.Join(os.WriteFile(files[0], data, 0o644), n.launch()); err != nil {
		return err
	}
	return c.await(func() error {
		if data, err := os.ReadFile(files[0]); !bytes.HasPrefix(data, good) {
			return errors.Join(err, fmt.Errorf("%s was not repaired", files[0]))
		}
		return nil
	})
}

// corruptMetadata kills a node, changes its newest metadata file with a suffix, and starts it again.
func (c *chaos) corruptMetadata(n *node, suffix string,
	change func([]byte) []byte,
) (file string, old []byte, err error) {
	if err := n.kill(); err != nil {
		return "", nil, err
	}
	files, err := n.partitionFiles(metadataLog, suffix)
	if err != nil {
		return "", nil, err
	}
	file = files[len(files)-1]
	if old, err = os.ReadFile(file); err != nil {
		return "", nil, err
	}
	return file, old, errors.Join(os.WriteFile(file, change(slices.Clone(old)), 0o644), n.launch())
}

func (c *chaos) corruptMetadataTail(n *node) error {
	_, _, err := c.corruptMetadata(n, ".log", func(data []byte) []byte {
		return append(data, bytes.Repeat([]byte{0x5a}, 1+c.random.IntN(200))...)
	})
	return err
}

// corruptSnapshot accepts a node that recovers, or one that names the file and starts once that is restored.
func (c *chaos) corruptSnapshot(n *node) error {
	if err := c.await(func() error {
		_, err := n.partitionFiles(metadataLog, ".checkpoint")
		return err
	}); err != nil {
		return err
	}
	file, old, err := c.corruptMetadata(n, ".checkpoint", func(data []byte) []byte {
		data[len(data)/2] ^= 0xff
		return data
	})
	if err != nil {
		return err
	}
	return c.awaitRecoveryOrExit(n, func() error {
		if n.kind == "kalda" && !strings.Contains(n.lastLog(), filepath.Base(file)) {
			return fmt.Errorf("node %d exited without naming %s:\n%s", n.id, file, n.lastLog())
		}
		return errors.Join(os.WriteFile(file, old, 0o644), n.launch())
	})
}

// strayBroker starts a misconfigured broker, which the cluster must not admit.
func (c *chaos) strayBroker(id int, cluster string) error {
	n := &node{
		e: c.e, kind: c.e.node, id: id, dir: filepath.Join(c.dir, "stray"), host: chaosSubnet + ".1",
		port: chaosPort,
	}
	if err := errors.Join(os.RemoveAll(n.data()), c.prepareStray(n, cluster), n.launch()); err != nil {
		return err
	}
	time.Sleep(c.hold)
	view, err := c.nodes[id%clusterSize].metadata()
	_ = n.kill() // it may have exited
	if err == nil && slices.ContainsFunc(view.Brokers,
		func(b kmsg.MetadataResponseBroker) bool { return b.Host == n.host }) {
		err = fmt.Errorf("the stray broker was admitted as node %d", id)
	}
	return err
}

func (c *chaos) prepareStray(n *node, cluster string) error {
	if c.zkConnect != "" {
		return c.prepareZooKeeperStray(n, cluster)
	}
	properties := c.dynamicQuorum() + chaosTimeouts +
		"process.roles=broker\nlisteners=PLAINTEXT://" + n.address()
	return errors.Join(n.writeProperties(properties), n.format(cluster))
}

// reassign takes a partition of each topic away from a node, and gives it back as the preferred leader.
func (c *chaos) reassign(n *node) error {
	partition := c.random.Int32N(clusterSize)
	assign := func(nodes ...*node) error {
		var replicas []int32
		for _, replica := range nodes {
			replicas = append(replicas, int32(replica.id))
		}
		var plan kadm.AlterPartitionAssignmentsReq
		for _, topic := range []string{
			history.Plain, history.Transactional, "__consumer_offsets",
			"__transaction_state",
		} {
			plan.Assign(topic, partition, replicas)
		}
		return c.await(func() error {
			return n.withClient(func(ctx context.Context, client *kgo.Client) error {
				altered, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, plan)
				return errors.Join(err, altered.Error())
			})
		})
	}
	others := c.others(n)
	return errors.Join(assign(others...), c.wait(), assign(n, others[0], others[1]))
}
