package node

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// sharer is a member of share group g, on a connection of its own.
type sharer struct {
	r     *rig
	id    string
	topic [16]byte
	epoch int32

	minBytes int32
	throttle time.Duration // what the last fetch was told
}

func (r *rig) sharer(id string, topic [16]byte) *sharer {
	r.t.Helper()
	conn, err := dialRPC(r.t.Context(), r.n.Addr("PLAINTEXT").String(), id)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.fail(errors.New("the test ends")) })
	return &sharer{r: &rig{t: r.t, n: r.n, conn: conn}, id: id, topic: topic}
}

// fetch waits for up to so many records of partition 0 and tells which came, as first-last*deliveries.
func (s *sharer) fetch(most int32, wait time.Duration) (got []string, offsets []int64, err error) {
	group := "g"
	req := kmsg.NewPtrShareFetchRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &group, &s.id, s.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), max(s.minBytes, 1), 1<<20
	req.MaxRecords, req.BatchSize, req.ShareAcquireMode = most, most, 1
	if s.epoch == 0 {
		req.Topics = []kmsg.ShareFetchRequestTopic{{
			TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
		}}
	}
	resp, err := ask[*kmsg.ShareFetchResponse](s.r, req)
	if err != nil {
		return nil, nil, err
	}
	if resp.ErrorCode != 0 {
		return nil, nil, kerr.Code(resp.ErrorCode)
	}
	s.epoch++
	s.throttle = time.Duration(resp.ThrottleMillis) * time.Millisecond
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return nil, nil, kerr.Code(p.ErrorCode)
			}
			values := map[int64][]byte{}
			if _, err := collect(values, p.Records); err != nil {
				return nil, nil, err
			}
			for _, a := range p.AcquiredRecords {
				got = append(got, fmt.Sprintf("%d-%d*%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
				for at := a.FirstOffset; at <= a.LastOffset; at++ {
					if values[at] == nil {
						return nil, nil, fmt.Errorf("acquired %d, and there is no record", at)
					}
					offsets = append(offsets, at)
				}
			}
		}
	}
	return got, offsets, nil
}

// tell acknowledges neighbouring records.
func (s *sharer) tell(first, last int64, types ...int8) error {
	group := "g"
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &group, &s.id, s.epoch
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: s.topic,
		Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types},
			},
		}},
	}}
	resp, err := ask[*kmsg.ShareAcknowledgeResponse](s.r, req)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.Code(resp.ErrorCode)
	}
	s.epoch++
	return codeOf(resp.Topics[0].Partitions[0].ErrorCode)
}

func (s *sharer) expect(most int32, wait time.Duration, want ...string) {
	s.r.t.Helper()
	got, _, err := s.fetch(most, wait)
	if err != nil || !slices.Equal(got, want) {
		s.r.t.Fatalf("%s got %v, %v; want %v", s.id, got, err, want)
	}
}

// shared makes topic s, which group g has from its start, with n records.
func (r *rig) shared(n int) (topic [16]byte) {
	r.t.Helper()
	if err := r.create("s", 1); err != nil {
		r.t.Fatal(err)
	}
	topic = r.topicID("s")
	r.shareCoordinator(topic)
	if err := r.initShare(topic, 0, 1, 0); err != nil {
		r.t.Fatal(err)
	}
	r.fill(n)
	return topic
}

func (r *rig) fill(n int) {
	r.t.Helper()
	for range n {
		if _, err := r.put("s", 0, batch.MetaWithoutProducer(0, 0, 0), []byte("x")); err != nil {
			r.t.Fatal(err)
		}
	}
}

const soon = 5 * time.Second // longer than anything takes

// A waiting fetch ends when there is something for it: a new record, or one that somebody gives back.
func TestShareFetch_Waits(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(1)
	a, b := r.sharer("a", topic), r.sharer("b", topic)
	a.expect(1, soon, "0-0*1")
	done := make(chan string)
	wait := func() {
		got, _, err := b.fetch(9, soon)
		done <- fmt.Sprint(got, err)
	}
	for _, step := range []struct {
		do   func() error
		want string
	}{
		{func() error { return a.tell(0, 0, 2) }, "[0-0*2] <nil>"},
		{func() error { r.fill(1); return nil }, "[1-1*1] <nil>"},
	} {
		go wait()
		await(t, "the fetch to wait", func() bool { return r.n.metrics.broker.ParkedShareFetch.Load() == 1 })
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if got := <-done; got != step.want {
			t.Fatalf("%s, want %s", got, step.want)
		}
	}
}

// What can't be meant is refused whole, with Apache's codes, and changes nothing.
func TestShareFetch_MalformedAcknowledgements(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	a := r.sharer("a", r.shared(6))
	a.expect(5, soon, "0-4*1")
	for _, bad := range []struct {
		first, last int64
		types       []int8
		want        kerr.Code
	}{
		{0, 1, nil, kerr.InvalidRequest},
		{0, 1, []int8{1, 1, 1}, kerr.InvalidRequest},
		{0, 2, []int8{1, 1}, kerr.InvalidRequest},
		{0, 0, []int8{5}, kerr.InvalidRequest},
		{0, 0, []int8{-1}, kerr.InvalidRequest},
		{0, 0, []int8{4}, kerr.InvalidRequest}, // a renewal that isn't announced
		{2, 1, []int8{1}, kerr.InvalidRequest},
		{4, 9, []int8{1}, kerr.InvalidRequest},
		{0, 1<<63 - 1, []int8{1}, kerr.InvalidRequest},
		{-1 << 63, 1<<63 - 1, []int8{1}, kerr.InvalidRequest},
		{-1, 1<<63 - 1, []int8{1}, kerr.InvalidRequest},
		{-1 << 63, 0, []int8{1}, kerr.InvalidRequest},
		{-2, 0, []int8{1}, kerr.InvalidRequest},
		{5, 5, []int8{1}, kerr.InvalidRequest},
	} {
		if err := a.tell(bad.first, bad.last, bad.types...); !errors.Is(err, bad.want) {
			t.Errorf("acknowledging %d to %d as %v = %v; want %v",
				bad.first, bad.last, bad.types, err, bad.want)
		}
	}
	if err := a.tell(0, 4, 2); err != nil {
		t.Fatal(err)
	}
	a.expect(9, soon, "0-4*2", "5-5*1")
}

// Nobody has records of a group that has just come, whether its state was read already or not.
func TestShareFetch_AcknowledgesTooEarly(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	a := r.sharer("a", r.shared(1))
	a.expect(0, 0)
	if err := a.tell(0, 0, 1); !errors.Is(err, kerr.InvalidRecordState) {
		t.Fatal(err)
	}
}

// A partition that a ShareFetch names twice is answered twice, each time with its own outcome. The first record stays
// out: else the group's start could pass what is told again, and of records before it nothing is wrong.
func TestShareFetch_NamedTwice(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	a := r.sharer("a", r.shared(5))
	a.expect(5, soon, "0-4*1")
	group := "g"
	req := kmsg.NewPtrShareFetchRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &group, &a.id, a.epoch
	ack := kmsg.ShareFetchRequestTopicPartition{
		AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: 1, LastOffset: 2, AcknowledgeTypes: []int8{1}},
		},
	}
	req.Topics = []kmsg.ShareFetchRequestTopic{{
		TopicID: a.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{ack, ack},
	}}
	resp, err := ask[*kmsg.ShareFetchResponse](a.r, req)
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 2 {
		t.Fatalf("ShareFetch = %+v, %v; want one topic with two partitions", resp, err)
	}
	one, two := resp.Topics[0].Partitions[0], resp.Topics[0].Partitions[1]
	if one.AcknowledgeErrorCode != 0 || two.AcknowledgeErrorCode == 0 || two.AcknowledgeErrorMessage == nil {
		t.Errorf("%+v, then %+v", one, two)
	}
}

// The log may lose records under a group: those aren't waited for, and what a member says about them is fine.
func TestShareFetch_TruncatedLog(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(10)
	a := r.sharer("a", topic)
	a.expect(4, soon, "0-3*1")
	truncate := func(to int64) {
		t.Helper()
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.Version, req.TimeoutMillis = 2, 5000
		req.Topics = []kmsg.DeleteRecordsRequestTopic{{
			Topic: "s", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: to}},
		}}
		resp, err := ask[*kmsg.DeleteRecordsResponse](r, req)
		if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatal(resp, err)
		}
	}
	truncate(2)
	if err := a.tell(1, 2, 1); err != nil {
		t.Fatal(err)
	}
	if err := a.tell(3, 3, 2); err != nil {
		t.Fatal(err)
	}
	a.expect(2, soon, "3-3*2", "4-4*1")
	truncate(8)
	a.expect(9, soon, "8-9*1")
	if err := a.tell(3, 9, 1); err != nil {
		t.Fatal(err)
	}
	if got := r.readShare(topic, 0, 9); got != "NONE 1 8 8-9:2*1" {
		t.Fatal(got)
	}
}

// shareVersion changes the feature; kind is 1 to go up, 2 to go down.
func (r *rig) shareVersion(to int16, kind int8) {
	r.t.Helper()
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version, req.TimeoutMillis = 2, 5000
	f := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	f.Feature, f.MaxVersionLevel, f.UpgradeType = meta.FeatureShare, to, kind
	req.FeatureUpdates = append(req.FeatureUpdates, f)
	if resp, err := ask[*kmsg.UpdateFeaturesResponse](r, req); err != nil || resp.ErrorCode != 0 {
		r.t.Fatal(resp, err)
	}
}

// Without the feature members are refused, and what they had is available when it is back.
func TestShareFetch_FeatureDowngradedInUse(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(2)
	a := r.sharer("a", topic)
	a.expect(9, soon, "0-1*1")
	r.shareVersion(0, 2)
	if _, _, err := a.fetch(9, 0); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Fatal(err)
	}
	if err := a.tell(0, 0, 1); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Fatal(err)
	}
	r.shareVersion(2, 1)
	if _, _, err := a.fetch(9, 0); !errors.Is(err, kerr.ShareSessionNotFound) {
		t.Fatal(err)
	}
	a.epoch = 0
	a.expect(9, soon, "0-1*2")
}

// played is what a member knows after its node has stopped.
type played struct {
	accepted map[int64]bool // The node has confirmed these.
	// unanswered is the record that the member was accepting when the node stopped, or -1. Another file
	// operation can stop the node after it has stored that acknowledgement and before it answers.
	unanswered int64
}

// play has a member accept or give back records until the disk of its node stops.
func (s *sharer) play() played {
	out, released := played{accepted: map[int64]bool{}, unanswered: -1}, map[int64]bool{}
	for range 12 {
		_, got, err := s.fetch(4, 10*time.Millisecond)
		if err != nil {
			return out
		}
		for _, at := range got {
			if out.accepted[at] {
				s.r.t.Errorf("%d was accepted and came again", at)
			}
			if at%5 == 3 && !released[at] {
				released[at] = true
				if s.tell(at, at, 2) != nil {
					return out
				}
				continue
			}
			if s.tell(at, at, 1) != nil {
				out.unanswered = at
				return out
			}
			out.accepted[at] = true
		}
	}
	return out
}

// Of many members that wait for one record one is woken, and of many records each gets one at once.
func TestShareFetch_WakesWhoGetsSomething(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(0)
	const members = 12
	got := make(chan string, members)
	m := &r.n.metrics.broker
	wait := func(id int) {
		s := r.sharer(fmt.Sprint("m", id), topic)
		go func() {
			all, _, err := s.fetch(1, time.Minute)
			got <- fmt.Sprint(all, err)
		}()
	}
	for id := range members {
		wait(id)
	}
	await(t, "all to wait", func() bool { return m.ParkedShareFetch.Load() == members })
	before := m.ShareFetchResumes.Load()
	r.fill(1)
	if one := <-got; one != "[0-0*1] <nil>" {
		t.Fatal(one)
	}
	if n := m.ShareFetchResumes.Load() - before; n != 1 {
		t.Errorf("%d members looked for one record", n)
	}
	recs := make([]batch.Record, members-1)
	for i := range recs {
		recs[i].OffsetDelta, recs[i].Value = int32(i), []byte("x")
	}
	raw, err := batch.Build(nil, batch.MetaWithoutProducer(0, 0, time.Now().UnixMilli()), recs)
	if err != nil {
		t.Fatal(err)
	}
	if _, code := r.n.broker.Partition("s", 0).Leadership().AppendLocal(raw); code != 0 {
		t.Fatal(code)
	}
	var all []string
	for range members - 1 {
		all = append(all, <-got)
	}
	slices.Sort(all)
	if len(slices.Compact(all)) != members-1 {
		t.Error(all)
	}
}

func TestShareFetch_DoesNotWaitForMinBytesBehindABacklog(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	a := r.sharer("a", r.shared(2))
	if err := r.n.broker.Partition("s", 0).Log().Roll(0); err != nil {
		t.Fatal(err)
	}
	r.fill(1)
	a.minBytes = 1 << 20
	a.expect(10, time.Hour, "0-1*1")
}
