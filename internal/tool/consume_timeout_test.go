package tool

import (
	"bytes"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/console"
)

// The leader is silent for the whole of --timeout-ms, and answers again during CheckLeaders.
func TestConsume_ExitsWithZeroOnlyAfterReadingFromASilentLeader(t *testing.T) {
	outside := make(chan os.Signal, 1) // The goroutines of os/signal must not start on the virtual clock.
	signal.Notify(outside, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	defer signal.Stop(outside)
	for _, silence := range []time.Duration{0, 6 * time.Second, time.Minute} {
		t.Run(silence.String(), func(t *testing.T) {
			clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
				c.CreateTopicOn("t", []int32{3})
				c.Produce("t", 0, "a")
				var out, errs bytes.Buffer
				env := &cli.Env{Out: &out, Err: &errs, Getenv: os.Getenv, Network: c.Net.Host("app")}
				exit := make(chan int)
				go func() {
					exit <- console.Consume(env, []string{
						"t", "--timeout-ms", "2000", "--bootstrap-server", c.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092",
					})
				}()
				time.Sleep(100 * time.Millisecond)
				c.Net.Partition("app", c.Node(3).Host)
				defer time.AfterFunc(silence, c.Net.Heal).Stop()
				c.Produce("t", 0, "b")
				code := <-exit
				c.Net.Heal()
				if complete := out.String() == "a\nb\n"; complete != (code == 0) || complete != (silence < time.Minute) {
					t.Errorf("exit code %d, %q, %q", code, &out, &errs)
				}
			})
		})
	}
}
