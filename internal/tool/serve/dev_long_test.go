//go:build long

package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/node/localcluster"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/console"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/replicacheck"
	"github.com/kalda/kalda/internal/zkclient"
)

// The cluster replicates, the ensemble elects, and both come back after a restart. Then one replica's record
// is changed on disk, and kafka-replica-verification finds it.
func TestDev_Cluster(t *testing.T) {
	t.Chdir(t.TempDir())
	c := &localcluster.Folder{Dir: "cluster", Ports: freePorts(t, 3)}
	addr := fmt.Sprintf("127.0.0.1:%d", c.Ports[0].Broker)
	verify := func(wantCode int, want string) {
		var out lockedBuffer
		env := &cli.Env{Out: &out, Err: &out, Getenv: os.Getenv}
		code := replicacheck.Run(env, []string{"--broker-list", addr, "--once", "--max-wait-ms", "10"})
		if code != wantCode || !strings.Contains(out.String(), want) {
			t.Errorf("verification: exit code %d: %s", code, &out)
		}
	}
	for run := 1; run <= 2; run++ {
		whileServing(t, func(p *process) int { return p.runCluster(c, nil) }, func(string) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(),
				kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(50*time.Millisecond))
			check(t, err)
			defer client.Close()
			check(t, client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
			verify(0, fmt.Sprintf("max lag is 0 for partition t-0 at offset %d", run))
			for i := 0; !strings.Contains(srvr(t, strconv.Itoa(c.Ports[i%3].ZKClient)), "Mode: leader"); i++ {
				check(t, ctx.Err())
				time.Sleep(10 * time.Millisecond)
			}
			if run == 1 {
				writeToEnsemble(ctx, t, c.Ports)
				checkControllerPortWarning(t, c.Ports[0])
			}
			if run == 2 {
				alterFirstBatch(t, "cluster/kafka-3/t-0/00000000000000000000.log")
				verify(1, "t-0 has unmatched checksum at offset 0")
			}
		})
	}
	checkRefusals(t, c)
	c.Ports = c.Ports[:2]
	p := &process{getenv: func(string) string { return "" }}
	if _, err := p.clusterStarters(c, nil, nil); !strings.Contains(fmt.Sprint(err), "use --nodes 3") {
		t.Errorf("with another size: %v", err)
	}
}

// The second run is a restart with data. A stalled machine can cause warnings about time limits, so only
// those about the order in which the servers start and stop count.
func TestDev_HealthyClusterDoesNotWarn(t *testing.T) {
	t.Chdir(t.TempDir())
	c := &localcluster.Folder{Dir: "cluster", Ports: freePorts(t, 3)}
	warning := regexp.MustCompile(`(?m)^.* (WARN|ERROR) .*(refused|reset|EOF|broken pipe|has no leader|closed the connection).*$`)
	for range 2 {
		var out io.Writer
		run := func(p *process) int {
			out = p.out
			return p.runCluster(c, []string{"broker.session.timeout.ms=600000"})
		}
		whileServing(t, run, func(string) {
			env := &cli.Env{Out: io.Discard, Err: io.Discard, Getenv: os.Getenv}
			addr := fmt.Sprint("127.0.0.1:", c.Ports[0].Broker)
			if console.Produce(env, []string{"t", "a", "-b", addr, "--command-property", "max.block.ms=120000"}) != 0 {
				t.Error("the record was not written")
			}
		})
		if found := warning.FindAllString(fmt.Sprint(out), -1); len(found) > 0 {
			t.Errorf("warnings:\n%s", strings.Join(found, "\n"))
		}
	}
}

func checkControllerPortWarning(t *testing.T, ports localcluster.Ports) {
	for port, want := range map[int]bool{ports.Broker: false, ports.Controller: true} {
		var out lockedBuffer
		client, err := kclient.ConnectAdmin(&cli.Env{Err: &out, Getenv: os.Getenv}, fmt.Sprint("127.0.0.1:", port), kclient.Props{})
		check(t, err)
		client.Close()
		if strings.Contains(out.String(), "a controller's listener") != want {
			t.Errorf("on the controller's port: %t, but the tool printed %q", want, &out)
		}
	}
}

// writeToEnsemble opens a session on each server, which the server logs.
func writeToEnsemble(ctx context.Context, t *testing.T, ports []localcluster.Ports) {
	for _, p := range ports {
		s := zkclient.Open(zkclient.Config{Servers: []string{fmt.Sprint("127.0.0.1:", p.ZKClient)}})
		check(t, s.WaitConnected(ctx))
		s.Close()
	}
}

// checkRefusals checks that a stopped cluster with data refuses to open without some of its files, and
// restores them.
func checkRefusals(t *testing.T, c *localcluster.Folder) {
	for removed, want := range map[string]string{
		"kafka-2 zookeeper-3":                         "<nil>",
		"kafka-2 kafka-3":                             "cluster/kafka-1. Restore",
		"zookeeper-1 zookeeper-3":                     "cluster/zookeeper-2. Restore",
		"zookeeper-1/version-2 zookeeper-2/version-2": "cluster/zookeeper-3. Restore",
		"cluster.properties":                          "cluster.properties is missing",
	} {
		for name := range strings.FieldsSeq(removed) {
			check(t, os.Rename("cluster/"+name, "cluster/"+name+".removed"))
		}
		if err := openCluster(c, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("without %s: %v; want %q", removed, err, want)
		}
		for name := range strings.FieldsSeq(removed) {
			if _, err := os.Stat("cluster/" + name); err == nil {
				t.Fatalf("%s was created again", name)
			}
			check(t, os.Rename("cluster/"+name+".removed", "cluster/"+name))
		}
	}
	if err := openCluster(c, []string{"log.dirs=x"}); !strings.Contains(fmt.Sprint(err), "the same value") {
		t.Errorf("with one directory for all nodes: %v", err)
	}
}

func alterFirstBatch(t *testing.T, segment string) {
	data, err := os.ReadFile(segment)
	check(t, err)
	first, _, err := batch.Next(data)
	check(t, err)
	first[len(first)-2]++
	first.SetCRC()
	f, err := os.OpenFile(segment, os.O_WRONLY, 0)
	check(t, err)
	_, err = f.Write(first)
	check(t, errors.Join(err, f.Close()))
}
