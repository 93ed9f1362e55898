package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

const (
	letterTopic = "errors.deadletterqueue.topic.name"
	letterCopy  = "errors.deadletterqueue.copy.record.enable"
	takesThem   = "errors.deadletterqueue.group.enable"
	makesThem   = "errors.deadletterqueue.auto.create.topics.enable"
)

// letters is what a partition of a dead-letter topic holds: key, value, and what the headers say.
func (r *rig) letters(topic string, n int32) (all []string) {
	r.t.Helper()
	p := r.n.broker.Partition(topic, n)
	if p == nil {
		return nil
	}
	s, err := p.Log().Read(0, p.HW(), 1<<20, true)
	if err != nil {
		r.t.Fatal(err)
	}
	defer s.Release()
	raw, err := s.AppendTo(nil)
	for err == nil && len(raw) > 0 {
		var v batch.View
		if v, raw, err = batch.Next(raw); err != nil {
			break
		}
		recs, err := v.Records(nil)
		if err != nil {
			r.t.Fatal(err)
		}
		var rec batch.Record
		for recs.Next(&rec) {
			line := fmt.Sprintf("%q=%q", rec.Key, rec.Value)
			for _, h := range rec.Headers {
				line += " " + strings.TrimPrefix(h.Key, "__dlq.errors.") + ":" + string(h.Value)
			}
			all = append(all, line)
		}
		recs.Close()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return all
}

func (r *rig) expectLetters(topic string, n int32, want ...string) {
	r.t.Helper()
	await(r.t, "the letters", func() bool { return len(r.letters(topic, n)) >= len(want) })
	if d := cmp.Diff(want, r.letters(topic, n)); d != "" {
		r.t.Fatal(d)
	}
}

func letter(kv string, at, deliveries int, why string) string {
	return fmt.Sprintf("%s topic:s partition:0 offset:%d group:g delivery.count:%d message:%s", kv, at, deliveries, why)
}

const (
	refused = "Offset rejected by client."
	tooMany = "Offset delivery count exceeded the threshold."
)

// A topic is made when that is allowed, and then only takes letters and keeps their times.
func TestLetters_TopicIsMade(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), makesThem+"=true", "log.message.timestamp.type=LogAppendTime")
	defer r.end()
	topic := r.shared(1)
	must(t, r.configure(32, "g", letterTopic, "dlq.s"))
	a := r.sharer("a", topic)
	a.expect(9, soon, "0-0*1")
	if err := a.tell(0, 0, 3); err != nil {
		t.Fatal(err)
	}
	r.expectLetters("dlq.s", 0, letter(`""=""`, 0, 1, refused))
	want := map[string]string{takesThem: "true", "message.timestamp.type": "CreateTime"}
	if d := cmp.Diff(want, r.n.image.Load().Config(meta.ConfigTopic, "dlq.s")); d != "" {
		t.Error(d)
	}
}

// Where letters may not go, or can't, the records are given up all the same: the group goes on.
func TestLetters_NoPlaceForThem(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(4)
	for _, name := range []string{"dlq.plain", "other"} {
		if err := r.create(name, 1); err != nil {
			t.Fatal(err)
		}
	}
	a := r.sharer("a", topic)
	for i, c := range []struct{ topic, why string }{
		{"dlq.missing", "does not exist and auto create is disabled"},
		{"dlq.plain", "is not enabled on configured DLQ topic"},
		{"other", "does not comply with the DLQ topic prefix"},
		{"dlq./", "does not exist"},
	} {
		must(t, r.configure(32, "g", letterTopic, c.topic))
		at := int64(i)
		a.expect(1, soon, fmt.Sprintf("%d-%d*1", at, at))
		if err := a.tell(at, at, 3); err != nil {
			t.Fatal(err)
		}
		await(t, "the log to tell", func() bool { return strings.Contains(r.log.String(), c.why) })
	}
	r.fill(1)
	a.expect(9, soon, "4-4*1")
	if got := r.letters("dlq.plain", 0); got != nil {
		t.Error(got)
	}
}

// Letters that can't be written yet outlive their group's members and the node; none is written twice. The
// records are given to nobody meanwhile.
func TestLetters_Wait(t *testing.T) {
	disk, keys := vfs.NewMem(), append(shareKeys, makesThem+"=true")
	r := mustBoot(t, disk, keys...)
	topic := r.shared(3)
	r.quota("controller_mutation_rate", 0.001)
	if err := r.sharer("other", topic).r.create("the-last-for-long", 1); err != nil {
		t.Fatal(err)
	}
	must(t, r.configure(32, "g", letterTopic, "dlq.s"))
	a := r.sharer("a", topic)
	a.expect(9, soon, "0-2*1")
	if err := a.tell(0, 2, 3, 3, 2); err != nil {
		t.Fatal(err)
	}
	a.epoch = -1 // it leaves
	if _, _, err := a.fetch(0, 0); err != nil {
		t.Fatal(err)
	}
	b := r.sharer("b", topic)
	b.expect(9, soon, "2-2*2")
	if got := r.readShare(topic, 0, 0); got != "NONE 1 0 0-1:3*1 2-2:0*1" {
		t.Fatal(got)
	}
	if err := b.tell(2, 2, 2); err != nil { // A release stores the delivery count, which a stop need not do.
		t.Fatal(err)
	}
	if err := r.end(); err != nil {
		t.Fatal(err)
	}
	r = mustBoot(t, disk, keys...)
	defer r.end()
	if got := r.letters("dlq.s", 0); got != nil {
		t.Fatal(got)
	}
	r.quota("controller_mutation_rate", 0)
	c := r.sharer("c", topic)
	c.expect(9, soon, "2-2*3")
	r.expectLetters("dlq.s", 0, letter(`""=""`, 0, 1, refused), letter(`""=""`, 1, 1, refused))
	if err := c.tell(2, 2, 1); err != nil {
		t.Fatal(err)
	}
	await(t, "all to be done with", func() bool {
		state := r.readShare(topic, 0, r.n.broker.Partition("s", 0).LeaderEpoch())
		return strings.HasSuffix(state, " 2-2:2*3") && !strings.Contains(state, ":3*")
	})
	if got := r.letters("dlq.s", 0); len(got) != 2 {
		t.Error(got)
	}
}

// A batch of letters is never larger than the topic takes, and a record that doesn't fit isn't copied.
func TestLetters_Large(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(0)
	if err := r.create("dlq.s", 1, takesThem, "true", "max.message.bytes", "600"); err != nil {
		t.Fatal(err)
	}
	must(t, r.configure(32, "g", letterTopic, "dlq.s", letterCopy, "true"))
	for _, size := range []int{100, 700, 200, 100} {
		if _, err := r.put("s", 0, batch.MetaWithoutProducer(0, 0, 0), slices.Repeat([]byte{'v'}, size)); err != nil {
			t.Fatal(err)
		}
	}
	a := r.sharer("a", topic)
	a.expect(9, soon, "0-3*1")
	if err := a.tell(0, 3, 3); err != nil {
		t.Fatal(err)
	}
	value := func(n int) string { return `""="` + strings.Repeat("v", n) + `"` }
	r.expectLetters("dlq.s", 0, letter(value(100), 0, 1, refused), letter(value(0), 1, 1, refused),
		letter(value(200), 2, 1, refused), letter(value(100), 3, 1, refused))
}

// At share.version 1 there are no dead letters.
func TestLetters_NotAtVersion1(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	defer r.end()
	topic := r.shared(1)
	if err := r.create("dlq.s", 1, takesThem, "true"); err != nil {
		t.Fatal(err)
	}
	must(t, r.configure(32, "g", letterTopic, "dlq.s"))
	r.shareVersion(1, 2)
	a := r.sharer("a", topic)
	a.expect(9, soon, "0-0*1")
	if err := a.tell(0, 0, 3); err != nil {
		t.Fatal(err)
	}
	if got := r.readShare(topic, 0, 0); !strings.HasSuffix(got, "0-0:4*1") {
		t.Fatal(got)
	}
	r.fill(1)
	a.expect(9, soon, "1-1*1")
	if got := r.letters("dlq.s", 0); got != nil {
		t.Fatal(got)
	}
}

// quota limits what the test's connections do; 0 ends that.
func (r *rig) quota(key string, limit float64) {
	r.t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Version = 1
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entity, user := kmsg.NewAlterClientQuotasRequestEntryEntity(), "ANONYMOUS"
	entity.Type, entity.Name = "user", &user
	op := kmsg.NewAlterClientQuotasRequestEntryOp()
	op.Key, op.Value, op.Remove = key, limit, limit == 0
	entry.Entity, entry.Ops = append(entry.Entity, entity), append(entry.Ops, op)
	req.Entries = append(req.Entries, entry)
	if resp, err := ask[*kmsg.AlterClientQuotasResponse](r, req); err != nil || resp.Entries[0].ErrorCode != 0 {
		r.t.Fatal(resp, err)
	}
}
