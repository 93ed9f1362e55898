//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kalda/kalda/bench/slow"
	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/launch"
)

// cluster is a set of nodes on this machine.
type cluster struct {
	kind   string
	nodes  []*node // by node id, which starts at 1 in the cluster of kalda init and otherwise at 0
	topics int     // created so far

	fleetTopics int    // that exist
	initDir     string // what kalda init wrote, if the nodes use it

	zooKeeper *launch.ZooKeeper // only in ZooKeeper mode
	security  security
	hasACLs   bool
	settings  string // from options.settings

	machine       *slow.Machine
	delayed       bool  // The nodes reach each other over the machine's link.
	retainedBytes int64 // of a bulk load, over all replicas

	// For the current row.
	conditions      slow.Conditions
	java            *javaClients
	flushEveryWrite bool // new topics get flush.messages=1, which needs no restart of warm nodes
	pendingWarmUp   *warmUp
	lastTimes       steadyTimes // of the latest measurement, if its load was a fixedRate

	warmedBy map[string]string // row and outcome of each load's warm-up, since a node last started
}

type node struct {
	*launch.Kafka
	addr  string
	tls   *tls.Config    // nil: plaintext
	login sasl.Mechanism // nil: none
}

// serverProperties leave everything at its default, except that deleted data leaves the disk soon.
const serverProperties = "log.retention.check.interval.ms=10000\nlog.segment.delete.delay.ms=100\n"

// newNodes describes the nodes of one side.
func newNodes(o *options, kind string, size int) (nodes []*node) {
	for id := range size {
		k := o.env.NewKafka(fmt.Sprint(kind, "-", id), launch.Kalda, id)
		k.StopLimit = 10 * time.Minute
		switch {
		case o.isApache(kind):
			k.Kind, k.Release, k.JVM = launch.Apache, o.apache, cmp.Or(os.Getenv("HEAP"), launch.FullJVM)
		case kind == apache || kind == apacheZK:
			k.Binary = o.baseline
		case kind == earlier:
			k.Binary = o.earlier
		}
		nodes = append(nodes, &node{Kafka: k, addr: k.Address()})
	}
	return nodes
}

// newCluster configures and formats the nodes.
func newCluster(o *options, kind string, r row) (_ *cluster, err error) {
	c := &cluster{kind: kind, nodes: newNodes(o, kind, r.nodes), security: r.security}
	c.settings, c.warmedBy = o.settings(kind, r), map[string]string{}
	c.machine, c.delayed, c.retainedBytes = o.machine, r.delayed, int64(o.retainedGB*1e9)
	if kind == kaldaZK || kind == apacheZK {
		return c, c.useZooKeeper(o)
	}
	if r.security == withInit {
		return c, c.useInit(o)
	}
	var client *tls.Config
	secured := ""
	c.hasACLs = r.security == withACLs && (kind != apache || o.baseline == "")
	if c.hasACLs {
		secured = authorizerProperties
	} else if r.security == withTLS {
		if secured, client, err = newCertificate(); err != nil {
			return nil, err
		}
	}
	quorum := "controller.quorum.voters=" + launch.List(c.nodes, (*node).Voter) + "\n"
	if r.nodes == 1 {
		quorum += launch.OneReplica
	}
	return c, launch.Each(c.nodes, func(n *node) error {
		n.tls = client
		settings := quorum + serverProperties + secured
		if c.delayed {
			settings += c.farListeners(n)
		}
		return errors.Join(n.ConfigureKRaft(settings+c.settings), n.Format())
	})
}

func (c *cluster) node(id int32) *node { return c.nodes[int(id)-c.nodes[0].ID] }

// start starts the nodes that are down, and waits until every node lists all of them.
func (c *cluster) start(ctx context.Context) error {
	for _, n := range c.nodes {
		if n.Running() {
			continue
		}
		if err := errors.Join(n.Crashed(), n.Launch()); err != nil {
			return err
		}
		clear(c.warmedBy)
		fmt.Fprintf(os.Stderr, "# %s node %d: %s, process %d\n", c.kind, n.ID, n.addr, n.Pid())
	}
	return c.retry(ctx, func() error {
		for _, n := range c.nodes {
			m, err := n.metadata(ctx)
			if err != nil {
				return err
			}
			if len(m.Brokers) != len(c.nodes) {
				return fmt.Errorf("node %d lists %d brokers", n.ID, len(m.Brokers))
			}
		}
		return nil
	})
}

// remove kills the servers and deletes their data.
func (c *cluster) remove() {
	var err error
	for _, n := range c.nodes {
		_ = n.Kill() // It may be down already.
		err = errors.Join(err, os.RemoveAll(n.Data))
	}
	if c.initDir != "" {
		err = errors.Join(err, os.RemoveAll(c.initDir))
	}
	if c.zooKeeper != nil {
		err = errors.Join(err, c.zooKeeper.Kill(), os.RemoveAll(c.zooKeeper.Data))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
	}
}

// retry calls try until it succeeds, a node exits, or three minutes have passed.
func (c *cluster) retry(ctx context.Context, try func() error) error {
	return c.retryEvery(ctx, 50*time.Millisecond, try)
}

// retryEvery does not lengthen its pause as launch.Poll does, because it also times a start.
func (c *cluster) retryEvery(ctx context.Context, pause time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for err := try(); err != nil; err = try() {
		for _, n := range c.nodes {
			if err := n.Crashed(); err != nil {
				return err
			}
		}
		if !clock.Sleep(ctx.Done(), pause) {
			return errors.Join(err, context.Cause(ctx))
		}
	}
	return nil
}
