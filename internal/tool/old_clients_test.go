package tool

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/admin"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/doctor"
)

func TestFeatures_WarnOfOldClients(t *testing.T) {
	startSignalHandling(t)
	cfg := clustertest.Config{Controllers: 1, Brokers: 2, Stopped: true}
	clustertest.Run(t, cfg, func(t *testing.T, c *clustertest.Cluster) {
		for _, n := range c.Nodes {
			n.Format.Release = "3.8"
		}
		c.Start(c.Nodes...)
		c.CreateTopicOn("t", []int32{3})
		server := c.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092"
		upgrade := func(arguments, want string) {
			t.Helper()
			var out, errs bytes.Buffer
			env := &cli.Env{Out: &out, Err: &errs, Getenv: os.Getenv, Network: c.Net.Host("app")}
			code := admin.Features(env, strings.Fields("--bootstrap-server "+server+" upgrade --metadata "+arguments))
			if code != 0 || !strings.Contains(errs.String(), want) || want == "" && errs.Len() > 0 {
				t.Errorf("%s: got %d, %q, %q; want the warning %q", arguments, code, &out, &errs, want)
			}
		}
		upgrade("4.0 --dry-run", "")
		old := c.Client(kgo.MaxVersions(kversion.V0_10_2()), kgo.DisableIdempotentWrite(), kgo.ClientID("billing"))
		if err := old.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		upgrade("3.9", "")
		upgrade("4.0 --dry-run", "Produce v2")
		upgrade("4.0", `client "billing" from `)
		upgrade("4.1", "")
		wantFindings(t, c, doctor.Warning, "Produce v2")
	})
}
