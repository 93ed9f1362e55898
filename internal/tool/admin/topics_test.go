package admin

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParseAssignment(t *testing.T) {
	got, err := parseAssignment("1:2,2:3")
	if diff := cmp.Diff([][]int32{{1, 2}, {2, 3}}, got); diff != "" || err != nil {
		t.Error(err, diff)
	}
	for text, want := range map[string]string{
		"1:1":   "Partition replica lists may not contain duplicate entries: 1",
		"1,2:3": "Partition 1 has different replication factor: [2,3]",
		"x":     `For input string: "x"`,
	} {
		if _, err := parseAssignment(text); err == nil || err.Error() != want {
			t.Errorf("parseAssignment(%q) = %v; want the error %q", text, err, want)
		}
	}
}

func TestTopicTable(t *testing.T) {
	var b bytes.Buffer
	v := topicView{name: "t", id: [16]byte{1}, partitions: []partitionView{
		{number: 0, leader: 1, replicas: []int32{1, 2}, isr: []int32{1}, hasELR: true},
		{number: 1, leader: -1, replicas: []int32{1, 2}, isr: nil, adding: []int32{3}, removing: []int32{2}},
	}}
	writeTopic(&b, &v, "a=b")
	for i := range v.partitions {
		writePartition(&b, "t", &v.partitions[i])
	}
	want := "Topic: t\tTopicId: AQAAAAAAAAAAAAAAAAAAAA\tPartitionCount: 2\tReplicationFactor: 2\tConfigs: a=b\n" +
		"\tTopic: t\tPartition: 0\tLeader: 1\tReplicas: 1,2\tIsr: 1\tElr: \tLastKnownElr: \n" +
		"\tTopic: t\tPartition: 1\tLeader: none\tReplicas: 1,2\tIsr: \tAdding Replicas: 3\tRemoving Replicas: 2" +
		"\tElr: N/A\tLastKnownElr: N/A\n"
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Error(diff)
	}
}
