//go:build long

package modeltest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	keys            = 6   // in each partition
	maxTransactions = 500 // of one seed
	// markerDelay bounds the time from the reply to a commit until all partitions have its markers.
	markerDelay = 200 * time.Millisecond
)

func (r *run) createTopics() {
	r.topics = map[string]*topic{}
	r.createTopic(ledger)
	r.createTopic(scratch)
	r.createTopic(events, "retention.ms=100000000", "segment.ms=1000")
	r.createTopic(table, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0",
		"delete.retention.ms=86400000")
	r.source.CreateTopic(input, partitions, 1)
	producer := r.source.Producer()
	defer producer.Close()
	for range maxTransactions {
		producer.Produce(r.t.Context(), &kgo.Record{Topic: input}, nil)
	}
	r.must(producer.Flush(r.t.Context()))
	r.commitPosition()
}

func (r *run) createTopic(name string, settings ...string) {
	t := &topic{settings: map[string]string{}}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		t.settings[key] = value
	}
	r.source.CreateTopic(name, partitions, 1, settings...)
	r.topics[name] = t
}

// useCluster pauses after each action, so that the cleaner and retention get their turns.
func (r *run) useCluster() {
	for range 3 {
		action := choose(r, r.writeBatches, r.transact)
		if r.random.IntN(5) == 0 {
			action = choose(r, r.overwriteKeys, r.purge, r.recreateTopic, r.changeSetting, r.writeWithFastClock)
			r.counts["accidents"]++
		}
		action()
		time.Sleep(600 * time.Millisecond)
		r.moments = append(r.moments, time.Now())
		time.Sleep(600 * time.Millisecond)
	}
}

// newRecord returns a record without its value. One in four is a tombstone if the topic is compacted.
func newRecord(random *rand.Rand, name string, partition int) *kgo.Record {
	rec := &kgo.Record{Topic: name, Partition: int32(partition), Key: fmt.Append(nil, "k", random.IntN(keys))}
	if name != table || random.IntN(4) > 0 {
		rec.Value = []byte{}
	}
	return rec
}

func (r *run) send(producer *kgo.Client, records []*kgo.Record) *write {
	w := &write{value: r.newName(), began: time.Now()}
	for _, rec := range records {
		if rec.Value != nil {
			rec.Value = []byte(w.value)
		}
	}
	r.must(producer.ProduceSync(r.t.Context(), records...).FirstErr())
	var places []string
	for _, rec := range records {
		log := &r.topics[rec.Topic].logs[rec.Partition]
		*log = append(*log, record{write: w, offset: rec.Offset, key: string(rec.Key), tombstone: rec.Value == nil})
		places = append(places, fmt.Sprintf("%s-%d@%d:%s=%s", rec.Topic, rec.Partition, rec.Offset, rec.Key, rec.Value))
	}
	r.logf("write %s", places)
	return w
}

func (r *run) writePlain(records ...*kgo.Record) *write {
	producer := r.source.Producer()
	defer producer.Close()
	w := r.send(producer, records)
	w.visible, w.settled = w.began, time.Now()
	return w
}

func (r *run) writeBatches() {
	var records []*kgo.Record
	for range 6 {
		records = append(records, newRecord(r.random, choose(r, table, events, scratch), r.random.IntN(partitions)))
	}
	r.writePlain(records...)
}

func (r *run) transact() { r.transactAround(r.random, func() {}) }

// transactAround calls meanwhile between a transaction's records and its end.
func (r *run) transactAround(random *rand.Rand, meanwhile func()) {
	r.must(r.producer.BeginTransaction())
	w := r.send(r.producer, []*kgo.Record{
		newRecord(random, ledger, 0), newRecord(random, ledger, 1),
		newRecord(random, []string{table, events}[random.IntN(2)], random.IntN(partitions)),
	})
	w.transactional = true
	meanwhile()
	if random.IntN(5) == 0 {
		r.logf("abort %s", w.value)
		r.must(r.producer.EndTransaction(r.t.Context(), kgo.TryAbort))
		w.settled = time.Now().Add(markerDelay)
		return
	}
	w.visible = time.Now()
	r.must(r.producer.EndTransaction(r.t.Context(), kgo.TryCommit))
	w.settled = time.Now().Add(markerDelay)
	r.moments = append(r.moments, w.visible.Add(time.Duration(random.IntN(10))*time.Millisecond))
	r.transactions = append(r.transactions, w)
	r.commitPosition()
}

func (r *run) commitPosition() {
	var offsets kadm.Offsets
	offsets.AddOffset(input, 0, int64(len(r.transactions)), -1)
	r.source.Eventually(func(ctx context.Context) error { return r.admin.CommitAllOffsets(ctx, group, offsets) })
}

func (r *run) overwriteKeys() {
	var records []*kgo.Record
	for i := range keys * partitions {
		rec := newRecord(r.random, table, i/keys)
		rec.Key = fmt.Append(nil, "k", i%keys)
		records = append(records, rec)
	}
	r.writePlain(records...)
}

func (r *run) writeWithFastClock() {
	r.logf("a clock is fast")
	fast := newRecord(r.random, events, 0)
	fast.Timestamp = time.Now().Add(30 * time.Minute)
	r.writePlain(fast, newRecord(r.random, events, 0)).fastClock = true
}

func (r *run) purge() {
	r.logf("purge")
	var offsets kadm.Offsets
	offsets.AddOffset(events, r.random.Int32N(partitions), -1, -1)
	results, err := r.admin.DeleteRecords(r.t.Context(), offsets)
	r.must(err)
	r.must(results.Error())
}

func (r *run) recreateTopic() {
	r.logf("recreate")
	_, err := r.admin.DeleteTopic(r.t.Context(), scratch)
	r.must(err)
	time.Sleep(100 * time.Millisecond)
	r.createTopic(scratch)
	r.writePlain(newRecord(r.random, scratch, 0))
}

// changeSetting acts only once between two backups. They cannot know of a value that neither has seen.
func (r *run) changeSetting() {
	key, value := "delete.retention.ms", choose(r, "1000", "3600000", "864000000")
	if r.settingChanged {
		return
	}
	r.logf("set %s=%s", key, value)
	results, err := r.admin.AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, table)
	r.must(err)
	r.must(results[0].Err)
	r.topics[table].settings[key], r.settingChanged = value, true
}

func (r *run) snapshot() snapshot {
	s := snapshot{
		topics: maps.Clone(r.topics), settings: maps.Clone(r.topics[table].settings),
		position: int64(len(r.transactions)),
	}
	r.source.Eventually(func(ctx context.Context) error {
		starts, err := r.admin.ListStartOffsets(ctx, events)
		if err != nil {
			return err
		}
		s.starts = map[string][partitions]int64{events: {starts[events][0].Offset, starts[events][1].Offset}}
		return starts.Error()
	})
	s.time = time.Now()
	return s
}
