//go:build long

package destination

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

func TestPromotionAbortsWhatIsOpen(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.create()
		r := f.copy(0, inTxn(0, 1, "aborted"), inTxn(1, 2, "a"), marker(2, 1, false), marker(3, 2, true),
			inTxn(4, 1, "open"), inTxn(5, 3, "open"), plain(6, "b"))
		f.prints(r.OpenTransactions, "2")
		f.reads("1=a")
		f.Leader("t", 0).Kill()
		f.reads("1=a")

		mirrors := f.mirrors()
		_, err := f.w.AbortOpen(f.ctx, mirrors)
		f.is(err, errNotSealed)
		f.is(f.w.Seal(f.ctx, mirrors), nil)
		f.is(f.try(Append{End: 7, Batches: plain(7, "late")}).Err, ErrSealed)
		f.prints(f.ensure(topicWith()).State, "sealed")
		f.is(f.w.Unseal(f.ctx, mirrors), nil)
		f.copy(0, plain(7, "c"))
		f.prints(f.promote(mirrors), "2")

		f.is(f.w.Seal(f.ctx, mirrors), nil) // by a delayed second process
		f.Produce("t", 0, "d")
		f.prints(f.promote(mirrors), "0")
		f.is(f.try(Append{End: 11, Batches: plain(11, "late")}).Err, ErrNotMirror)
		f.reads("1=a 6=b 7=c 10=d")
		f.Leader("t", 0).Kill()
		f.reads("1=a 6=b 7=c 10=d")
	})
}

func TestClientsAreToldWhyAMirrorRefusesThem(t *testing.T) {
	run(t, threeBrokers, func(t *testing.T, f *fixture) {
		id := f.ensure(topicWith()).ID
		for _, records := range [][]byte{plain(0, "x"), inTxn(0, 1, "x")} {
			resp, err := (&kmsg.ProduceRequest{Acks: 1, TransactionID: new("x"), Topics: []kmsg.ProduceRequestTopic{
				{TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
			}}).RequestWith(f.ctx, f.Leader("t", 0))
			f.is(err, nil)
			answer := resp.Topics[0].Partitions[0]
			err = brokerError(answer.ErrorCode, answer.ErrorMessage)
			if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), "kalda mirror promote") {
				t.Error(err)
			}
		}
		grown, err := f.Admin().CreatePartitions(f.ctx, 1, "t")
		if err != nil || !strings.Contains(grown["t"].ErrMessage, "read-only mirror") {
			t.Errorf("CreatePartitions: %+v, %v", grown, err)
		}
	})
}

func TestLocalTransactionEndsWithoutAMarker(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.create()
		old := kgo.MaxVersions(kversion.V3_4_0()) // Such a producer adds the partition before it writes.
		producer := f.Producer(kgo.TransactionalID("x"), old)
		f.is(producer.BeginTransaction(), nil)
		f.prints(producer.ProduceSync(f.ctx, &kgo.Record{Topic: "t"}).FirstErr() != nil, "true")
		f.Producer(kgo.TransactionalID("x"), old) // This waits for the abort.
		f.copy(0, plain(0, "a"))
	})
}

func (f *fixture) commit(state tags.MirrorState, offset int64) GroupResult {
	return f.w.CommitOffsets(f.ctx, state, []Offset{{Target: target, Group: "g", Offset: offset, Metadata: "m"}})[0]
}

func (f *fixture) committed() kadm.Offset {
	offsets, err := f.Admin().FetchOffsets(f.ctx, "g")
	f.is(err, nil)
	return offsets["t"][0].Offset
}

func TestGroupOffsets(t *testing.T) {
	run(t, threeBrokers, func(_ *testing.T, f *fixture) {
		f.create()
		f.copy(0, plain(0, "a", "b"))
		f.prints(f.commit(tags.Mirroring, 9), "{g <nil>}")
		o := f.committed()
		f.prints([]any{o.At, o.LeaderEpoch, o.Metadata}, "[2 -1 m]")

		mirrors := f.mirrors()
		f.is(f.w.Seal(f.ctx, mirrors), nil)
		f.prints(f.commit(tags.MirrorSealed, 1), "{g <nil>}")
		f.is(f.commit(tags.Mirroring, 0).Err, ErrSealed)
		delayed := []Offset{{Target: target, Group: "g"}} // It was clamped before the seal.
		f.is(f.w.commit(f.ctx, tags.Mirroring, delayed), ErrSealed)

		member := f.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		f.prints(member.PollFetches(f.ctx).Records()[0].Offset, "1")
		f.is(f.commit(tags.MirrorSealed, 0).Err, ErrGroupActive)
		member.Close()

		f.is(f.w.Release(f.ctx, mirrors), nil)
		f.is(f.w.commit(f.ctx, tags.MirrorSealed, delayed), errNotSealed)
		f.prints(f.committed().At, "1")
	})
}
