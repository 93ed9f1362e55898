package tool

import (
	"bytes"
	"context"
	"crypto/tls"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/console"
	"github.com/kalda/kalda/internal/tool/doctor"
)

// withWaitingPartition runs a test after a power loss. Node 2 is the leader of t-0, which has the record a,
// and waits for node 3, which is down.
func withWaitingPartition(t *testing.T, test func(t *testing.T, c *clustertest.Cluster, server string)) {
	cfg := clustertest.Config{Controllers: 1, Brokers: 2, Properties: []string{"kalda.durability=sync"}}
	clustertest.Run(t, cfg, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{2, 3}, "min.insync.replicas=1")
		c.CreateTopicOn("healthy", []int32{2}, "min.insync.replicas=1")
		c.Produce("t", 0, "a")
		c.Node(3).Stop()
		c.AwaitISR("t", 0, 2)
		c.PowerOff(clustertest.LoseUnsynced, c.Node(2))
		c.Start(c.Node(2))
		time.Sleep(time.Minute)
		test(t, c, c.Node(2).Server().Addr("PLAINTEXT").IP.String()+":9092")
	})
}

func TestConsume_FailsWhileALeaderWaitsForItsReplicas(t *testing.T) {
	outside := make(chan os.Signal, 1) // The goroutines of os/signal must not start on the virtual clock.
	signal.Notify(outside, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	defer signal.Stop(outside)
	withWaitingPartition(t, func(t *testing.T, c *clustertest.Cluster, server string) {
		want := func(topic string, wantCode int, wantOut, wantErr string) {
			t.Helper()
			var out, errs bytes.Buffer
			env := &cli.Env{Out: &out, Err: &errs, Getenv: os.Getenv, Network: c.Net.Host("app")}
			code := console.Consume(env, []string{topic, "--timeout-ms", "2000", "-b", server})
			if code != wantCode || out.String() != wantOut || !strings.Contains(errs.String(), wantErr) {
				t.Errorf("%s: got %d, %q, %q; want %d, %q, %q", topic, code, &out, &errs, wantCode, wantOut, wantErr)
			}
		}
		want("t", 1, "", "broker 2, which leads partition 0, does not serve it")
		want("healthy", 0, "", "")
		c.Start(c.Node(3))
		c.AwaitISR("t", 0, 2, 3)
		want("t", 0, "a\n", "")
	})
}

func TestDoctor_ReportsALeaderThatWaitsForItsReplicas(t *testing.T) {
	withWaitingPartition(t, func(t *testing.T, c *clustertest.Cluster, server string) {
		host := doctor.LocalHost()
		host.Network = c.Net.Host("app")
		host.TryDial = func(context.Context, string) error { return nil }
		host.LookupHost = func(context.Context, string) ([]string, error) { return nil, nil }
		host.HTTPDate = func(context.Context, string, *tls.Config) (time.Time, error) { return time.Now(), nil }
		wantErrors := func(want ...string) {
			t.Helper()
			var got []string
			for _, f := range doctor.Run(t.Context(), &doctor.Options{Bootstrap: server, Host: host}).Findings {
				if f.Severity == doctor.Error && f.Check == "cluster" {
					got = append(got, f.Where+": "+f.Problem)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("errors = %q, want %q", got, want)
			}
		}
		wantErrors("t-0 on broker 2: 1 partitions have a leader that does not serve clients")
		c.Start(c.Node(3))
		c.AwaitISR("t", 0, 2, 3)
		wantErrors()
	})
}
