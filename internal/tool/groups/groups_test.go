package groups

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestPrintGroups(t *testing.T) {
	var out bytes.Buffer
	printGroups(&cli.Env{Out: &out}, []listedGroup{{"cg2", "Consumer", "consumer"}})
	want := "GROUP                TYPE                 PROTOCOL            \n" +
		"cg2                  Consumer             consumer             \n"
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}

func TestParseDatetimeAndDuration(t *testing.T) {
	for text, want := range map[string]int64{
		"2020-01-01T00:00:00.000":       1577836800000,
		"2020-01-01T00:00:00.000Z":      1577836800000,
		"2020-01-01T02:00:00.000+02:00": 1577836800000,
		"2020-01-01T02:00:00.000+0200":  1577836800000,
	} {
		if got, err := parseDatetime(text); err != nil || got != want {
			t.Errorf("parseDatetime(%q) = %d, %v; want %d, nil", text, got, err, want)
		}
	}
	for text, want := range map[string]time.Duration{
		"PT5M": 5 * time.Minute, "P1DT2H": 26 * time.Hour,
		"PT1.5S": 1500 * time.Millisecond, "-PT1S": -time.Second,
	} {
		if got, err := java.ParseDuration(text); err != nil || got != want {
			t.Errorf("ParseDuration(%q) = %v, %v; want %v, nil", text, got, err, want)
		}
	}
	for _, text := range []string{"", "P", "5M", "bogus", "PT"} {
		if d, err := java.ParseDuration(text); err == nil {
			t.Errorf("ParseDuration(%q) = %v, nil; want an error", text, d)
		}
	}
}

func TestCSVText(t *testing.T) {
	for text, want := range map[string]string{
		"t2": "t2", "a,b": `"a,b"`, `a"b`: `"a""b"`,
		"a-topic-with-a-rather-long-name": `"a-topic-with-a-rather-long-name"`,
	} {
		if got := csvText(text); got != want {
			t.Errorf("csvText(%q) = %s; want %s", text, got, want)
		}
	}
}

// The expected tables are those of Apache Kafka 4.4.0's tool.
func TestGroupTables(t *testing.T) {
	v := groupView{
		id: "lg", state: "Stable", assignor: "range", coordinator: "127.0.0.1:37000  (1)", epoch: "-",
		targetEpoch: "-", members: []memberView{
			{
				id: "inst1-f7e7b896-02a0-4a17-9333-4dce1326e7de", instanceID: "inst1", host: "/127.0.0.1", clientID: "cB",
				epoch: "-", targetEpoch: "-", assigned: kclient.TopicPartitions{"live1": {0, 1}},
			},
			{
				id: "cA-944ff64a-5636-4cc3-ac3e-789a88a78f93", host: "/127.0.0.1", clientID: "cA", epoch: "-",
				targetEpoch: "-", assigned: kclient.TopicPartitions{"live1": {2}, "live2": {0, 1}},
			},
		},
	}
	golden, err := os.ReadFile("testdata/golden/groups.txt")
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	for _, printRow := range []string{"--members", "--members --verbose", "--state", "--state --verbose"} {
		o, err := consumerGroupsSpec().Parse(strings.Fields("--describe " + printRow))
		if err != nil {
			t.Fatal(err)
		}
		g := &groupsRun{Env: &cli.Env{Out: &b, Err: &b}, Options: o}
		if o.Has("members") {
			g.showMembers(&v)
		} else {
			g.showState(&v)
		}
	}
	if diff := cmp.Diff(string(golden), b.String()); diff != "" {
		t.Error(diff)
	}
}

// The expected tables are those of Apache Kafka 4.4.0's tool.
func TestShareGroupTables(t *testing.T) {
	member := func(id string, assigned ...kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) (
		m kmsg.ShareGroupDescribeResponseGroupMember,
	) {
		m.MemberID, m.ClientID, m.ClientHost, m.MemberEpoch = id, "probe", "/127.0.0.1", 4
		m.Assignment.TopicPartitions = assigned
		return m
	}
	type topic = kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition
	v := shareView{coordinator: "127.0.0.1:30000  (1)"}
	v.GroupID, v.GroupState, v.GroupEpoch, v.AssignmentEpoch = "sg", "Stable", 4, 4
	v.Members = []kmsg.ShareGroupDescribeResponseGroupMember{
		member("m-one", topic{Topic: "t2", Partitions: []int32{0}}, topic{Topic: "t1", Partitions: []int32{2, 0}}),
		member("m-three"),
		member("m-two", topic{Topic: "t1", Partitions: []int32{1}}),
	}
	golden, err := os.ReadFile("testdata/golden/share-groups.txt")
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	for _, printRow := range []string{"--members", "--members --verbose", "--state", "--state --verbose"} {
		o, err := shareGroupsSpec().Parse(strings.Fields("--describe " + printRow))
		if err != nil {
			t.Fatal(err)
		}
		g := &shareRun{&groupsRun{Env: &cli.Env{Out: &b, Err: &b}, Options: o}}
		if o.Has("members") {
			g.showMembers(&v)
		} else {
			g.showState(&v)
		}
	}
	if diff := cmp.Diff(string(golden), b.String()); diff != "" {
		t.Error(diff)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestExportCSV_FailsIfItCannotWrite(t *testing.T) {
	g := &groupsRun{Env: &cli.Env{Out: fullDisk{}}}
	if err := g.exportCSV([]resetRow{{"g", "t", 0, 1}}, false); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("exportCSV() = %v; want %v", err, syscall.ENOSPC)
	}
}
