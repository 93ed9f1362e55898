//go:build processes && unix

package apply

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// site is a running cluster with logins and ACLs. Commands run in the folder Work.
type site struct {
	*suite.Env
	t        *testing.T
	profile  string       // the client file of the commands
	admin    *kadm.Client // a super user
	client   *kgo.Client  // that of admin
	founding facts        // those of the new cluster
}

func TestInit(t *testing.T)   { startInitCluster(t).testAll() }
func TestApache(t *testing.T) { startApacheCluster(t).testAll() }

// TestZooKeeperMode runs on Apache Kafka 3.9 with -node apache.
func TestZooKeeperMode(t *testing.T) { startZKModeCluster(t).testAll() }

func (s *site) testAll() {
	for _, test := range []struct {
		name string
		run  func(*site)
	}{
		{"team", testTeam},
		{"refusals", testRefusals},
		{"pending file", testPendingFile},
		{"running move", testRunningMove},
		{"mutation quota", testMutationQuota},
		{"random files", testRandomFiles},
	} {
		s.t.Run(test.name, func(t *testing.T) {
			own := *s
			own.t = t
			test.run(&own)
		})
	}
}

func startInitCluster(t *testing.T) *site {
	const portOffset = 12_000
	e := suite.New(t)
	dir := filepath.Join(e.Work, "cluster")
	unique := e.Port() // All nodes get the same ports, so they need addresses that no other run has.
	var nodes []*launch.Kafka
	for id := 1; id <= cluster.Size; id++ {
		n := e.NewKafka(fmt.Sprint("node", id), launch.Kalda, id)
		n.Host, n.Port = fmt.Sprintf("127.%d.%d.%d", unique/256, unique%256, id), 9092+portOffset
		n.ConfigFile = filepath.Join(dir, n.Host, "server.properties")
		nodes = append(nodes, n)
	}
	suite.Must(t, e.Run(e.Work, nil, e.Kalda, "init", dir, "--port-offset", fmt.Sprint(portOffset),
		"--nodes", launch.List(nodes, func(n *launch.Kafka) string { return n.Host }),
		"--config-dir", filepath.Join(dir, "{host}")))
	for _, n := range nodes {
		suite.Must(t, e.Run(n.Dir, nil, e.Kalda, "storage", "format", "-c", n.ConfigFile))
	}
	suite.Must(t, launch.Each(nodes, (*launch.Kafka).Start))
	return newSite(t, e, filepath.Join(dir, "admin.properties"), len(nodes))
}

const (
	adminLogin = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
		"username=root password=pw user_root=pw;\n"
	scramLogin    = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n"
	kraftSettings = `
listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
broker.session.timeout.ms=60000
controller.quorum.fetch.timeout.ms=20000`
	zkModeSettings = `
listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
zookeeper.session.timeout.ms=60000`
	commonSettings = `
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=PLAIN
super.users=User:root;User:ANONYMOUS
default.replication.factor=3
log.cleaner.dedupe.buffer.size=4000000
listener.name.plaintext.plain.` + adminLogin +
		"listener.name.plaintext.scram-sha-256." + scramLogin + "listener.name.plaintext.scram-sha-512." + scramLogin
)

func startApacheCluster(t *testing.T) *site {
	c := cluster.New(suite.New(t), launch.Apache)
	suite.Must(t, launch.Each(c.Nodes, func(n *launch.Kafka) error {
		if err := n.ConfigureKRaft(c.StaticQuorum() + kraftSettings + commonSettings); err != nil {
			return err
		}
		return n.Format()
	}))
	return startWithPlainLogin(t, c)
}

func startZKModeCluster(t *testing.T) *site {
	c := cluster.New(suite.New(t), *suite.Node)
	suite.Must(t, c.StartZooKeeper(launch.Kalda, 1))
	for _, n := range c.Nodes {
		n.Release = "kafka-3.9"
		suite.Must(t, n.ConfigureZKMode(c.ZKConnect, zkModeSettings+commonSettings))
	}
	return startWithPlainLogin(t, c)
}

// startWithPlainLogin starts nodes that have commonSettings.
func startWithPlainLogin(t *testing.T, c *cluster.Cluster) *site {
	e := c.Env
	machine, _ := os.Hostname()
	for _, n := range c.Nodes {
		// Apache looks up the name of its address for every login.
		hosts := filepath.Join(n.Dir, "hosts")
		n.JVM += " -Djdk.net.hosts.file=" + hosts
		suite.Must(t, os.WriteFile(hosts, fmt.Appendf(nil, "127.0.0.1 localhost %s\n", machine), 0o600))
	}
	suite.Must(t, launch.Each(c.Nodes, (*launch.Kafka).Start))
	profile := filepath.Join(e.Work, "admin.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" + adminLogin +
		"bootstrap.servers=" + launch.List(c.Nodes, (*launch.Kafka).Address)
	suite.Must(t, os.WriteFile(profile, []byte(text), 0o600))
	return newSite(t, e, profile, len(c.Nodes))
}

func newSite(t *testing.T, e *suite.Env, profile string, brokers int) *site {
	s := &site{Env: e, t: t, profile: profile}
	suite.Eventually(t, func() error {
		props, err := kclient.PeekProps(profile)
		if err != nil {
			return err
		}
		env := &cli.Env{Err: io.Discard, Getenv: func(string) string { return "" }}
		client, err := kclient.ConnectAdmin(env, props["bootstrap.servers"], props)
		if err != nil {
			return err
		}
		t.Cleanup(client.Close)
		s.admin, s.client = kadm.NewClient(client), client
		if ids, err := kclient.BrokerIDs(e.Ctx, client); err != nil || len(ids) != brokers {
			return fmt.Errorf("the brokers are %v, %w; want %d", ids, err, brokers)
		}
		return nil
	})
	s.founding = s.facts()
	return s
}

// as returns the site for the user of a client file.
func (s *site) as(profile string) *site {
	other := *s
	other.profile = profile
	return &other
}

func (s *site) write(name, text string) {
	s.t.Helper()
	suite.Must(s.t, os.WriteFile(filepath.Join(s.Work, name), []byte(text), 0o600))
}

func (s *site) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(s.Ctx, s.Kalda, append(strings.Fields(line), "--command-config", s.profile)...)
	cmd.Dir = s.Work
	return cmd
}

// expect runs kalda, and returns its standard output. Both its outputs together must match the pattern.
func (s *site) expect(line string, exitCode int, pattern string) string {
	s.t.Helper()
	var out, errs strings.Builder
	cmd := s.command(line)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	said := out.String() + errs.String()
	if cmd.ProcessState.ExitCode() != exitCode || !regexp.MustCompile(pattern).MatchString(said) {
		s.t.Fatalf("FAIL kalda %s: %v; want exit code %d and %q in:\n%s", line, err, exitCode, pattern, said)
	}
	return out.String()
}

// apply runs kalda apply on a file with this text.
func (s *site) apply(text, options string, exitCode int, pattern string) {
	s.t.Helper()
	s.write("file.yaml", text)
	s.expect("apply file.yaml "+options, exitCode, pattern)
}
