package group

import (
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

func TestOffsetsBelongToATopicID(t *testing.T) {
	deleted, recreated, now := UUID{1}, UUID{2}, time.Unix(1, 0)
	img, _, err := meta.Empty().Apply(0, 1, 0,
		[][]byte{record.AppendMetadata(nil, &record.Topic{Name: "t", TopicID: recreated}, 0)})
	if err != nil {
		t.Fatal(err)
	}
	c := New(Defaults(), [32]byte{})
	step := func(in Input) Output {
		c.Step(now, 1, in)
		return c.Drain().Replies[0].Out
	}
	commit := func(partition int32, topic UUID, offset int64) *Commit {
		return &Commit{Group: "g", Generation: -1, Retention: -1, Offsets: []CommitOffset{
			{Topic: "t", Partition: partition, TopicID: topic, Offset: offset},
		}}
	}
	want := func(in *Fetch, omitted bool, offsets ...int64) {
		t.Helper()
		in.Group, in.MemberEpoch = "g", -1
		out := step(in).(*Fetched)
		var got []int64
		for _, o := range out.Offsets {
			got = append(got, o.Offset)
		}
		if !slices.Equal(got, offsets) || out.HasOmittedOffsets != omitted {
			t.Errorf("offsets %v, omitted %t; want %v, %t", got, out.HasOmittedOffsets, offsets, omitted)
		}
	}
	step(commit(0, deleted, 10))
	step(commit(1, recreated, 11))
	step(commit(2, UUID{}, 12)) // as stored in ZooKeeper mode
	step(commit(3, deleted, 13))
	step(&TxnCommit{Commit: *commit(3, recreated, 23), ProducerID: 1})
	step(&TxnCommit{Commit: *commit(4, deleted, 24), ProducerID: 1})
	want(&Fetch{Image: img, All: true}, true, 11, 12)
	want(&Fetch{Image: img, Partitions: []ident.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}}}, true, -1, 11)

	step(&TopicsDeleted{Topics: []string{"t"}, IDs: []UUID{deleted}})
	step(&EndTxn{ProducerID: 1, Committed: true})
	want(&Fetch{All: true}, false, 11, 23)
}

// The log refuses the first tombstone. Without another, the next coordinator would serve the offset.
func TestRefusedTombstoneIsRetriedAroundATransaction(t *testing.T) {
	offset := Commit{Group: "g", Generation: -1, Retention: -1, Offsets: []CommitOffset{
		{Topic: "t", Partition: 0, Offset: 7},
	}}
	pending := &TxnCommit{Commit: offset, ProducerID: 1}
	for name, steps := range map[string]struct{ before, after []Input }{
		"the old topic's offset is pending": {before: []Input{pending}},
		"the old topic's offset commits":    {[]Input{pending}, []Input{&EndTxn{ProducerID: 1, Committed: true}}},
		"the new topic's offset is aborted": {[]Input{&offset}, []Input{pending, &List{}, &EndTxn{ProducerID: 1}}},
	} {
		c, now := New(Defaults(), [32]byte{}), time.Unix(1, 0)
		for _, in := range steps.before {
			c.Step(now, 0, in)
		}
		mark := c.Mark()
		c.Step(now, 0, &TopicsDeleted{Topics: []string{"t"}})
		c.Drain()
		c.Rollback(now, mark)
		for _, in := range steps.after {
			c.Step(now, 0, in)
			now = now.Add(tombstoneRetryDelay)
		}
		c.Tick(now.Add(time.Minute))
		if records := c.Drain().Append; len(records) == 0 || records[len(records)-1].Value != nil {
			t.Errorf("%s: no tombstone", name)
		}
	}
}
