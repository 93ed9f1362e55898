//go:build processes && unix

package console

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/transport/porttest"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

const waitLimit = 2 * time.Minute

func eventually(t testing.TB, try func() error) {
	t.Helper()
	eventuallyWithin(t, waitLimit, try)
}

func eventuallyWithin(t testing.TB, limit time.Duration, try func() error) {
	t.Helper()
	suite.Must(t, launch.Poll(suite.Context(), limit, 200*time.Millisecond, try))
}

func run(t testing.TB, command ...string) string {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", command, err, out)
	}
	return string(out)
}

// spawn starts a process that is killed, with its children, when the test ends.
func spawn(t testing.TB, command ...string) {
	t.Helper()
	suite.Must(t, suite.New(t).NewProcess(command[0]).Spawn(nil, command...))
}

func get(url string) (string, error) {
	resp, err := (&http.Client{Timeout: waitLimit}).Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, resp.Status, body)
	}
	return string(body), err
}

type server struct {
	*launch.Process
	addr, url string
	file      string // a Kafka node's configuration
}

func awaitReady(t testing.TB, servers []server) {
	t.Helper()
	for _, s := range servers {
		eventually(t, func() error { _, err := get(s.url + "/health/ready"); return err })
	}
}

func writeLines(t testing.TB, path string, lines ...string) string {
	suite.Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// startKafka starts nodes 1 to n, with both roles.
func startKafka(t testing.TB, n int, settings ...string) (servers []server) {
	e, nodes := suite.New(t), make([]*launch.Kafka, n)
	for i := range nodes {
		nodes[i] = e.NewKafka(fmt.Sprint("node", i+1), launch.Kalda, i+1)
	}
	for _, k := range nodes {
		text := launch.StaticQuorum(nodes...) + "group.initial.rebalance.delay.ms=0\n" + consoleSettings(k.HTTPAddress())
		suite.Must(t, k.ConfigureKRaft(text+strings.Join(settings, "\n")), k.Format(), k.Launch())
		servers = append(servers, server{k.Process, k.Address(), "http://" + k.HTTPAddress(), k.ConfigFile})
	}
	awaitReady(t, servers)
	return servers
}

func consoleSettings(address string) string {
	return "kalda.http.listener=" + address + "\nkalda.console.contents=loopback\n"
}

func startZooKeeper(t testing.TB, n int) (servers []server) {
	e := zookeeper.NewEnsemble(t, slices.Repeat([]string{launch.Kalda}, n)...)
	for _, z := range e {
		web := porttest.Addr(t)
		z.ConfigureMember(e, "4lw.commands.whitelist=srvr", consoleSettings(web)) // The console must not need more words.
		z.Boot()
		servers = append(servers, server{Process: z.Process, addr: z.Address(), url: "http://" + web})
	}
	awaitReady(t, servers)
	return servers
}

func newClient(t testing.TB, s server, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.addr), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	suite.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

func createTopic(t testing.TB, client *kgo.Client, name string, partitions int32) {
	settings := map[string]*string{"min.insync.replicas": new("2")}
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, 3, settings, name)
	suite.Must(t, err)
}

// commit stores a group's offsets for consecutive partitions.
func commit(t testing.TB, client *kgo.Client, group, topic string, first int, offsets ...int64) {
	var all kadm.Offsets
	for i, offset := range offsets {
		all.AddOffset(topic, int32(first+i), offset, -1)
	}
	eventually(t, func() error { return kadm.NewClient(client).CommitAllOffsets(t.Context(), group, all) })
}
