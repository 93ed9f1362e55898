package node

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// shareLag returns the lag of share group g on partition 0 of topic s.
func (r *rig) shareLag() int64 {
	r.t.Helper()
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Version = 1
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "s", Partitions: []int32{0}}},
	}}
	resp, err := ask[*kmsg.DescribeShareGroupOffsetsResponse](r, req)
	if err != nil || resp.Groups[0].Topics[0].Partitions[0].ErrorCode != 0 {
		r.t.Fatal(resp, err)
	}
	return resp.Groups[0].Topics[0].Partitions[0].Lag
}

func TestShareFetch_LagEndsWithoutAnAcknowledgement(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	a := r.sharer("a", r.shared(5))
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Version, req.TimeoutMillis = 2, 60_000
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{
		Topic: "s", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 5}},
	}}
	if _, err := ask[*kmsg.DeleteRecordsResponse](r, req); err != nil {
		t.Fatal(err)
	}
	await(t, "a lag of 0", func() bool {
		a.expect(9, 0)
		return r.shareLag() == 0
	})
}
