//go:build processes

package migration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	migrationFlag = "zookeeper.metadata.migration.enable=true\n"
	// kraftProperties are for brokers and controllers, of Apache 3.9.2 and of Kalda.
	kraftProperties = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
inter.broker.listener.name=PLAINTEXT
broker.heartbeat.interval.ms=500
`
)

// onlineMigration follows "Convert without downtime" in docs/how-to/migrate.md, while the workload runs:
// Apache 3.9's controllers copy the metadata (KIP-866), and Kalda comes in with the restarts that this needs
// anyway.
type onlineMigration struct {
	*cluster.Workload
	controllers []*launch.Kafka
	before      inventory
}

func TestMigrateOnline(t *testing.T) { suite.Run(t, migrateOnline) }

func migrateOnline(e *suite.Env) error {
	m, ok := newOnlineMigration(newZKModeCluster(e, "apache", "3.9", migrationProperties)), true
	check := func(name string, body func() error) { ok = ok && e.Check(name, body) }
	m.Prepare = func() error { return errors.Join(addMetadata(m.Workload, "first"), m.writeRecord("first")) }

	check("three Apache brokers serve the workload in ZooKeeper mode", func() error { return m.Start(false) })
	check("they have configs, quotas, ACLs and credentials", m.recordSettings)
	check("Apache's controllers start", m.startControllers)
	for _, n := range m.Nodes {
		check(fmt.Sprintf("broker %d restarts with the migration flag", n.ID), func() error { return m.restartAsMigrating(n) })
	}
	check("the metadata is copied", m.awaitCopy)
	first := m.Nodes[0]
	check("broker 1 becomes Kalda in KRaft mode", func() error { return m.restartAsKalda(first) })
	check("a topic that is created through it reaches ZooKeeper", m.checkDualWrite)
	if !testing.Short() {
		check("broker 1 goes back to Apache in ZooKeeper mode", func() error { return m.restartAsMigrating(first) })
		check("broker 1 becomes Kalda again", func() error { return m.restartAsKalda(first) })
	}
	for _, n := range m.Nodes[1:] {
		check(fmt.Sprintf("broker %d becomes Kalda in KRaft mode", n.ID), func() error { return m.restartAsKalda(n) })
	}
	for _, n := range m.controllers {
		check(fmt.Sprintf("controller %d becomes Kalda", n.ID), func() error { return m.replaceController(n) })
	}
	check("without ZooKeeper, a killed broker is replaced and returns", func() error {
		return errors.Join(m.ZooKeepers[0].Stop(syscall.SIGKILL), first.Kill(), m.AwaitProgress(), m.StartNode(first, "kalda"))
	})
	if ok {
		e.Check("topics, configs, quotas, ACLs and credentials are unchanged", m.compareSettings)
		m.Verify()
	}
	return nil
}

// newOnlineMigration describes three controllers, or one for a short run.
func newOnlineMigration(brokers *cluster.Workload) *onlineMigration {
	m := &onlineMigration{Workload: brokers}
	for id := 101; id <= 100+cluster.Size && (id == 101 || !testing.Short()); id++ {
		n := m.Env.NewKafka(fmt.Sprint("node", id), "apache", id)
		n.Release, n.Host = kafka39, fmt.Sprint("127.0.0.", id)
		m.controllers = append(m.controllers, n)
	}
	return m
}

func (m *onlineMigration) quorum() string { return launch.StaticQuorum(m.controllers...) }

func (m *onlineMigration) writeKRaftProperties(n *launch.Kafka, role, extra string) error {
	listener := "PLAINTEXT://" + n.Address()
	if role == "controller" {
		listener = "CONTROLLER://" + n.ControllerAddress()
	}
	return cluster.ConfigureKRaft(n, "process.roles="+role+"\nlisteners="+listener+"\n"+m.quorum()+kraftProperties+extra)
}

func (m *onlineMigration) startControllers() error {
	view, err := m.Nodes[0].Metadata()
	if err != nil {
		return err
	}
	bridge := migrationFlag + "zookeeper.connect=" + m.ZKConnect + "\npassword.encoder.secret=a secret\n"
	return launch.Each(m.controllers, func(n *launch.Kafka) error {
		n.ClusterID = *view.ClusterID
		if err := errors.Join(m.writeKRaftProperties(n, "controller", bridge), n.Format()); err != nil {
			return err
		}
		return n.Launch()
	})
}

func (m *onlineMigration) restartAsMigrating(n *launch.Kafka) error {
	err := cluster.ConfigureZKMode(n, m.ZKConnect, migrationProperties+migrationFlag+m.quorum()+
		"inter.broker.protocol.version=3.9\ncontroller.listener.names=CONTROLLER\n"+
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n")
	if err != nil {
		return err
	}
	return m.Restart(n, "apache", syscall.SIGTERM)
}

func (m *onlineMigration) restartAsKalda(n *launch.Kafka) error {
	if err := m.writeKRaftProperties(n, "broker", ""); err != nil {
		return err
	}
	return m.Restart(n, "kalda", syscall.SIGTERM)
}

func (m *onlineMigration) awaitCopy() error {
	copied := func(ctx context.Context, session *zkclient.Session) error {
		data, _, err := session.Get(ctx, znode.MigrationPath, false)
		var state struct {
			Offset int64 `json:"kraft_metadata_offset"`
		}
		if err != nil || json.Unmarshal(data, &state) != nil || state.Offset <= 0 {
			return errors.Join(fmt.Errorf("%s holds %q", znode.MigrationPath, data), err)
		}
		return nil
	}
	return errors.Join(m.Await(func() error { return m.WithZooKeeper(copied) }), m.AwaitProgress())
}

func (m *onlineMigration) checkDualWrite() error {
	const topic = "dual-write"
	create := func(ctx context.Context, client *kgo.Client) error {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: cluster.Size}}
		resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil || resp.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	stored := func(ctx context.Context, session *zkclient.Session) error {
		_, err := session.Exists(ctx, znode.TopicPath(topic), false)
		return err
	}
	return m.Await(func() error {
		return errors.Join(m.Nodes[0].WithClient(create), m.WithZooKeeper(stored), m.writeRecord(topic))
	})
}

// writeRecord gives a topic a record, so that its replicas can be compared.
func (m *onlineMigration) writeRecord(topic string) error {
	return m.Nodes[0].WithClient(func(ctx context.Context, client *kgo.Client) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte("value")}).FirstErr()
	})
}

func (m *onlineMigration) replaceController(n *launch.Kafka) error {
	if err := errors.Join(n.Stop(syscall.SIGTERM), m.writeKRaftProperties(n, "controller", "")); err != nil {
		return err
	}
	n.Kind = "kalda"
	if err := n.Launch(); err != nil {
		return err
	}
	return errors.Join(m.Await(func() error { return checkReady(n) }), m.AwaitProgress())
}

// checkReady asks a Kalda node for /health/ready.
func checkReady(n *launch.Kafka) error {
	client := http.Client{Timeout: 5 * time.Second}
	resp, err := client.Get("http://" + n.HTTPAddress() + "/health/ready")
	if err != nil {
		return errors.Join(err, errors.New(n.LogTail()))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("node %d is not ready:\n%s", n.ID, n.LogTail())
	}
	return nil
}

func (m *onlineMigration) recordSettings() error {
	return m.Await(func() (err error) {
		previous := m.before // Two equal inventories in a row show that all brokers have the settings.
		m.before, err = m.listSettings()
		return errors.Join(err, m.before.sameFacts(previous))
	})
}

// listSettings is the part of an inventory that does not change under load.
func (m *onlineMigration) listSettings() (c inventory, err error) {
	err = errors.Join(m.Nodes[0].WithClient(c.topics), m.Nodes[0].WithClient(c.security))
	c.facts = slices.DeleteFunc(c.facts, func(fact string) bool { return strings.Contains(fact, "dual-write") })
	slices.Sort(c.facts)
	return c, err
}

func (m *onlineMigration) compareSettings() error {
	var now inventory
	err := m.Await(func() (err error) {
		now, err = m.listSettings()
		return err
	})
	return errors.Join(err, now.sameFacts(m.before))
}
