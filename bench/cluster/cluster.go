//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// cluster is a set of processes on loopback, each both broker and controller.
type cluster struct {
	kind    string
	command string
	tool    string  // Kalda's binary, whichever the servers are
	nodes   []*node // by node id
	topics  int     // created so far

	zooKeeper *node // only in ZooKeeper mode
	security  security
	hasACLs   bool
}

type node struct {
	addr    string
	tls     *tls.Config // nil: plaintext
	path    string      // of its data; its configuration and log add a suffix
	process *os.Process
	exited  chan struct{}
}

// serverProperties leaves everything at its default, except that deleted data leaves the disk soon.
const serverProperties = `process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://%s,CONTROLLER://%s
log.dirs=%s
log.retention.check.interval.ms=10000
log.segment.delete.delay.ms=100
%s`

// newCluster configures and formats the nodes.
func newCluster(ctx context.Context, o *options, kind string, r row) (_ *cluster, err error) {
	if kind == kaldaZK || kind == apacheZK {
		return newZooKeeperCluster(ctx, o, kind, r.nodes)
	}
	c, port := &cluster{kind: kind, command: o.kalda, tool: o.kalda, security: r.security}, o.port
	if kind == apache {
		c.command, port = o.apache, port+10
	}
	var client *tls.Config
	size, secured := r.nodes, ""
	if c.hasACLs = r.security == withACLs && (kind == kalda || o.baseline == ""); c.hasACLs {
		secured = authorizerProperties
	} else if r.security == withTLS {
		if secured, client, err = newCertificate(); err != nil {
			return nil, err
		}
	}
	addr := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	var voters []string
	for id := range size {
		voters = append(voters, fmt.Sprint(id, "@", addr(size+id)))
	}
	for id := range size {
		n := &node{addr: addr(id), tls: client, path: filepath.Join(o.dir, fmt.Sprint(kind, "-", id))}
		text := fmt.Appendf(nil, serverProperties,
			id, strings.Join(voters, ","), n.addr, addr(size+id), n.path, secured+o.properties)
		if err := os.WriteFile(n.path+".properties", text, 0o600); err != nil {
			return nil, err
		}
		if err := n.format(ctx, c.command); err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, n)
	}
	return c, nil
}

func (n *node) format(ctx context.Context, command string) error {
	out, err := exec.CommandContext(ctx, command,
		"kafka-storage", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", n.path+".properties").CombinedOutput()
	if err != nil {
		return fmt.Errorf("formatting %s: %w\n%s", n.path, err, out)
	}
	return nil
}

// start starts the nodes that are down, and waits until every node lists all of them.
func (c *cluster) start(ctx context.Context) error {
	for id, n := range c.nodes {
		if n.process != nil {
			continue
		}
		if err := n.start(ctx, c.command, "server"); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "# %s node %d: %s, process %d\n", c.kind, id, n.addr, n.process.Pid)
	}
	return c.retry(ctx, func() error {
		for id, n := range c.nodes {
			m, err := n.metadata(ctx)
			if err != nil {
				return err
			}
			if len(m.Brokers) != len(c.nodes) {
				return fmt.Errorf("node %d lists %d brokers", id, len(m.Brokers))
			}
		}
		return nil
	})
}

func (n *node) start(ctx context.Context, command, role string) error {
	log, err := os.OpenFile(n.path+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.CommandContext(context.WithoutCancel(ctx), command, role, n.path+".properties")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	n.process, n.exited = cmd.Process, make(chan struct{})
	go func() {
		_ = cmd.Wait() // its log says why
		close(n.exited)
	}()
	return nil
}

func (n *node) kill() {
	if n.process != nil {
		_ = n.process.Kill() // it may have exited by itself
		<-n.exited
		n.process, n.exited = nil, nil
	}
}

// remove kills the nodes and deletes their data.
func (c *cluster) remove() {
	if c.zooKeeper != nil {
		c.nodes = append(c.nodes, c.zooKeeper)
	}
	for _, n := range c.nodes {
		n.kill()
	}
	for _, n := range c.nodes {
		if err := os.RemoveAll(n.path); err != nil {
			fmt.Fprintln(os.Stderr, "cluster:", err)
		}
	}
}

// retry calls try until it succeeds, a node exits, or three minutes have passed.
func (c *cluster) retry(ctx context.Context, try func() error) error {
	return c.retryEvery(ctx, 50*time.Millisecond, try)
}

func (c *cluster) retryEvery(ctx context.Context, pause time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for err := try(); err != nil; err = try() {
		for id, n := range c.nodes {
			select {
			case <-n.exited:
				return fmt.Errorf("node %d exited", id)
			default:
			}
		}
		if ended := sleep(ctx, pause); ended != nil {
			return errors.Join(err, ended)
		}
	}
	return nil
}

// sleep waits for d, or returns why ctx ended earlier.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}
