//go:build long

package tool

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transport"
)

// outageCase is a command that runs while broker 3 of three is unavailable. Broker 3 led the topic t, which
// is on all brokers, and has the only replica of split-1. Broker 1 has split-0.
type outageCase struct {
	line      string // an argument in braces is passed as a file
	want      string // regular expression for the output, once the cluster has noticed the outage
	kraftOnly bool
	// needsAll marks a command about every listed broker. While broker 3 is still listed it may fail, as
	// Apache's does, but must name that broker.
	needsAll bool
}

func outageCases() []outageCase {
	const (
		reset    = "consumer-groups --reset-offsets --execute --group "
		reassign = "reassign-partitions --reassignment-json-file "
		silent   = "Node 3 did not answer"
	)
	plan := func(topic, replicas string) string {
		return `{"version":1,"partitions":[{"topic":"` + topic + `","partition":0,"replicas":[` + replicas + `]}]}`
	}
	return []outageCase{
		{line: "topics --create --topic two --replication-factor 2", want: "Created topic"},
		{line: "topics --create --topic three --replication-factor 3", want: "Created topic", kraftOnly: true},
		{line: "topics --create --topic manual --replica-assignment 3:1", want: "Created topic"},
		{line: "topics --alter --topic grown --partitions 2", want: "^$", kraftOnly: true},
		{line: "topics --delete --topic doomed", want: "^$"},
		{line: "topics --list", want: "split"},
		{line: "topics --describe --topic split", want: "Partition: 0\tLeader: 1"},
		{line: "configs --alter --topic split --add-config retention.ms=9999999", want: "Completed"},
		{line: "configs --describe --topic t", want: "Dynamic configs for topic t"},
		{line: "configs --alter --broker 1 --add-config log.cleaner.threads=2", want: "Completed"},
		{line: "configs --alter --broker-defaults --add-config log.cleaner.threads=2", want: "Completed"},
		{line: "configs --alter --broker 3 --add-config log.cleaner.threads=2", want: silent},
		{line: "configs --describe --entity-type brokers", want: "Default configs", needsAll: true},
		{line: "configs --alter --user u --add-config producer_byte_rate=9999999", want: "Completed"},
		{line: "configs --alter --user v --add-config SCRAM-SHA-256=[password=p]", want: "Completed"},
		{line: "client-metrics --alter --name m --interval 60000", want: "Altered", kraftOnly: true},
		{line: reassign + plan("moved", "1,2") + " --execute --additional", want: "Successfully started"},
		{line: reassign + plan("slow", "1,2") + " --execute --additional --throttle 99999", want: "Successfully"},
		{line: reassign + plan("split", "1") + " --verify --preserve-throttles", want: "is completed"},
		{line: `reassign-partitions --generate --broker-list 1,2 --topics-to-move-json-file ` +
			`{"version":1,"topics":[{"topic":"split"}]}`, want: "Proposed"},
		{line: "reassign-partitions --list", want: "eassignments"},
		{line: "leader-election --election-type preferred --topic split --partition 0", want: "already elected"},
		{line: "log-dirs --describe --broker-list 1", want: "split-0"},
		{line: "log-dirs --describe", want: "split-0", needsAll: true},
		{line: "get-offsets --topic t", want: "t:0:3"},
		{line: "get-offsets --topic split", want: "(?s)Skip getting offsets for topic-partition split-1.*split:0:3"},
		{
			line: `delete-records --offset-json-file {"partitions":[{"topic":"t","partition":0,"offset":1}]}`,
			want: "low_watermark: 1",
		},
		{line: "consumer-groups --list", want: "shown"},
		{line: "groups --list", want: "shown"},
		{line: "consumer-groups --describe --group shown", want: `split +0 +3 +3 +0`},
		{line: reset + "a --topic split:0 --to-earliest", want: `a +split +0 +0`},
		{line: reset + "b --topic split:0 --by-duration P1D", want: `b +split +0 +0`},
		{line: reset + "e --topic split:0 --by-duration P200000D", want: `e +split +0 +0`},
		{line: reset + "c --topic t --to-latest", want: `c +t +0 +3`},
		{line: reset + "d --topic split --to-latest", want: `"split-1" have no leader`},
		// A deletion that times out behind a silent follower is repeated, and has taken effect by then.
		{line: "consumer-groups --delete --group deleted", want: "was successful|GroupIdNotFound"},
		{line: "consumer-groups --delete-offsets --group trimmed --topic split", want: "Request succeeded"},
		{
			line: "share-groups --reset-offsets --execute --group s --topic split:0 --to-latest",
			want: `s +split +0 +3`, kraftOnly: true,
		},
		{line: "share-groups --list", want: "sharing", kraftOnly: true},
		{line: "streams-groups --describe --group shown", want: "is not a streams group", kraftOnly: true},
		{line: "streams-application-reset --application-id app --input-topics t", want: "(?s)Offset: .*Done"},
		{
			line: "streams-application-reset --application-id app2 --intermediate-topics split",
			want: `"split-1" have no leader`,
		},
		{line: "transactions list", want: "TransactionalId"},
		{line: "transactions forceTerminateTransaction --transactionalId x", want: "^$"},
		{line: "transactions describe-producers --topic t --partition 0", want: "ProducerId"},
		{line: "transactions describe-producers --topic t --partition 0 --broker-id 3", want: silent},
		{line: "transactions find-hanging --broker-id 1 --topic t", want: "Topic"},
		{line: "transactions describe --transactional-id y", want: `y +\t\d+`},
		{line: "share-groups --describe --group sharing", want: `sharing +split +0 +3`, kraftOnly: true},
		{line: "configs --describe --entity-type users", want: "^([^E].*\n)*$"},
		{line: "acls --add --allow-principal User:u --operation Read --topic t", want: `(?s)^Adding ACLs.*ALLOW\)\s*$`},
		{line: "features upgrade --dry-run --feature group.version=1", want: "can be upgraded", kraftOnly: true},
		{line: "configs --describe --group shown", want: "Dynamic configs for group shown", kraftOnly: true},
		{line: "cluster cluster-id", want: "Cluster ID"},
		{line: "broker-api-versions", want: `id: 2 .* -> \(`},
		{line: "features describe", want: "metadata.version", kraftOnly: true},
		{line: "metadata-quorum describe --status", want: "LeaderId", kraftOnly: true},
		{
			line: "metadata-quorum --bootstrap-controller CONTROLLERS describe --status", want: "LeaderId",
			kraftOnly: true,
		},
	}
}

// outageRunner runs tools on a cluster's network. Broker 3 is their first bootstrap server.
type outageRunner struct {
	transport.Network
	t       *testing.T
	servers []string // IP addresses, because the tools look up names
	paused  bool     // broker 3 accepts connections and answers nothing
}

func (r *outageRunner) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if host, _, _ := net.SplitHostPort(addr); r.paused && (host == "node3" || host == r.servers[0]) {
		client, server := net.Pipe()
		go io.Copy(io.Discard, server) // It ends when the client closes.
		return client, nil
	}
	return r.Network.Dial(ctx, addr)
}

func (r *outageRunner) run(line string) string {
	serversOnPort := func(port string) string { return strings.Join(r.servers, port+",") + port }
	words := strings.Fields(strings.Replace(line, "CONTROLLERS", serversOnPort(":9093"), 1))
	for i, word := range words {
		if strings.HasPrefix(word, "{") {
			words[i] = filepath.Join(r.t.TempDir(), "plan.json")
			if err := os.WriteFile(words[i], []byte(word), 0o600); err != nil {
				r.t.Error(err)
			}
		}
	}
	argv := []string{"kafka-" + words[0]}
	switch bootstrap := []string{"--bootstrap-server", serversOnPort(":9092")}; {
	case strings.Contains(line, "CONTROLLERS"):
		argv = append(argv, words[1:]...)
	case words[0] == "cluster":
		argv = append(append(argv, words[1:]...), bootstrap...)
	default:
		argv = append(append(argv, bootstrap...), words[1:]...)
	}
	var out lockedText
	Dispatch(&cli.Env{Out: &out, Err: &out, Getenv: func(string) string { return "" }, Network: r}, argv)
	return out.String()
}

func newOutageRunner(t *testing.T, c *clustertest.Cluster) *outageRunner {
	r := &outageRunner{Network: c.Net.Host(clustertest.ClientHost), t: t}
	for _, id := range []int32{3, 1, 2} {
		r.servers = append(r.servers, c.Node(id).Server().Addr("PLAINTEXT").IP.String())
	}
	for _, topic := range []string{"t", "grown", "doomed"} {
		c.CreateTopicOn(topic, []int32{3, 1, 2})
	}
	c.CreateTopicOn("moved", []int32{3, 1})
	c.CreateTopicOn("slow", []int32{3, 1})
	r.run("topics --create --topic split --replica-assignment 1,3")
	c.Produce("t", 0, "a", "b", "c")
	c.Produce("split", 0, "a", "b", "c")
	for _, group := range []string{"shown", "deleted", "trimmed"} {
		r.run("consumer-groups --reset-offsets --execute --topic split --topic t --to-latest --group " + group)
	}
	r.run("transactions forceTerminateTransaction --transactionalId y")
	r.run("share-groups --reset-offsets --execute --topic split --to-latest --group sharing")
	return r
}

// check runs all cases at once, so that all see the same moment of the outage.
func (r *outageRunner) check(kraft, noticed bool) {
	warnings := regexp.MustCompile(`(?m)^WARN (Still trying:|Connection to) .*\n`)
	var running sync.WaitGroup
	for _, c := range outageCases() {
		if c.kraftOnly && !kraft {
			continue
		}
		running.Go(func() {
			out := r.run(c.line)
			excused := c.needsAll && !noticed && strings.Contains(out, "Node 3 did not answer")
			if !excused && !regexp.MustCompile(c.want).MatchString(warnings.ReplaceAllString(out, "")) {
				r.t.Errorf("%s printed %q, want %q", c.line, out, c.want)
			}
		})
	}
	running.Wait()
}

func TestToolsWorkWhileABrokerIsUnavailable(t *testing.T) {
	outages := map[string]func(*clustertest.Cluster, *outageRunner){
		"stopped": func(c *clustertest.Cluster, _ *outageRunner) { c.Node(3).Stop() },
		"killed":  func(c *clustertest.Cluster, _ *outageRunner) { c.Node(3).Kill() },
		"cut off": func(c *clustertest.Cluster, _ *outageRunner) { c.Net.Isolate("node3") },
		"cut off from its peers": func(c *clustertest.Cluster, r *outageRunner) {
			c.Isolate(c.Node(3))
			for _, z := range c.ZooKeepers {
				c.Net.Partition("node3", z.Host)
			}
			r.servers = r.servers[1:] // It would answer from its old metadata, as Apache's broker does.
		},
		"paused": func(c *clustertest.Cluster, r *outageRunner) {
			c.Net.Isolate("node3")
			r.paused = true
		},
	}
	const superUser = "super.users=User:ANONYMOUS"
	modes := map[string]clustertest.Config{
		"KRaft": {Combined: 3, Properties: []string{
			superUser, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		}},
		"ZooKeeper": {Brokers: 3, ZooKeepers: 1, Properties: []string{
			superUser, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
		}},
	}
	for mode, config := range modes {
		for name, begin := range outages {
			moments := []time.Duration{time.Minute, 0}
			if name == "cut off from its peers" {
				moments = moments[:1] // While it is listed, the tools may ask it.
			}
			for _, after := range moments {
				t.Run(fmt.Sprint(mode, "/", name, "/after ", after), func(t *testing.T) {
					clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
						r := newOutageRunner(t, c)
						begin(c, r)
						time.Sleep(after)
						r.check(mode == "KRaft", after > 0)
						time.Sleep(time.Minute) // Abandoned connection attempts end.
					})
				})
			}
		}
	}
}

func TestToolsGetPastTheHungAddressesOfAName(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, c *clustertest.Cluster) {
		r := newOutageRunner(t, c)
		c.Net.Hang("hung1", 9092, 9093)
		c.Net.Hang("hung2", 9092, 9093)
		c.Net.SetName("all", "hung1", "hung2", "node1")
		r.servers = []string{"127.0.0.1", "all"} // The first refuses, and spares the tools a real lookup.
		for line, want := range map[string]string{
			"topics --list":         "split",
			"get-offsets --topic t": "t:0:3",
			"console-consumer --topic t --partition 0 --offset 0 --max-messages 1": "total of 1 messages",
			"metadata-quorum --bootstrap-controller CONTROLLERS describe --status": "LeaderId",
		} {
			began := time.Now()
			if out := r.run(line); !strings.Contains(out, want) || time.Since(began) > 30*time.Second {
				t.Errorf("%s printed %q after %v, want %q", line, out, time.Since(began), want)
			}
		}
		time.Sleep(time.Minute) // Abandoned connection attempts end.
	})
}

func TestToolsReachEachController(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, c *clustertest.Cluster) {
		const (
			configs  = "configs --bootstrap-controller CONTROLLERS "
			features = "features --bootstrap-controller CONTROLLERS describe --node-id "
		)
		r := newOutageRunner(t, c)
		expect := func(line, want string) {
			t.Helper()
			if out := r.run(line); !strings.Contains(out, want) {
				t.Errorf("%s printed %q, want %q", line, out, want)
			}
		}
		for _, id := range []string{"1", "2", "3"} {
			expect(configs+"--describe --all --broker "+id, " node.id="+id+" ")
			expect(configs+"--describe --broker-logger "+id, " root=")
			expect(configs+"--alter --add-config root=INFO --broker-logger "+id, "Completed")
			expect(configs+"--alter --add-config log.cleaner.threads=2 --broker "+id, "Completed")
			expect(features+id, "metadata.version")
		}
		expect(configs+"--describe --entity-type brokers", "Default configs")
		expect(configs+"--describe --all --topic t", " cleanup.policy=delete ")
		expect(configs+"--describe --topic t", "Dynamic configs for topic t")
		expect(configs+"--describe --topic absent", "UnknownTopicOrPartitionException")
		expect(configs+"--describe --group g", "Dynamic configs for group g")
		for _, kind := range []string{"topics", "groups", "client-metrics"} {
			expect(configs+"--describe --entity-type "+kind,
				"UnsupportedEndpointTypeException: Controllers cannot list "+kind)
		}
		expect(features+"9", "not among the cluster's controllers")

		c.Node(3).Kill()
		expect(configs+"--describe --broker 3", "Node 3 did not answer")
		expect(features+"3", "Node 3 did not answer")
		expect(configs+"--describe --all --broker 2", " node.id=2 ")
		time.Sleep(time.Minute) // Abandoned connection attempts end.
	})
}
