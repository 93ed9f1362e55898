//go:build processes

package mirror

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// secureSource gives the mirror a listener of its own. The load uses the other one, which costs less.
const secureSource = `listeners=PLAINTEXT://%s,CONTROLLER://%s,SASL_SSL://%s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
ssl.keystore.type=PEM
ssl.keystore.location=%s
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=` + scramModule + `;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
`

const secureClient = `security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=` + scramModule + ` username=mirror password=secret;
ssl.truststore.type=PEM
ssl.truststore.location=%s
`

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required"

// side is the source or the destination.
type side struct {
	*cluster.Cluster
	admin     *kadm.Client
	toolFlags []string // with which kalda mirror reaches it
}

func newSide(e *suite.Env, name, kind string, size int) *side {
	s := &side{Cluster: cluster.NewAt(e, name, kind, "127.0.0")}
	s.Nodes = s.Nodes[:size]
	client, err := s.newClient()
	suite.Must(e.T, err)
	e.T.Cleanup(client.Close)
	s.admin = kadm.NewClient(client)
	return s
}

func (s *side) bootstrap() string { return launch.List(s.Nodes, (*launch.Kafka).Address) }

func (s *side) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	seeds := kgo.SeedBrokers(strings.Split(s.bootstrap(), ",")...)
	return kgo.NewClient(append(options, seeds, kgo.MetadataMinAge(time.Second), kgo.DisableClientMetrics())...)
}

func (s *side) settings() string {
	const common = "log.cleaner.backoff.ms=2000\ninitial.broker.registration.timeout.ms=240000\n"
	if len(s.Nodes) == 1 {
		return common + launch.OneReplica + "min.insync.replicas=1\n"
	}
	return common + "default.replication.factor=3\n"
}

func (s *side) start() error {
	if err := launch.Each(s.Nodes, (*launch.Kafka).Start); err != nil {
		return err
	}
	return s.await(s.InSync)
}

// await pauses longer than Await does, because most checks here make new connections to a JVM.
func (s *side) await(check func() error) error {
	return s.Await(func() error {
		err := check()
		if err != nil {
			time.Sleep(500 * time.Millisecond)
		}
		return err
	})
}

func (s *side) startKalda() error {
	s.toolFlags = []string{"--bootstrap-server", s.bootstrap(), "--replication-factor", "3"}
	for _, n := range s.Nodes {
		n.ClusterID = "ZGVzdGluYXRpb24tMDAwMQ"
		if err := errors.Join(cluster.ConfigureKRaft(n, s.StaticQuorum()+s.settings()), n.Format()); err != nil {
			return err
		}
	}
	return s.start()
}

func (s *side) startApache28() error {
	s.toolFlags = []string{"--source", s.bootstrap()}
	if err := s.StartZooKeeper(launch.Kalda, 1); err != nil {
		return err
	}
	for _, n := range s.Nodes {
		n.Release = "kafka-2.8"
		if err := cluster.ConfigureZKMode(n, s.ZKConnect, s.settings()); err != nil {
			return err
		}
	}
	return s.start()
}

func (s *side) startApache44() error {
	ca := certtest.NewCA(s.Env.T)
	var addresses []string
	for _, n := range s.Nodes {
		address := fmt.Sprint(n.Host, ":", s.Env.Port())
		addresses = append(addresses, address)
		keys := ca.Issue("source", n.Host)
		secured := fmt.Sprintf(secureSource, n.Address(), n.ControllerAddress(), address, keys.Path)
		if err := cluster.ConfigureKRaft(n, s.StaticQuorum()+s.settings()+secured); err != nil {
			return err
		}
		formatter := *n
		formatter.Kind = launch.Kalda // It writes the same files, and needs no JVM.
		if err := formatter.Format("--add-scram", "SCRAM-SHA-512=[name=mirror,password=secret]"); err != nil {
			return err
		}
	}
	file := filepath.Join(s.Env.Work, "source.properties")
	s.toolFlags = []string{"--source", strings.Join(addresses, ","), "--source-config", file}
	if err := os.WriteFile(file, fmt.Appendf(nil, secureClient, ca.TrustStore().Path), 0o600); err != nil {
		return err
	}
	if err := s.start(); err != nil {
		return err
	}
	return errors.Join(
		s.allowMirror(kadm.NewACLs().Topics("*").Operations(kadm.OpRead, kadm.OpDescribeConfigs)),
		s.allowMirror(kadm.NewACLs().Groups("*").Operations(kadm.OpRead)))
}

func (s *side) allowMirror(acls *kadm.ACLBuilder) error {
	acls.Allow("User:mirror").ResourcePatternType(kadm.ACLPatternLiteral)
	return s.await(func() error {
		results, err := s.admin.CreateACLs(s.Env.Ctx, acls)
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		return err
	})
}

// createTopic takes settings as key=value.
func (s *side) createTopic(name string, partitions int32, settings ...string) error {
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	return s.await(func() error {
		_, err := s.admin.CreateTopic(s.Env.Ctx, partitions, -1, configs, name)
		if errors.Is(err, kerr.TopicAlreadyExists) { // An earlier try timed out.
			return nil
		}
		return err
	})
}

// bounds returns the log starts and the high watermarks of topics, which must exist.
func (s *side) bounds(topics ...string) (starts, ends kadm.ListedOffsets, err error) {
	err = s.await(func() error {
		var errStarts, errEnds error
		starts, errStarts = s.admin.ListStartOffsets(s.Env.Ctx, topics...)
		ends, errEnds = s.admin.ListEndOffsets(s.Env.Ctx, topics...)
		return errors.Join(errStarts, errEnds, starts.Error(), ends.Error())
	})
	return starts, ends, err
}

// killLeader kills the leader of one of the partitions of orders.
func (s *side) killLeader(random *rand.Rand) (victim *launch.Kafka, _ error) {
	partition := random.Int32N(partitions)
	err := s.await(func() error {
		topics, err := s.admin.ListTopics(s.Env.Ctx, orders)
		leader := topics[orders].Partitions[partition].Leader
		if leader < 1 {
			return errors.Join(fmt.Errorf("%s-%d has no leader", orders, partition), err)
		}
		victim = s.Nodes[leader-1]
		return nil
	})
	if err != nil {
		return nil, err
	}
	return victim, victim.Kill()
}

func (s *side) restart(n *launch.Kafka) error {
	if err := s.AwaitUnregistered(n); err != nil {
		return err
	}
	if err := n.Start(); err != nil {
		return err
	}
	return s.await(s.InSync)
}
