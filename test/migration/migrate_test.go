//go:build processes

package migration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const migrationProperties = `authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:ANONYMOUS
password.encoder.secret=a secret
transaction.max.timeout.ms=3600000
`

// migration converts a cluster to KRaft and back. Around each conversion the clients are killed, so that what
// the cluster holds can be compared exactly; their history is checked over the whole run.
type migration struct {
	*cluster.Workload
	before          inventory
	openTransaction *kgo.Client // has a transaction open during the conversion
}

func TestMigrate(t *testing.T) {
	for _, kind := range []string{"apache", "kalda"} {
		t.Run(kind, func(t *testing.T) { suite.Must(t, migrate(suite.New(t), kind)) })
	}
}

func migrate(e *suite.Env, kind string) error {
	m, ok := &migration{Workload: newZKModeCluster(e, kind, "2.8", migrationProperties)}, true
	check := func(name string, body func() error) { ok = ok && e.Check(name, body) }
	forward := []string{"--controllers", launch.List(m.Nodes, (*launch.Kafka).Voter)}

	check("three "+kind+" brokers serve the workload in ZooKeeper mode", func() error { return m.Start(false) })
	check("running brokers are refused", func() error { return m.refused(forward...) })
	check("configs, quotas, ACLs and credentials are added", func() error { return m.changeAndStop("first") })
	check("the dry run passes", func() error { return m.convert(m.Nodes, append(forward, "--dry-run")...) })
	check("the first host is converted", func() error { return m.convert(m.Nodes[:1], forward...) })
	check("no broker starts in ZooKeeper mode", func() error { return launch.Each(m.Nodes[:2], failsToStart) })
	check("the other hosts are converted", func() error { return m.convert(m.Nodes[1:]) })
	if !testing.Short() {
		check("a copy starts whole under Apache 4.4", m.copyUnderApache)
	}
	check("the cluster starts whole under Kalda in KRaft mode", func() error { return m.resume("kalda", true) })
	check("running nodes are refused", func() error { return m.refused("--to", "zookeeper") })
	check("more is added under KRaft", func() error { return m.changeAndStop("second") })
	check("the hosts are converted back", func() error { return m.convert(m.Nodes, "--to", "zookeeper") })
	check("no node starts in KRaft mode", func() error {
		if !testing.Short() {
			m.Nodes[1].Kind, m.Nodes[1].Release = "apache", ""
		}
		return launch.Each(m.Nodes[:2], failsToStart)
	})
	check("the cluster starts whole under "+kind+" in ZooKeeper mode", func() error { return m.resume(kind, false) })
	if ok {
		m.Verify()
	}
	return nil
}

// convert runs the command once for each node, as on separate hosts.
func (m *migration) convert(nodes []*launch.Kafka, flags ...string) error {
	for _, n := range nodes {
		if err := m.Env.Run(n.Dir, nil, append([]string{m.Env.Kalda, "migrate", "server.properties"}, flags...)...); err != nil {
			return err
		}
	}
	return nil
}

func (m *migration) refused(flags ...string) error {
	err := m.convert(m.Nodes, flags...)
	if err == nil || !strings.Contains(err.Error(), "is running") {
		return errors.Join(errors.New("the command did not name a running broker"), err)
	}
	return nil
}

func failsToStart(n *launch.Kafka) error {
	if err := n.Launch(); err != nil {
		return err
	}
	if err := n.Wait(launch.WaitLimit / 2); err != nil || n.ExitError() != nil {
		return err
	}
	return fmt.Errorf("node %d exited with code 0:\n%s", n.ID, n.LogTail())
}

// changeAndStop adds metadata of every kind, opens a transaction, takes the inventory and stops the nodes.
func (m *migration) changeAndStop(name string) (err error) {
	m.StopClients()
	if err := m.Await(func() error { return addMetadata(m.Workload, name) }); err != nil {
		return err
	}
	if m.openTransaction, err = kgo.NewClient(kgo.SeedBrokers(m.Nodes[0].Address()), kgo.TransactionalID(name),
		kgo.TransactionTimeout(time.Hour), kgo.DefaultProduceTopic(name), kgo.ConsumeTopics(name),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(m.Env.Ctx, launch.WaitLimit)
	defer cancel()
	if err := errors.Join(m.openTransaction.BeginTransaction(),
		m.openTransaction.ProduceSync(ctx, kgo.KeyStringRecord("key", "value")).FirstErr()); err != nil {
		return err
	}
	// Two equal inventories in a row show that the killed clients' transactions have ended.
	err = m.Await(func() error {
		now, err := takeInventory(m.Workload)
		err, m.before = errors.Join(err, now.follows(m.before)), now
		return err
	})
	for _, n := range m.Nodes {
		err = errors.Join(err, n.Stop(syscall.SIGTERM), m.AwaitUnregistered(n))
	}
	return err
}

// startAndCompare launches the nodes and waits until they hold what the inventory says.
func startAndCompare(w *cluster.Workload, before inventory) error {
	if err := launch.Each(w.Nodes, (*launch.Kafka).Launch); err != nil {
		return err
	}
	if err := w.Await(w.InSync); err != nil {
		return err
	}
	var now inventory
	err := w.Await(func() (err error) {
		now, err = takeInventory(w)
		return err
	})
	return errors.Join(err, now.follows(before))
}

// configFile returns the node's original configuration, or the one that kalda migrate wrote.
func configFile(n *launch.Kafka, kraft bool) string {
	if kraft {
		return filepath.Join(n.Dir, "server.kraft.properties")
	}
	return filepath.Join(n.Dir, "server.properties")
}

func (m *migration) resume(kind string, kraft bool) error {
	defer m.openTransaction.Close()
	for _, n := range m.Nodes {
		n.Kind, n.Release, n.ConfigFile = kind, "kafka-2.8", configFile(n, kraft)
	}
	if err := startAndCompare(m.Workload, m.before); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(m.Env.Ctx, launch.WaitLimit)
	defer cancel()
	if err := m.openTransaction.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("the open transaction cannot commit: %w", err)
	}
	if fetches := m.openTransaction.PollFetches(ctx); fetches.NumRecords() != 1 {
		return errors.Join(fmt.Errorf("the open transaction has %d records", fetches.NumRecords()), fetches.Err())
	}
	if err := m.Collect(); err != nil {
		return err
	}
	for _, client := range m.Clients {
		client.Start()
	}
	return m.AwaitProgress()
}

// copyUnderApache runs the copy at other addresses, so that no client of the original reaches it.
func (m *migration) copyUnderApache() error {
	clone := &cluster.Workload{Cluster: cluster.NewAt(m.Env, "copy", "apache", "127.0.1")}
	for i, n := range clone.Nodes {
		original := m.Nodes[i]
		n.Port, n.ControllerPort = original.Port, original.ControllerPort
		text, err := os.ReadFile(configFile(original, true))
		moved := strings.NewReplacer("127.0.0.", "127.0.1.", original.Dir, n.Dir).Replace(string(text))
		if err := errors.Join(err, os.CopyFS(n.Data, os.DirFS(original.Data)),
			n.WriteConfig(moved)); err != nil {
			return err
		}
	}
	return errors.Join(startAndCompare(clone, m.before), launch.Each(clone.Nodes, (*launch.Kafka).Kill))
}
