//go:build long

package modeltest

import (
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transfer/backup"
)

// restored is the outcome of one restore.
type restored struct {
	*run
	*command
	options backup.RestoreOptions
	base    *point
	// later are the backups after the base, up to the first that verifies and began after the time limit.
	later  []*point
	window window
}

// checkBackups restores each backup that verifies.
func (r *run) checkBackups() {
	time.Sleep(time.Second)
	for _, p := range r.points {
		r.verify(p)
	}
	random := r.fork()
	for i, p := range r.points {
		if !p.verifies {
			continue
		}
		later := r.points[i+1:]
		r.restore(p, nil, backup.RestoreOptions{Backup: p.id})
		r.counts["restores by id"]++
		moments := []time.Time{p.after.time}
		for _, moment := range r.moments {
			if moment.After(p.ended) && (len(later) == 0 || moment.Before(later[0].ended)) {
				moments = append(moments, moment)
			}
		}
		for _, until := range []time.Time{p.ended, moments[random.IntN(len(moments))]} {
			r.restore(p, later, backup.RestoreOptions{Until: until})
			r.counts["restores to a time"]++
		}
	}
}

func (r *run) verify(p *point) {
	c := r.newCommand(neverDies)
	_, err := c.Verify(r.t.Context(), p.id)
	p.verifies = err == nil && len(c.problems) == 0
	switch {
	case p.verifies:
		p.mustVerify = true
		r.counts["verifications passed"]++
	case p.mustVerify:
		r.t.Fatalf("wrong verdict: backup %s does not verify: %v, %q", p.id, err, c.problems)
	default:
		r.counts["verifications failed"]++
	}
}

func (r *run) restore(base *point, later []*point, o backup.RestoreOptions) {
	o.Prefix = r.newName() + "-"
	x := &restored{run: r, command: r.newCommand(neverDies), options: o, base: base}
	x.window = window{earliest: base.before.time, latest: base.ended}
	if !o.Until.IsZero() {
		x.window.latest = o.Until.Add(time.Millisecond) // Timestamps are rounded down.
	}
	for _, p := range later {
		x.later = append(x.later, p)
		if !p.verifies {
			continue
		}
		if !p.before.time.Before(o.Until) {
			x.window.earliest = o.Until
			break
		}
		x.window.earliest = p.before.time
	}
	if _, err := x.Restore(r.t.Context(), r.restorer, o); err != nil {
		x.failf("wrong refusal: %v", err)
	}
	x.check()
	// Each restore describes all topics, so leaving these would slow down the next.
	for _, name := range []string{input, ledger, table, events, scratch} {
		_, err := kadm.NewClient(r.restorer).DeleteTopic(r.t.Context(), o.Prefix+name)
		r.must(err)
	}
}

// read returns the committed records of a restored partition, and its log start.
func (x *restored) read(name string, partition int) (records []record, start int64) {
	name = x.options.Prefix + name
	topics, err := kadm.NewClient(x.restorer).ListTopics(x.t.Context(), name)
	x.must(err)
	starts, err := kadm.NewClient(x.restorer).ListStartOffsets(x.t.Context(), name)
	x.must(err)
	x.must(starts.Error())
	start = starts[name][int32(partition)].Offset
	for next := start; ; {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = int32(partition), next, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.IsolationLevel = 1
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: name, TopicID: topics[name].ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
		}
		resp, err := req.RequestWith(x.t.Context(), x.restorer.Broker(1))
		x.must(err)
		options := kgo.ProcessFetchPartitionOpts{Offset: next, IsolationLevel: kgo.ReadCommitted()}
		got, end := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		x.must(got.Err)
		for _, r := range got.Records {
			records = append(records, record{
				write: &write{value: string(r.Value)}, offset: r.Offset, key: string(r.Key), tombstone: r.Value == nil,
			})
		}
		if end >= got.HighWatermark {
			return records, start
		}
		if end == next {
			x.failf("wrong end: %s-%d cannot be read beyond offset %d", name, partition, end)
		}
		next = end
	}
}
