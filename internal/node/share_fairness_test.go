package node

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// fetchPartitions fetches from the first n partitions, and returns those that delivered records.
func (s *sharer) fetchPartitions(n, maxRecords, maxBytes int32) (served []int32) {
	s.r.t.Helper()
	req := kmsg.NewPtrShareFetchRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, new("g"), &s.id, s.epoch
	req.MaxRecords, req.MaxBytes = maxRecords, maxBytes
	topic := kmsg.ShareFetchRequestTopic{TopicID: s.topic}
	for p := range n {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	req.Topics = append(req.Topics, topic)
	resp, err := ask[*kmsg.ShareFetchResponse](s.r, req)
	if err != nil || resp.ErrorCode != 0 {
		s.r.t.Fatal(resp, err)
	}
	s.epoch++
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if len(p.AcquiredRecords) > 0 {
				served = append(served, p.Partition)
			}
		}
	}
	return served
}

// Partitions with a backlog get equal turns, whichever limit fills the reply, whatever the member sends
// between its fetches, and wherever the idle partitions are.
func TestShareFetch_BacklogsTakeTurns(t *testing.T) {
	const partitions = 6
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	if err := r.create("s", partitions); err != nil {
		t.Fatal(err)
	}
	a := r.sharer("a", r.topicID("s"))
	r.shareCoordinator(a.topic)
	produce := func(p int32) {
		if _, err := r.put("s", p, batch.MetaWithoutProducer(0, 0, 0), []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	for p := range int32(partitions) {
		await(t, "the share state", func() bool { return r.initShare(a.topic, p, 1, 0) == nil })
		produce(p)
		await(t, "the first record", func() bool { return len(a.fetchPartitions(p+1, 1, 1)) == 1 })
	}
	want := map[int32]int{0: 2, 1: 2, 2: 2, 3: 2}
	for p := range want {
		for range 20 {
			produce(p)
		}
	}
	for name, between := range map[string]func(){
		"nothing":                 func() {},
		"an acknowledgement":      func() { a.tell(0, 0, 1) },
		"a fetch without records": func() { a.fetchPartitions(partitions, 0, 0) },
	} {
		for _, limits := range []struct{ records, bytes int32 }{{1, 1 << 20}, {500, 1}} {
			turns := map[int32]int{}
			for range 8 {
				for _, p := range a.fetchPartitions(partitions, limits.records, limits.bytes) {
					turns[p]++
				}
				between()
			}
			if !maps.Equal(turns, want) {
				t.Errorf("with %s between fetches of %+v, the turns are %v", name, limits, turns)
			}
		}
	}
}
