//go:build long

package backup_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/backup"
)

const ledgerPartitions = 3

// keepCalling calls step with 0, 1, 2 and so on, in the background and with short pauses.
func (r *rig) keepCalling(step func(i int)) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	random := rand.New(rand.NewPCG(1, 1))
	step(0)
	running.Go(func() {
		for i := 1; !stopped.Load(); i++ {
			time.Sleep(time.Duration(random.Int64N(int64(5 * time.Millisecond))))
			step(i)
		}
	})
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

func (r *rig) transactor(id string, options ...kgo.Opt) *kgo.Client {
	return r.Producer(append(options, kgo.TransactionalID(id), kgo.ProducerLinger(0))...)
}

// enter writes a value to each partition of the ledger.
func (r *rig) enter(producer *kgo.Client, value string) {
	for p := range int32(ledgerPartitions) {
		record := &kgo.Record{Topic: "ledger", Partition: p, Value: []byte(value)}
		r.must(producer.ProduceSync(r.t.Context(), record).FirstErr())
	}
}

func (r *rig) keepCommitting(id string, options ...kgo.Opt) (stop func()) {
	producer := r.transactor(id, options...)
	return r.keepCalling(func(i int) {
		r.must(producer.BeginTransaction())
		r.enter(producer, fmt.Sprint(id, i))
		r.must(producer.EndTransaction(r.t.Context(), kgo.TryCommit))
	})
}

// wholeEntries counts a ledger's values, each of which must be in all partitions.
func (r *rig) wholeEntries(topic string) int {
	r.t.Helper()
	counts := map[string]int{}
	for p := range int32(ledgerPartitions) {
		for _, value := range r.Consume(topic, p) {
			counts[value]++
		}
	}
	for value, n := range counts {
		if n != ledgerPartitions {
			r.t.Fatalf("%s has %s in %d partitions; notices: %q", topic, value, n, r.notices)
		}
	}
	return len(counts)
}

func (r *rig) provedBackups(n int) (ids []backupfile.ID) {
	r.t.Helper()
	for range n {
		m := r.backup()
		r.equal(m.Cut != backupfile.CutUnproved, true)
		ids = append(ids, m.ID)
	}
	return ids
}

func TestTransactions_RestoreWholeUnderLoad(t *testing.T) {
	t.Parallel()
	for name, options := range map[string][]kgo.Opt{"new": nil, "old": {kgo.MaxVersions(kversion.V2_8_0())}} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				r.CreateTopic("ledger", ledgerPartitions, 1)
				stopA, stopB := r.keepCommitting("a", options...), r.keepCommitting("b", options...)
				ids := r.provedBackups(5)
				stopA()
				stopB()
				entries := 2
				for i, id := range append(ids, r.backup().ID) {
					o := backup.RestoreOptions{Backup: id, Prefix: strconv.Itoa(i)}
					r.restore(o, 0)
					before := entries
					entries = r.wholeEntries(o.Prefix + "ledger")
					r.equal(entries >= before, true)
					r.equal(r.restore(o, 0).Unchanged, 1)
				}
				r.equal(entries, r.wholeEntries("ledger"))
			})
		})
	}
}

func TestTransactions_RestoreWholeUntilATime(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("ledger", ledgerPartitions, 1)
		stop := r.keepCommitting("a")
		r.backup()
		time.Sleep(50 * time.Millisecond)
		// This record ends one partition before the others.
		until := time.Now().Add(50 * time.Millisecond)
		r.writeRecords(&kgo.Record{Topic: "ledger", Timestamp: until.Add(time.Millisecond)})
		time.Sleep(100 * time.Millisecond)
		r.backup()
		stop()
		for i := range 8 {
			o := backup.RestoreOptions{Until: until.Add(-time.Duration(45+7*i) * time.Millisecond), Prefix: strconv.Itoa(i)}
			r.restore(o, 0)
			r.equal(r.wholeEntries(o.Prefix+"ledger") > 0, true)
		}
	})
}

// keepProcessing enters each record of "in" in the ledger, exactly once, as group g.
func (r *rig) keepProcessing() (stop func()) {
	r.CreateTopic("ledger", ledgerPartitions, 1)
	r.CreateTopic("in", 1, 1)
	r.write("in", make([]string, 5000)...)
	session, err := kgo.NewGroupTransactSession(r.ClientOptions(kgo.TransactionalID("x"), kgo.ConsumerGroup("g"),
		kgo.ConsumeTopics("in"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
	r.must(err)
	stopSteps := r.keepCalling(func(i int) {
		r.must(session.PollRecords(r.t.Context(), 1).Err())
		r.must(session.Begin())
		r.enter(session.Client(), strconv.Itoa(i))
		_, err := session.End(r.t.Context(), kgo.TryCommit)
		r.must(err)
	})
	return func() {
		stopSteps()
		session.Close()
	}
}

func TestTransactions_PositionsMatchTheirResults(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		stop := r.keepProcessing()
		exact := r.provedBackups(5)
		r.denyAll(kadm.NewACLs().Topics("__consumer_offsets"))
		older := r.provedBackups(3)
		r.mentions(r.notices, "may repeat", "Read on __consumer_offsets")
		stop()
		d := r.another()
		for i, id := range append(exact, older...) {
			prefix := strconv.Itoa(i)
			d.restore(backup.RestoreOptions{Backup: id, Prefix: prefix, ACLs: backup.WithoutACLs}, 0)
			repeated := d.wholeEntries(prefix+"ledger") - d.position(prefix+"in")
			if repeated < 0 || repeated > 0 && i < len(exact) {
				r.t.Fatalf("backup %d repeats %d records", i, repeated)
			}
		}
	}, authorizer[0], "allow.everyone.if.no.acl.found=true")
}

func (r *rig) denyAll(resources *kadm.ACLBuilder) {
	acls := resources.ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll).Deny("User:*")
	_, err := r.Admin().CreateACLs(r.t.Context(), acls)
	r.must(err)
	time.Sleep(100 * time.Millisecond)
}

func TestTransactions_ALongOneHoldsNothingBack(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("ledger", ledgerPartitions, 1)
		slow := r.transactor("slow")
		r.must(slow.BeginTransaction())
		r.enter(slow, "open")
		r.keepCommitting("a")()
		r.equal(r.backup().Cut, backupfile.CutProved)

		r.denyAll(kadm.NewACLs().TransactionalIDs("slow"))
		r.equal(r.backup().Cut, backupfile.CutUnproved)
		d := r.another()
		d.restore(backup.RestoreOptions{ACLs: backup.WithoutACLs}, 0)
		d.mentions(d.notices, "may be torn", "ledger-2 at offset 0")
		d.equal(d.wholeEntries("ledger") > 0, true)
		d.equal(strings.Contains(d.read("ledger"), "open"), false)
	}, authorizer[0], "allow.everyone.if.no.acl.found=true")
}

// afterRequest is a hook that gets the key of each request.
type afterRequest func(kmsg.Key)

func (f afterRequest) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	f(kmsg.Key(key))
}

func TestTransactions_ReachATopicThatIsCreatedDuringTheBackup(t *testing.T) {
	t.Parallel()
	run(t, func(r *rig) {
		r.CreateTopic("ledger", ledgerPartitions, 1)
		producer := r.transactor("a")
		r.must(producer.BeginTransaction())
		r.enter(producer, "x")
		var done atomic.Bool
		client := r.Client(kgo.WithHooks(afterRequest(func(key kmsg.Key) {
			if key == kmsg.ListGroups && !done.Swap(true) {
				r.CreateTopic("new", 1, 1)
				producer.Produce(context.Background(), &kgo.Record{Topic: "new", Value: []byte("x")}, nil)
				r.must(producer.Flush(r.t.Context()))
				r.must(producer.EndTransaction(r.t.Context(), kgo.TryCommit))
			}
		})))
		m, err := r.repo().Backup(r.t.Context(), client, backup.Options{})
		r.must(err)
		r.equal(m.Cut, backupfile.CutIdle)
		r.restore(backup.RestoreOptions{Prefix: "r"}, 0)
		r.equal(r.wholeEntries("rledger"), 1)
		r.equal(r.read("rnew"), "0:x")
	})
}

func TestTransactions_ACommitWithoutOneOfItsMarkersIsNotWhole(t *testing.T) {
	t.Parallel()
	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, c *clustertest.Cluster) {
		r := &rig{Cluster: c, t: t, store: &c.Store}
		r.CreateTopicOn("a", []int32{1})
		r.CreateTopicOn("b", []int32{1, 2}, "min.insync.replicas=2")
		producer := r.transactor("x", kgo.TransactionTimeout(10*time.Minute))
		r.must(producer.BeginTransaction())
		r.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}, &kgo.Record{Topic: "b"}).FirstErr())
		r.Node(2).Stop()
		r.AwaitISR("b", 0, 1)
		r.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		m, err := r.repo().Backup(t.Context(), r.Client(), backup.Options{Timeout: 20 * time.Second})
		r.must(err)
		r.mentions(m.Topic("b").Faults, "still being committed")
		r.mentions(r.problems, "still being committed")

		r.Node(2).Launch()
		r.equal(r.backup().Cut, backupfile.CutIdle)
	})
}
