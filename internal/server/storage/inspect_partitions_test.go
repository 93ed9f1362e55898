package storage

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/seglog"
)

func TestReportEmpty_NamesALogWithAnotherTopicID(t *testing.T) {
	tp := seglog.TopicPartition{Topic: "t"}
	for _, c := range []struct {
		zooKeeper bool
		state     seglog.FolderState
		want      string
	}{
		{true, seglog.FolderLive, "its replica is not started"},
		{true, seglog.FolderStray, "starts empty"},
		{false, seglog.FolderLive, "starts empty"},
	} {
		old := folder{Folder: &seglog.Folder{TopicPartition: tp, State: c.state, TopicID: [16]byte{1}}}
		in := Inspection{node: &Node{ZooKeeper: c.zooKeeper}, folders: map[seglog.TopicPartition][]folder{tp: {old}}}
		in.reportEmpty(&replica{TopicPartition: tp, topicID: [16]byte{2}})
		if len(in.Findings) != 1 || !strings.Contains(in.Findings[0].Problem, c.want) {
			t.Errorf("%+v: got %+v", c, in.Findings)
		}
	}
}
