//go:build long

package clustertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func scramBetweenControllers(user string) []string {
	return []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"sasl.mechanism.controller.protocol=SCRAM-SHA-256", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.controller.scram-sha-256.sasl.jaas.config=" +
			"org.apache.kafka.common.security.scram.ScramLoginModule required password=pw username=" + user + ";",
	}
}

func wantControllerLogins(t *testing.T, c *Cluster, want ...string) {
	t.Helper()
	time.Sleep(2 * time.Second)
	for _, user := range []string{"first", "second", "third"} {
		login := scram.Auth{User: user, Pass: "pw"}.AsSha256Mechanism()
		client := c.Client(kgo.SeedBrokers(c.Node(1).ControllerAddr()), kgo.SASL(login))
		_, err := client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrDescribeQuorumRequest())
		if (err == nil) != slices.Contains(want, user) {
			t.Errorf("login of %s: %v; want only %v to succeed", user, err, want)
		}
	}
}

func deleteScramUser(t *testing.T, c *Cluster, user string) {
	t.Helper()
	deletion := []kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}
	_, err := c.Admin().AlterUserSCRAMs(t.Context(), deletion, nil)
	c.must(err)
}

func TestScramControllersElectALeaderWithTheirStoredCredentials(t *testing.T) {
	t.Parallel()
	for _, dynamic := range []bool{false, true} {
		Run(t, Config{Combined: 3, Dynamic: dynamic, Stopped: true}, func(t *testing.T, c *Cluster) {
			for _, n := range c.Nodes {
				n.Properties = scramBetweenControllers("first")
				for _, user := range []string{"first", "third"} {
					n.Format.Scram = append(n.Format.Scram, fmt.Sprintf("SCRAM-SHA-256=[name=%s,password=pw]", user))
				}
			}
			c.Start()
			c.CreateTopic("t", 1, 3)
			c.Produce("t", 0, "a")
			_, err := c.Admin().AlterUserSCRAMs(t.Context(), nil,
				[]kadm.UpsertSCRAM{{User: "second", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pw"}})
			c.must(err)
			deleteScramUser(t, c, "third")
			wantControllerLogins(t, c, "first", "second")

			for _, n := range c.Nodes {
				n.Kill()
				n.Properties = scramBetweenControllers("second")
			}
			c.Node(1).Launch()
			wantControllerLogins(t, c, "first", "second") // There is no leader yet.
			c.Start(c.Node(2), c.Node(3))
			c.must(c.Node(1).AwaitStarted())
			wantValues(t, c.Consume("t", 0), "a")
			deleteScramUser(t, c, "first")
			wantControllerLogins(t, c, "second")
		})
	}
}
