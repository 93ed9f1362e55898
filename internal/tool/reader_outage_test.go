package tool

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// groupFixture is a cluster in which broker 2 coordinates the group g, and broker 3 has the topic t.
type groupFixture struct {
	*clustertest.Cluster
	t        *testing.T
	protocol string
}

func withBothProtocols(t *testing.T, test func(groupFixture)) {
	for _, protocol := range []string{"classic", "consumer"} {
		t.Run(protocol, func(t *testing.T) {
			clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
				c.CreateTopicOn("__consumer_offsets", []int32{2})
				c.CreateTopicOn("t", []int32{3})
				test(groupFixture{c, t, protocol})
			})
		})
	}
}

// join returns a member on the host "app" that commits only when it closes or gives up partitions. A periodic
// commit would hold a mutex of franz-go during its retries, and so stop the virtual clock.
func (f groupFixture) join(properties ...string) *kclient.Reader {
	p := kclient.Props{
		"bootstrap.servers": f.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092", "group.id": "g",
		"group.protocol": f.protocol, "auto.commit.interval.ms": "3600000",
	}
	p.AddPairs(properties)
	env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: f.Net.Host("app")}
	r, err := kclient.NewReader(env, p, kclient.Subscription{Topic: "t"})
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

// wantRead polls for longer than the session timeout and default.api.timeout.ms.
func (f groupFixture) wantRead(r *kclient.Reader, want ...string) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 70*time.Second)
	defer cancel()
	var got []string
	for ctx.Err() == nil {
		records, err := r.Poll(ctx, 0)
		if err != nil {
			f.t.Error(err)
			break
		}
		for _, rec := range records {
			got = append(got, string(rec.Value))
		}
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("read %q, want %q", got, want)
	}
}

func TestReader_CheckLeaders(t *testing.T) {
	withBothProtocols(t, func(f groupFixture) {
		r := f.join("default.api.timeout.ms=3000")
		defer r.Close(time.Minute)
		f.wantRead(r)
		want := func(topic, want string) {
			f.t.Helper()
			if got := fmt.Sprint(r.CheckLeaders(f.t.Context(), topic)); got != want {
				f.t.Errorf("%s: got %s, want %s", topic, got, want)
			}
		}
		want("t", "<nil>")
		want("missing", "<nil>")
		f.Net.Partition("app", f.Node(3).Host)
		want("t", "broker 3, which leads partition 0, does not answer")
		f.Node(3).Stop()
		want("t", "partition 0 has no leader")
		f.Net.Isolate("app")
		want("t", "no broker answers")
		f.Net.Heal()
	})
}
