//go:build long

package tool

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// The first record above batch.size makes the Sender open a new client.
func TestSender_ALargeRecordNeedsNoBootstrapServer(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{3, 2})
		c.Node(2).Stop() // The Sender learns of it only after its first record.
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host(clustertest.ClientHost)}
		addr := c.Node(3).Server().Addr("PLAINTEXT").IP.String() + ":9092"
		sender, err := kclient.NewSender(env, kclient.Props{"bootstrap.servers": addr}, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer sender.Close()
		send := func(value string) {
			sender.Send(&kgo.Record{Topic: "t", Value: []byte(value)}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Errorf("%.5s: %v", value, err)
				}
			})
			time.Sleep(3 * time.Minute)
		}
		send("old")
		c.Node(2).Start()
		time.Sleep(6 * time.Minute)
		c.Node(3).Stop()
		send("mid")
		c.Node(2).Stop()
		restarted := make(chan struct{})
		time.AfterFunc(20*time.Second, func() { c.Node(2).Start(); close(restarted) })
		send(strings.Repeat("x", 20_000))
		<-restarted
		send("after")
		if seeds := sender.Client.SeedBrokers(); len(seeds) != 1 {
			t.Errorf("%d seeds", len(seeds))
		} else if _, err := kclient.RequestAPIVersions(t.Context(), seeds[0]); err == nil {
			t.Error("the running broker is a seed, so another cluster at its address would get the records")
		}
		if got := c.Consume("t", 0); len(got) != 4 {
			t.Errorf("stored %d of 4", len(got))
		}
	})
}
