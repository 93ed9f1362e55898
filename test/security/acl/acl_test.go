//go:build long || processes

package acl

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

const golden = "testdata/apache.txt"

func recorded(t *testing.T) []string {
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n\n")
}

func compare(t *testing.T, got, want []string) {
	if len(got) != len(want) {
		t.Fatalf("%d steps, but %s has %d: record it again", len(got), golden, len(want))
	}
	for i := range want {
		if got[i] != want[i] {
			g, w := strings.Split(got[i], "\n"), strings.Split(want[i], "\n")
			t.Errorf("%s\ngot\n%s\nrecorded\n%s", g[0], without(g, w), without(w, g))
		}
	}
}

func without(lines, others []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return slices.Contains(others, l) }), "\n")
}

// withoutLeakedIDs applies the one intended difference. Apache's AlterShareGroupOffsets returns the id of a topic
// that it denies, and so reveals that the topic exists.
func withoutLeakedIDs(paragraphs []string) []string {
	leak := regexp.MustCompile(`TopicID=\S+ (Partitions=\{!TOPIC_AUTHORIZATION_FAILED)`)
	for i, p := range paragraphs {
		if strings.HasPrefix(p, "broker AlterShareGroupOffsets ") {
			paragraphs[i] = leak.ReplaceAllString(p, "$1")
		}
	}
	return paragraphs
}

// With separate nodes, every forwarded request travels in an Envelope.
func TestKaldaAnswersAsRecorded(t *testing.T) {
	for name, config := range map[string]clustertest.Config{
		"combined": {Combined: 1},
		"separate": {Controllers: 1, Brokers: 1},
	} {
		t.Run(name, func(t *testing.T) {
			config.Properties = securityProperties()
			clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
				broker := c.Nodes[len(c.Nodes)-1]
				client := newClient(t, c.Net.Host(clustertest.ClientHost), broker.Addr(), c.Nodes[0].ControllerAddr())
				checkEveryAPIIsGuarded(client)
				compare(t, client.run(loadSteps(t)), withoutLeakedIDs(recorded(t)))
			})
		})
	}
}

// checkEveryAPIIsGuarded fails for an advertised API unless the recording shows that its answer depends on the
// user's rights. So a new handler cannot pass the tests without a check.
func checkEveryAPIIsGuarded(c *client) {
	public := []kmsg.Key{
		kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry,
	}
	paragraphs := recorded(c.t)
	for listener := range c.listeners {
		for _, row := range c.ask(listener, "none", &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
			key := kmsg.Key(row.ApiKey)
			title := listener + " " + key.Name() + " "
			if key == kmsg.DescribeUserSCRAMCredentials || key == kmsg.DescribeDelegationToken {
				title = "broker " + key.Name() + " " // Apache's controllers only advertise these. Ours use the broker's rows.
			}
			guarded := func(p string) bool { return strings.HasPrefix(p, title) && strings.Count(p, "\n") > 1 }
			if !slices.Contains(public, key) && !slices.ContainsFunc(paragraphs, guarded) {
				c.t.Errorf("no step shows that %sis authorized", title)
			}
		}
	}
}
