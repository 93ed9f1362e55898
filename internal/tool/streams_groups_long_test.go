//go:build long

package tool

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsCluster is a node with the streams groups live, idle, idle2 and idle3, of which only the first has a
// member, and the consumer group classic. The topic "in" has two partitions of four records.
type streamsCluster struct {
	*testing.T
	address string
	client  *kgo.Client
	admin   *kadm.Client
}

func newStreamsCluster(t *testing.T) *streamsCluster {
	t.Helper()
	address := startNode(t, "127.0.0.1:0", "group.streams.initial.rebalance.delay.ms=0",
		"group.streams.assignment.interval.ms=0", "group.streams.max.session.timeout.ms=600000",
		"group.streams.session.timeout.ms=600000").Addr("PLAINTEXT").String()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID("probe"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c := &streamsCluster{t, address, client, kadm.NewClient(client)}
	c.must(err)
	t.Cleanup(client.Close)
	_, err = c.admin.CreateTopics(t.Context(), 2, 1, nil, "in", "other", "foreign-changelog", "idle-x-other-changelog")
	c.must(err)
	for i := range int32(8) {
		c.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Partition: i % 2}).FirstErr())
	}
	for _, group := range []string{"live", "idle", "idle2", "idle3", "classic"} {
		var offsets kadm.Offsets
		offsets.AddOffset("in", 0, 3, -1)
		if group != "live" {
			offsets.AddOffset("in", 1, 1, -1)
			offsets.AddOffset("other", 0, 0, -1)
		}
		c.must(c.admin.CommitAllOffsets(t.Context(), group, offsets))
		if group != "classic" {
			c.join(group, group == "live")
		}
	}
	return c
}

func (c *streamsCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// join has a member take all tasks of a topology that reads "in" and repartitions it.
func (c *streamsCluster) join(group string, stay bool) {
	c.Helper()
	stateful := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: group + "-r-repartition"}},
		StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-s-changelog"}, {Topic: "foreign-changelog"}},
	}
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.ProcessID = group, "m1", 600000, new("p1")
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"in"}, RepartitionSinkTopics: []string{group + "-r-repartition"}},
			stateful,
		},
	}
	heartbeat := func() {
		resp, err := req.RequestWith(c.Context(), c.client.SeedBrokers()[0])
		if err != nil || resp.ErrorCode != 0 {
			c.Fatalf("StreamsGroupHeartbeat = %+v, %v; want no error", resp, err)
		}
		req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
		if resp.ActiveTasks != nil {
			req.ActiveTasks = resp.ActiveTasks
		}
	}
	for deadline := time.Now().Add(time.Minute); len(req.ActiveTasks) == 0; time.Sleep(20 * time.Millisecond) {
		if heartbeat(); time.Now().After(deadline) {
			c.Fatal("no tasks for", group)
		}
	}
	if !stay {
		req.MemberEpoch = -1
	}
	heartbeat()
}

func (c *streamsCluster) run(line string) (out, errs string, code int) {
	return runKalda(c.T, "", strings.Fields("kalda streams-groups --bootstrap-server "+c.address+" "+line)...)
}

// state returns a group's offsets of "in", and the topics whose names start with the group's.
func (c *streamsCluster) state(group string) string {
	c.Helper()
	offsets, err := c.admin.FetchOffsets(c.Context(), group)
	c.must(err)
	topics, err := kmsg.NewPtrMetadataRequest().RequestWith(c.Context(), c.client)
	c.must(err)
	var words []string
	for _, t := range topics.Topics {
		if strings.HasPrefix(*t.Topic, group+"-") {
			words = append(words, *t.Topic)
		}
	}
	for p, o := range offsets["in"] {
		words = append(words, fmt.Sprintf("%d:%d", p, o.At))
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// refusedChange matches the errors after which Apache's tool exits with 0, although no group or topic is absent.
var refusedChange = regexp.MustCompile(`can only be reset if|not part of the group|SubscribedToTopic|is not EMPTY`)

// Lines are compared in sorted order, because Apache's tool prints its rows in hash order.
func TestStreamsGroups_MatchesApacheOutput(t *testing.T) {
	t.Parallel()
	c := newStreamsCluster(t)
	golden, err := os.ReadFile("testdata/golden/streams-groups.txt")
	c.must(err)
	text := strings.ReplaceAll(string(golden), fmt.Sprintf("%-25s", "127.0.0.1:9092 (1)"),
		fmt.Sprintf("%-25s", c.address+" (1)"))
	for _, entry := range strings.Split(text, "$ ")[1:] {
		line, want, _ := strings.Cut(entry, "\n")
		out, errs, code := c.run(line)
		if usage, ok := strings.CutPrefix(want, "2|"); ok {
			if usage, want, _ = strings.Cut(usage, "\n"); !strings.HasPrefix(errs, usage) {
				t.Errorf("%s: %.200q, want %q", line, errs, usage)
			}
		}
		if refusedChange.MatchString(want) {
			want = strings.Replace(want, "exit 0", "exit 1", 1)
		}
		got := fmt.Sprintf("%sexit %d\n", out, code)
		if diff := cmp.Diff(slices.Sorted(strings.Lines(want)), slices.Sorted(strings.Lines(got))); diff != "" {
			t.Errorf("%s: the sorted output differs (-want +got):\n%s", line, diff)
		}
	}
	for group, want := range map[string]string{
		"live": "0:3 live-r-repartition live-s-changelog", "idle": "idle-x-other-changelog", "idle2": "",
		"idle3": "idle3-r-repartition idle3-s-changelog", "classic": "0:3 1:1", "foreign": "foreign-changelog",
	} {
		if got := c.state(group); got != want {
			t.Errorf("%s has %q, want %q", group, got, want)
		}
	}
}

func TestStreamsGroups_ResetDeletesOnlyOwnTopics(t *testing.T) {
	t.Parallel()
	c := newStreamsCluster(t)
	plan := func(rows string) string {
		path := filepath.Join(t.TempDir(), "plan.csv")
		c.must(os.WriteFile(path, []byte(rows), 0o600))
		return " --from-file " + path
	}
	const (
		all       = "idle-r-repartition idle-s-changelog idle-x-other-changelog"
		untouched = "0:3 1:1 " + all
		named     = "--execute --all-input-topics --to-earliest --delete-internal-topic "
	)
	for _, step := range []struct{ line, prints, state string }{
		{"--dry-run --all-input-topics --to-earliest", "NEW-OFFSET", untouched},
		{named + "in", "'in' is not an internal topic", untouched},
		{named + "foreign-changelog", "is not an internal topic", untouched},
		{named + "idle-x-other-changelog", "is not an internal topic", untouched},
		{named + "idle-s-changelog --delete-internal-topic live-s-changelog", "is not an internal topic", untouched},
		{"--execute --input-topic other --to-earliest --delete-all-internal-topics", "not part of", untouched},
		{"--execute --input-topic in:7 --to-earliest --delete-all-internal-topics", "do not exist", untouched},
		{"--execute --delete-all-internal-topics" + plan("idle2,in,0,0\n"), "No reset plan", untouched},
		{"--execute" + plan("in,1,2\n"), "NEW-OFFSET", "0:3 1:2 " + all},
		{"--execute --export --input-topic in:0 --to-latest", "in,0,4\n", "0:4 1:2 " + all},
		{named + "idle-s-changelog", "NEW-OFFSET", "0:0 1:0 idle-r-repartition idle-x-other-changelog"},
		{
			"--execute --all-input-topics --shift-by 1 --delete-all-internal-topics", "NEW-OFFSET",
			"0:1 1:1 idle-x-other-changelog",
		},
	} {
		out, errs, _ := c.run("--reset-offsets --group idle " + step.line)
		if got := c.state("idle"); got != step.state || !strings.Contains(out, step.prints) {
			t.Errorf("%s: left %q, want %q and the text %q\n%s%s", step.line, got, step.state, step.prints, out, errs)
		}
	}
}

func TestConsumerGroups_AnExportedResetIsExecuted(t *testing.T) {
	c := newStreamsCluster(t)
	line := "kalda consumer-groups --reset-offsets --group classic --topic in:0 --to-offset 2 --execute --export"
	out, errs, _ := runKalda(t, "", append(strings.Fields(line), "--bootstrap-server", c.address)...)
	offsets, err := c.admin.FetchOffsets(t.Context(), "classic")
	if c.must(err); !strings.Contains(out, "in,0,2\n") || offsets["in"][0].At != 2 {
		t.Errorf("the reset printed %q, %q and left the offsets %+v; want in,0,2 printed and committed",
			out, errs, offsets)
	}
}

func TestResets_AHugeShiftEndsAtTheLogEnd(t *testing.T) {
	c := newStreamsCluster(t)
	shift := " --shift-by 9223372036854775807 --bootstrap-server " + c.address
	for group, line := range map[string]string{
		"classic": "consumer-groups --reset-offsets --execute --group classic --topic in",
		"idle":    "streams-groups --reset-offsets --execute --group idle --input-topic in",
		"idle2":   "streams-application-reset --application-id idle2 --input-topics in",
	} {
		out, errs, _ := runKalda(t, "", strings.Fields("kalda "+line+shift)...)
		if got := c.state(group); !strings.HasPrefix(got, "0:4 1:4") {
			t.Errorf("%s: left %q\n%s%s", line, got, out, errs)
		}
	}
}

func TestConsumerGroups_ReportATopicsOwnError(t *testing.T) {
	groups := "consumer-groups --group classic --bootstrap-server " + newStreamsCluster(t).address
	expectOutput(t, groups+" --reset-offsets --dry-run --to-earliest --topic a/b", "", "invalid topic")
	expectOutput(t, groups+" --delete-offsets --topic a/b --topic gone --topic other:0", "",
		`other +0 +Successful.*a/b +- +\S+ \S+InvalidTopicException.*gone +- +\S+ \S+UnknownTopicOrPartitionException`)
}

func (c *streamsCluster) resetApplication(line string) (output string, code int) {
	line = "kalda streams-application-reset --bootstrap-server " + c.address + " --application-id " + line
	out, errs, code := runKalda(c.T, "", strings.Fields(line)...)
	return out + errs, code
}

func TestStreamsApplicationReset_RefusesAStreamsGroupWithMembers(t *testing.T) {
	t.Parallel()
	c := newStreamsCluster(t)
	before := c.state("live")
	for _, options := range []string{"", "--input-topics misspelled", "--force", "--dry-run"} {
		out, code := c.resetApplication("live " + options)
		if got := c.state("live"); got != before || code != 1 || !strings.Contains(out, "the members [m1]") {
			t.Errorf("%q: exit %d, left %q of %q\n%s", options, code, got, before, out)
		}
	}
}

func TestStreamsApplicationReset_KeepsTheTopicsOfAnotherApplication(t *testing.T) {
	t.Parallel()
	c := newStreamsCluster(t)
	c.join("idle-v2", true)
	// This group cannot own "idle-s-changelog", because a store's name is never empty.
	c.join("idle-s", false)
	_, err := c.admin.CreateTopics(t.Context(), 1, 1, nil, "idle-v2-store-changelog") // a store of "idle"
	c.must(err)
	const others = "idle-s-r-repartition idle-s-s-changelog idle-v2-r-repartition idle-v2-s-changelog"
	for _, step := range []struct {
		options, prints, state string
		code                   int
	}{
		{
			"--input-topics in", "Keeping the topic idle-v2-store-changelog, because it may belong to",
			"0:0 1:0 " + others + " idle-v2-store-changelog", 1,
		},
		{"--internal-topics idle-v2-store-changelog", "Deleting specified", "0:0 1:0 " + others, 0},
	} {
		out, code := c.resetApplication("idle " + step.options)
		if got := c.state("idle"); got != step.state || code != step.code || !strings.Contains(out, step.prints) {
			t.Errorf("%s: exit %d, left %q, want %q\n%s", step.options, code, got, step.state, out)
		}
	}
}

func TestShareGroups_ADryRunDeletesNothing(t *testing.T) {
	t.Parallel()
	testDryRunsDeleteNothing(t, "share-groups --group s")
}

func TestConsumerGroups_ADryRunDeletesNothing(t *testing.T) {
	t.Parallel()
	testDryRunsDeleteNothing(t, "consumer-groups --group classic")
}

func testDryRunsDeleteNothing(t *testing.T, tool string) {
	t.Helper()
	tool += " --bootstrap-server " + newStreamsCluster(t).address + " "
	expectOutput(t, tool+"--reset-offsets --topic in --to-offset 2 --execute", "", "NEW-OFFSET")
	for _, options := range []string{
		"--delete --dry-run", "--delete-offsets --topic in --dry-run", "--delete --group --dry-run",
		"--delete -- --dry-run", "--reset-offsets --to-latest --topic in --execute --topic -dry-run",
	} {
		out, errs, code := runKalda(t, "", strings.Fields("kalda "+tool+options)...)
		if reason, _, _ := strings.Cut(errs, "\n"); code != 1 || !strings.Contains(reason, "dry-run") {
			t.Errorf("%s: exit %d\n%s%s", options, code, out, errs)
		}
		expectOutput(t, tool+"--describe --dry-run", "", ` in +0 +2 `)
	}
}

func TestStreamsApplicationReset_ADryRunChangesNothing(t *testing.T) {
	t.Parallel()
	c := newStreamsCluster(t)
	_, err := c.admin.CreateTopics(t.Context(), 1, 1, nil, "classic-s-changelog")
	c.must(err)
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis = "classic", "m2", 600000
	join.SubscribedTopicNames, join.Topics = []string{"in"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if resp, err := join.RequestWith(t.Context(), c.client); err != nil || resp.ErrorCode != 0 {
		t.Fatalf("ConsumerGroupHeartbeat = %+v, %v; want no error", resp, err)
	}
	before := c.state("classic")
	for _, step := range []struct{ options, prints string }{
		{"--force --input-topics in --dry-run", "Deleting inferred"},
		{"--force --input-topics --dry-run", "--dry-run stands where a value is expected"},
		{"--dry-run", "memberId=m2"},
	} {
		out, _ := c.resetApplication("classic " + step.options)
		if got := c.state("classic"); got != before || !strings.Contains(out, step.prints) {
			t.Errorf("%s: left %q of %q\n%s", step.options, got, before, out)
		}
	}
}
