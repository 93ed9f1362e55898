package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const migrationProperties = `authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:ANONYMOUS
password.encoder.secret=a secret
transaction.max.timeout.ms=3600000
`

// migration converts a cluster to KRaft and back. Around each conversion the clients are killed, so that what
// the cluster holds can be compared exactly; their history is checked over the whole run.
type migration struct {
	*mixedCluster
	before census
	open   *kgo.Client // has a transaction open during the conversion
}

func (e *env) migrateApache(out io.Writer) error { return e.migrate(out, "migrate-28", "apache") }
func (e *env) migrateKalda(out io.Writer) error  { return e.migrate(out, "migrate-kalda", "kalda") }

func (e *env) migrate(out io.Writer, name, kind string) error {
	cluster, err := e.newZKModeCluster(name, kind, "2.8", migrationProperties)
	if err != nil {
		return err
	}
	defer cluster.close()
	m, c, ok := &migration{mixedCluster: cluster}, &checks{out: out}, true
	check := func(name string, body func() error) { ok = ok && c.check(name, body) }
	forward := []string{"--controllers", m.list((*node).voter)}

	check("three "+kind+" brokers serve the workload in ZooKeeper mode", func() error { return m.start(false) })
	check("running brokers are refused", func() error { return m.refused(forward...) })
	check("configs, quotas, ACLs and credentials are added", func() error { return m.changeAndStop("first") })
	check("the dry run passes", func() error { return m.convert(m.nodes, append(forward, "--dry-run")...) })
	check("the first host is converted", func() error { return m.convert(m.nodes[:1], forward...) })
	check("no broker starts in ZooKeeper mode", func() error { return each(m.nodes[:2], (*node).failsToStart) })
	check("the other hosts are converted", func() error { return m.convert(m.nodes[1:]) })
	if !e.short {
		check("a copy starts whole under Apache 4.4", m.copyUnderApache)
	}
	check("the cluster starts whole under Kalda in KRaft mode", func() error { return m.resume("kalda", true) })
	check("running nodes are refused", func() error { return m.refused("--to", "zookeeper") })
	check("more is added under KRaft", func() error { return m.changeAndStop("second") })
	check("the hosts are converted back", func() error { return m.convert(m.nodes, "--to", "zookeeper") })
	check("no node starts in KRaft mode", func() error {
		if !e.short {
			m.nodes[1].kind, m.nodes[1].jars = "apache", ""
		}
		return each(m.nodes[:2], (*node).failsToStart)
	})
	check("the cluster starts whole under "+kind+" in ZooKeeper mode", func() error { return m.resume(kind, false) })
	if ok {
		m.verify(c)
	}
	return c.finish()
}

// convert runs the command once for each node, as on separate hosts.
func (m *migration) convert(nodes []*node, flags ...string) error {
	for _, n := range nodes {
		if err := m.e.sh(n.dir, nil, append([]string{m.e.kalda, "migrate", "server.properties"}, flags...)...); err != nil {
			return err
		}
	}
	return nil
}

func (m *migration) refused(flags ...string) error {
	err := m.convert(m.nodes, flags...)
	if err == nil || !strings.Contains(err.Error(), "is running") {
		return errors.Join(errors.New("the command did not name a running broker"), err)
	}
	return nil
}

func (n *node) failsToStart() error {
	if err := n.launch(); err != nil {
		return err
	}
	n.stopped = true
	select {
	case <-n.done:
	case <-time.After(awaitLimit / 2):
	}
	if !n.ended() || n.err == nil {
		return fmt.Errorf("node %d did not fail:\n%s", n.id, n.lastLog())
	}
	return n.log.Close()
}

// changeAndStop adds metadata of every kind, opens a transaction, takes the census and stops the nodes.
func (m *migration) changeAndStop(name string) (err error) {
	m.stopClients()
	if err := m.await(func() error { return m.addMetadata(name) }); err != nil {
		return err
	}
	if m.open, err = kgo.NewClient(kgo.SeedBrokers(m.nodes[0].address()), kgo.TransactionalID(name),
		kgo.TransactionTimeout(time.Hour), kgo.DefaultProduceTopic(name), kgo.ConsumeTopics(name),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(m.e.ctx, awaitLimit)
	defer cancel()
	if err := errors.Join(m.open.BeginTransaction(),
		m.open.ProduceSync(ctx, kgo.KeyStringRecord("key", "value")).FirstErr()); err != nil {
		return err
	}
	// Two equal counts in a row show that the killed clients' transactions have ended.
	err = m.await(func() error {
		now, err := m.takeCensus()
		err, m.before = errors.Join(err, now.follows(m.before)), now
		return err
	})
	for _, n := range m.nodes {
		err = errors.Join(err, n.stop(syscall.SIGTERM), m.awaitUnregistered(n))
	}
	return err
}

// startsWhole launches the nodes and waits until they hold what the census says.
func (w *workload) startsWhole(before census) error {
	if err := each(w.nodes, (*node).launch); err != nil {
		return err
	}
	if err := w.await(w.inSync); err != nil {
		return err
	}
	var now census
	err := w.await(func() (err error) {
		now, err = w.takeCensus()
		return err
	})
	return errors.Join(err, now.follows(before))
}

func (m *migration) resume(kind string, kraft bool) error {
	defer m.open.Close()
	for _, n := range m.nodes {
		n.kind, n.jars, n.converted = kind, "kafka-2.8", kraft
	}
	if err := m.startsWhole(m.before); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(m.e.ctx, awaitLimit)
	defer cancel()
	if err := m.open.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("the open transaction cannot commit: %w", err)
	}
	if fetches := m.open.PollFetches(ctx); fetches.NumRecords() != 1 {
		return errors.Join(fmt.Errorf("the open transaction has %d records", fetches.NumRecords()), fetches.Err())
	}
	if err := m.collect(); err != nil {
		return err
	}
	for _, client := range m.clients {
		client.quit = false
		if err := client.work(); err != nil {
			return err
		}
	}
	return m.awaitProgress()
}

// copyUnderApache runs the copy at other addresses, so that no client of the original reaches it.
func (m *migration) copyUnderApache() error {
	clone := &workload{cluster: m.e.newCluster(filepath.Base(m.dir)+"-copy", "apache", "127.0.1", m.nodes[0].port)}
	defer clone.close()
	for i, n := range clone.nodes {
		original := m.nodes[i]
		original.converted = true
		text, err := os.ReadFile(original.properties())
		moved := strings.NewReplacer("127.0.0.", "127.0.1.", original.dir, n.dir).Replace(string(text))
		if err := errors.Join(err, os.CopyFS(n.data(), os.DirFS(original.data())),
			os.WriteFile(n.properties(), []byte(moved), 0o644)); err != nil {
			return err
		}
	}
	return clone.startsWhole(m.before)
}
