//go:build processes

package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// secureNode is the same for both kinds. Sessions are short, so that every link re-authenticates.
const secureNode = `listeners=SASL_SSL://$BROKER,CONTROLLER://$CONTROLLER
listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL
inter.broker.listener.name=SASL_SSL
broker.heartbeat.interval.ms=500
connections.max.reauth.ms=15000
ssl.keystore.location=$STORES/first.jks
ssl.keystore.password=$PASSWORD
ssl.truststore.location=$STORES/trust.jks
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
sasl.mechanism.controller.protocol=PLAIN
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=$SCRAM username=node password="$PASSWORD";
listener.name.controller.ssl.client.auth=required
listener.name.controller.sasl.enabled.mechanisms=PLAIN
listener.name.controller.plain.sasl.jaas.config=$PLAIN username=node password="$PASSWORD" \
  user_node="$PASSWORD";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node
`

// The workload's usual second to connect is too short for TLS and SCRAM on a busy machine.
const (
	secureJavaClient = `security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=$SCRAM username=$USER password="$PASSWORD";
ssl.truststore.location=$STORES/trust.jks
socket.connection.setup.timeout.ms=10000
socket.connection.setup.timeout.max.ms=10000`
	secureRdkafkaClient = `security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.username=app
sasl.password=$PASSWORD
ssl.ca.location=$STORES/ca.pem
socket.connection.setup.timeout.ms=10000`
)

// secureCluster is a mixed cluster over SASL_SSL. The workload runs as the user app, which has only its ACLs.
type secureCluster struct {
	*cluster.Workload
	stores     *authority
	admin, app *authn.Client
}

func TestMixedCluster(t *testing.T) { suite.Run(t, runSecureCluster) }

func runSecureCluster(e *suite.Env) error {
	s := &secureCluster{Workload: cluster.NewWorkload(cluster.New(e, "kalda"))}
	if err := s.configure(); err != nil {
		return err
	}
	ok := true
	step := func(name string, body func() error) { ok = ok && e.Check(name, body) }
	s.Nodes[2].Kind = "apache"
	step("two Kalda nodes and one of Apache serve the workload", func() error { return s.Start(true) })
	step("kalda leads the quorum", func() error { return s.MoveQuorumTo("kalda") })
	step("every node forwards the client's principal", s.checkDenied)
	step("kalda reloads a key store that is replaced on disk", s.rotateByFile)
	step("every node takes a key store from the dynamic configuration", s.rotateByConfig)
	if !testing.Short() {
		step("node 2 becomes apache", func() error { return s.Restart(s.Nodes[1], "apache", syscall.SIGTERM) })
		step("apache leads the quorum", func() error { return s.MoveQuorumTo("apache") })
		step("every node forwards the client's principal to apache", s.checkDenied)
	}
	step("node 1 is killed and reconnects with the new certificates", func() error {
		return errors.Join(s.Restart(s.Nodes[0], "kalda", syscall.SIGKILL), s.awaitCertificate("third.jks", s.Nodes))
	})
	step("no log holds a password", func() error { return launch.Each(s.Nodes, checkNoSecretLogged) })
	if ok {
		s.Verify()
	}
	return nil
}

func (s *secureCluster) configure() (err error) {
	s.stores, err = newAuthority(s.Env, filepath.Join(s.Env.Work, "stores"))
	names := launch.List(s.Nodes, func(n *launch.Kafka) string { return "ip:" + n.Host })
	for _, file := range []string{"first.jks", "second.jks", "third.jks"} {
		err = errors.Join(err, s.stores.issue(file, "-keyalg EC -dname CN=node -ext san="+names))
	}
	var flags []string
	for user, client := range map[string]**authn.Client{"node": &s.admin, "app": &s.app} {
		flags = append(flags, "--add-scram", "SCRAM-SHA-512=[name="+user+",password="+storePassword+"]")
		if err == nil {
			*client, err = secureClient(s.stores.expand(secureJavaClient, "$USER", user))
		}
	}
	if err != nil {
		return err
	}
	s.Prepare, s.ClientSettings = s.grant, map[string]string{
		"java": s.stores.expand(secureJavaClient, "$USER", "app"), "rdkafka": s.stores.expand(secureRdkafkaClient),
	}
	return launch.Each(s.Nodes, func(n *launch.Kafka) error {
		n.ClientOptions = kclient.ConnectOptions(s.admin, time.Minute)
		text := s.stores.expand(secureNode, "$BROKER", n.Address(), "$CONTROLLER", n.ControllerAddress())
		return errors.Join(cluster.ConfigureKRaft(n, s.StaticQuorum()+text), n.Format(flags...))
	})
}

func secureClient(properties string) (*authn.Client, error) {
	values, err := textfile.Properties([]byte(properties))
	if err != nil {
		return nil, err
	}
	return authn.NewClient(values, nil)
}

func (s *secureCluster) grant() error {
	acls := kadm.NewACLs().Allow("User:app").Topics(cluster.Topics...).Groups("*").TransactionalIDs("*").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead, kadm.OpWrite)
	return s.Nodes[0].WithClient(func(ctx context.Context, client *kgo.Client) error {
		results, err := kadm.NewClient(client).CreateACLs(ctx, acls)
		for i := range results {
			err = errors.Join(err, results[i].Err)
		}
		return err
	})
}

// checkDenied has each node forward a request that only its own principal would be allowed.
func (s *secureCluster) checkDenied() error {
	return launch.Each(s.Nodes, func(n *launch.Kafka) error {
		asApp := *n
		asApp.ClientOptions = kclient.ConnectOptions(s.app, time.Minute)
		req := &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "forbidden", NumPartitions: 1, ReplicationFactor: cluster.Size},
		}}
		var resp *kmsg.CreateTopicsResponse
		err := s.Await(func() error {
			return asApp.WithClient(func(ctx context.Context, client *kgo.Client) (err error) {
				resp, err = req.RequestWith(ctx, client.SeedBrokers()[0])
				return err
			})
		})
		if err == nil && resp.Topics[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
			return fmt.Errorf("node %d answered with error %d", n.ID, resp.Topics[0].ErrorCode)
		}
		return err
	})
}

func (s *secureCluster) store(file string) string { return filepath.Join(s.stores.dir, file) }

func (s *secureCluster) rotateByFile() error {
	if err := os.Rename(s.store("second.jks"), s.store("first.jks")); err != nil {
		return err
	}
	return s.awaitCertificate("first.jks", s.Nodes[:2])
}

func (s *secureCluster) rotateByConfig() error {
	change := []kadm.AlterConfig{
		{Name: "listener.name.sasl_ssl.ssl.keystore.location", Value: new(s.store("third.jks"))},
	}
	alter := func(ctx context.Context, client *kgo.Client) error {
		results, err := kadm.NewClient(client).AlterBrokerConfigs(ctx, change, 1, 2, 3)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		return err
	}
	if err := s.Await(func() error { return s.Nodes[0].WithClient(alter) }); err != nil {
		return err
	}
	return s.awaitCertificate("third.jks", s.Nodes)
}

// awaitCertificate waits until the nodes present a key store's certificate, and the workload has gone on.
func (s *secureCluster) awaitCertificate(file string, nodes []*launch.Kafka) error {
	pairs, err := certs.Store{Path: s.store(file), Password: storePassword}.KeyPairs()
	if err != nil {
		return err
	}
	presents := func(n *launch.Kafka) error {
		conn, err := s.admin.Dial(s.Env.Ctx, n.Address())
		if err != nil {
			return err
		}
		defer conn.Close()
		if !conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Equal(pairs[0].Leaf) {
			return fmt.Errorf("node %d does not present the certificate of %s", n.ID, file)
		}
		return nil
	}
	return errors.Join(s.Await(func() error { return launch.Each(nodes, presents) }), s.AwaitProgress())
}

func checkNoSecretLogged(n *launch.Kafka) error {
	log, err := os.ReadFile(n.LogFile())
	if strings.Contains(string(log), storePassword) {
		return fmt.Errorf("the log in %s holds a password", n.Dir)
	}
	return err
}
