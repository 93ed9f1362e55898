package admin

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/tool/cli"
)

func readTestAssignment(t *testing.T, text string) (*assignment, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	const file = "plan.json"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	o, err := reassignSpec().Parse([]string{"--reassignment-json-file", file})
	if err != nil {
		t.Fatal(err)
	}
	a, err := (&reassignRun{Env: &cli.Env{Err: io.Discard}, Options: o}).readAssignment()
	if err == nil {
		err = a.validate()
	}
	return a, err
}

// The expected errors are those of Apache Kafka 4.4.0's tool, some with the file and line added.
func TestReassignmentPlan(t *testing.T) {
	planWith := func(text string) string {
		return `{"version":1,"partitions":[{"topic":"foo","partition":0,` + text + `}]}`
	}
	for text, want := range map[string]string{
		`{}`:                                   "Partition reassignment list cannot be empty",
		`{"version":2,"partitions":[]}`:        "plan.json:1: Not supported version field value 2",
		planWith("\n" + `"replicas":[1,null]`): "plan.json:2: Expected `Integer` value, received null",
		planWith(`"replicas":[]`):              "Partition replica list cannot be empty",
		planWith(`"replicas":[1,2],"log_dirs":["any"]`):                         "plan.json:1: Size of replicas list [1, 2] is different from size of log dirs list [any] for partition foo-0",
		planWith(`"replicas":[1,1]`):                                            "Partition replica lists may not contain duplicate entries: foo-0 contains multiple entries for 1",
		planWith(`"replicas":[1]},{"topic":"foo","partition":0,"replicas":[2]`): "Partition reassignment contains duplicate topic partitions: foo-0",
		planWith(`"replicas":[2,1],"log_dirs":["/b","any"]`):                    "<nil>",
	} {
		if _, err := readTestAssignment(t, text); fmt.Sprint(err) != want {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	a, err := readTestAssignment(t, planWith(`"replicas":[2,1],"log_dirs":["/b","any"]`))
	if want := planWith(`"replicas":[2,1],"log_dirs":["/b","any"]`); err != nil || a.String() != want {
		t.Errorf("written as %s, %v", a, err)
	}
	if got := fmt.Sprint(a.explicitLogDirs()); got != "map[foo-0-2:/b]" {
		t.Errorf("directories: %s", got)
	}
}

// The expected routes are those that Apache Kafka 4.4.0's tool throttled in this case: foo-0 to foo-2 are
// being reassigned, and foo-2 gets a new target.
func TestCopyRoutes(t *testing.T) {
	move := func(all string, adding ...int32) kmsg.ListPartitionReassignmentsResponseTopicPartition {
		m := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		for c := range strings.SplitSeq(all, ",") {
			m.Replicas = append(m.Replicas, int32(c[0]-'0'))
		}
		m.AddingReplicas = adding
		return m
	}
	active := reassignments{
		{Topic: "foo", Partition: 0}: move("1,3,2", 1, 3), {Topic: "foo", Partition: 1}: move("3,1,2", 1), {Topic: "foo", Partition: 2}: move("1,2,3", 2),
	}
	target := &assignment{replicas: map[ident.TopicPartition][]int32{{Topic: "foo", Partition: 2}: {2}, {Topic: "bar", Partition: 1}: {2}}}
	current := &assignment{replicas: map[ident.TopicPartition][]int32{{Topic: "foo", Partition: 2}: {1, 2, 3}, {Topic: "bar", Partition: 1}: {3}}}
	got := map[string][]int32{}
	for p, m := range copyRoutes(target, current, active) {
		got[p.String()+" from"], got[p.String()+" to"] = m.sources, m.destinations
	}
	if diff := cmp.Diff(map[string][]int32{
		"foo-0 from": {2}, "foo-0 to": {1, 3}, "foo-1 from": {3, 2}, "foo-1 to": {1}, "foo-2 from": {1, 3},
		"foo-2 to": {2}, "bar-1 from": {3}, "bar-1 to": {2},
	}, got); diff != "" {
		t.Error(diff)
	}
}
