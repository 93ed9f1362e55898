//go:build long

package doctor

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestSchemas_Takeover(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1}, func(t *testing.T, c *clustertest.Cluster) {
		write := func(topic string, r schemalog.Record) {
			record := &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value}
			if err := c.Client().ProduceSync(t.Context(), record).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		version := func(n int32, text string) schemalog.Record {
			return (&schemalog.Schema{Subject: "a", Version: n, ID: n, Text: text}).Record()
		}
		want := func(exitCode int, part string) {
			t.Helper()
			r := examineCluster(t, c, Options{Bootstrap: c.Node(1).Addr(), SchemasTopic: "old"})
			var text strings.Builder
			r.WriteText(&text, true)
			if r.ExitCode() != exitCode || !strings.Contains(text.String(), part) {
				t.Errorf("want exit code %d and %q, got:\n%s", exitCode, part, &text)
			}
		}
		want(2, "does not exist")
		c.CreateTopic("old", 1, 1, "cleanup.policy=compact")
		want(1, "no schemas")
		write("old", version(1, `"int"`))
		want(1, "lacks 1 versions")
		c.CreateTopic("_schemas", 1, 1, "cleanup.policy=compact")
		write("_schemas", version(1, `"int"`))
		want(0, "1 versions")
		write("old", schemalog.Record{Key: []byte(`{"keytype":"ASSOC"}`), Value: []byte("{}")})
		want(1, "ASSOC")
		write("old", version(2, "{"))
		want(1, "cannot compare schemas with version 2")
		write("_schemas", version(2, `"long"`))
		want(2, "name other schemas")
	})
}
