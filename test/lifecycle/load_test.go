//go:build processes

package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kalda/kalda/test/operator"
)

// The applications' topics, group and users.
const (
	orders     = "orders-eu"
	payments   = "payments"
	partitions = 3
	group      = "billing"
	subject    = orders + "-value"

	shop    = "shop"    // may write orders, and so register their schemas
	till    = "till"    // may write payments, in transactions
	alice   = "alice"   // may read both, in the group
	visitor = "visitor" // may only log in
)

// serial numbers the records and the schemas, also across restarts of the applications.
var serial atomic.Int64

// application repeats one operation. Every error that its client library passes on counts as a failure.
type application struct {
	name    string
	pause   time.Duration
	connect func() *kgo.Client // at the start, and after a failure
	operate func(context.Context, *kgo.Client) error

	client    atomic.Pointer[kgo.Client]
	successes atomic.Int64
}

// load is the applications that run against one site.
type load struct {
	site         *site
	ledger       *ledger
	applications []*application
	schemaID     atomic.Int64        // the newest
	knownSchemas map[int]bool        // the consumer's cache
	violations   operator.Complaints // wrong answers, which no outage excuses
	failures     operator.Complaints

	finish, interrupt context.CancelFunc
	running           sync.WaitGroup
}

func startLoad(s *site, ledger *ledger) *load {
	l := &load{site: s, ledger: ledger, knownSchemas: map[int]bool{}}
	l.applications = []*application{
		{name: "producer", pause: 500 * time.Millisecond, connect: l.newProducer, operate: l.order},
		{name: "transactions", pause: 700 * time.Millisecond, connect: l.newTill, operate: l.pay},
		{name: "group", pause: time.Second, connect: l.newConsumer, operate: l.consume},
		{name: "schemas", pause: 2 * time.Second, connect: l.newProducer, operate: l.register},
	}
	operations, interrupt := context.WithCancel(s.Ctx)
	loops, finish := context.WithCancel(operations)
	l.finish, l.interrupt = finish, interrupt
	for _, a := range l.applications {
		l.running.Go(func() {
			for loops.Err() == nil {
				l.failures.Add(a.name, a.run(loops, operations))
				sleep(loops, time.Second)
			}
		})
	}
	s.T.Cleanup(l.abandon)
	return l
}

// run returns at the first failure, or between two operations once loop has ended.
func (a *application) run(loop, operations context.Context) error {
	client := a.connect()
	a.client.Store(client)
	closeClient := sync.OnceFunc(client.Close)
	defer closeClient()
	for loop.Err() == nil {
		ctx, cancel := context.WithTimeout(operations, clientLimit)
		keepOpen := context.AfterFunc(ctx, closeClient) // Nothing else ends an idempotent write in flight.
		err := a.operate(ctx, client)
		keepOpen()
		cancel()
		if err != nil {
			return err
		}
		a.successes.Add(1)
		sleep(loop, a.pause)
	}
	return nil
}

func (l *load) updateBootstrapServers() {
	for _, a := range l.applications {
		l.failures.Add(a.name, a.client.Load().UpdateSeedBrokers(l.site.bootstrapServers()...))
	}
}

// stop lets each application finish its operation.
func (l *load) stop() {
	l.finish()
	l.running.Wait()
}

// abandon ends the applications in the middle of their operations.
func (l *load) abandon() {
	l.interrupt()
	l.running.Wait()
}

// progress returns a check that passes once each application has begun and completed a further operation.
func (l *load) progress() func() error {
	var before []int64
	for _, a := range l.applications {
		before = append(before, a.successes.Load())
	}
	return func() error {
		for i, a := range l.applications {
			if a.successes.Load() < before[i]+2 {
				return fmt.Errorf("the application %q makes no progress", a.name)
			}
		}
		return nil
	}
}

func (l *load) newProducer() *kgo.Client {
	return l.site.newClient(shop, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
}

func (l *load) newTill() *kgo.Client {
	return l.site.newClient(till, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.TransactionalID("till-1"))
}

func (l *load) newConsumer() *kgo.Client {
	return l.site.newClient(alice, kgo.ConsumerGroup(group), kgo.ConsumeTopics(orders, payments),
		kgo.DisableAutoCommit(), kgo.SessionTimeout(20*time.Second))
}

func newRecord(topic string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: fmt.Append(nil, "record-", serial.Add(1)), Value: []byte{}}
}

func positionOf(r *kgo.Record) position { return position{partition{r.Topic, r.Partition}, r.Offset} }

func (l *ledger) decide(result outcome, records ...*kgo.Record) {
	for _, r := range records {
		l.edit(string(r.Key), func(w *write) {
			w.position = positionOf(r)
			w.outcome = result
			w.decided = time.Now()
		})
	}
}

// order writes a record that names the newest schema, as a serializer does.
func (l *load) order(ctx context.Context, client *kgo.Client) error {
	if l.schemaID.Load() == 0 {
		if err := l.register(ctx, client); err != nil {
			return err
		}
	}
	r := newRecord(orders)
	header, _ := new(sr.ConfluentHeader).AppendEncode(nil, int(l.schemaID.Load()), nil)
	r.Value = append(header, 0) // Avro's encoding of the schema's one field
	l.ledger.decide(unknown, r)
	if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
		return err
	}
	l.ledger.decide(acknowledged, r)
	return nil
}

// pay writes to two partitions in a transaction, and aborts about every fourth.
func (l *load) pay(ctx context.Context, client *kgo.Client) error {
	debit, credit := newRecord(payments), newRecord(payments)
	l.ledger.edit(string(debit.Key), func(w *write) { w.partner = string(credit.Key) })
	l.ledger.edit(string(credit.Key), func(w *write) { w.partner = string(debit.Key) })
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("beginning: %w", err)
	}
	if err := client.ProduceSync(ctx, debit, credit).FirstErr(); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	sleep(ctx, 300*time.Millisecond) // so that the operator's commands often meet an open transaction
	if rand.IntN(4) == 0 {
		l.ledger.decide(aborted, debit, credit)
		return client.EndTransaction(ctx, kgo.TryAbort)
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("committing: %w", err)
	}
	l.ledger.decide(acknowledged, debit, credit)
	return nil
}

// register adds a compatible version of the orders' schema, through any node.
func (l *load) register(ctx context.Context, _ *kgo.Client) error {
	const template = `{"type":"record","name":"Order","fields":[{"name":"f%d","type":"int","default":0}]}`
	number := int(serial.Add(1))
	schema := fmt.Sprintf(template, number)
	var id int
	err := l.site.withRegistry(shop, number, func(registry *sr.Client) (err error) {
		id, err = registry.RegisterSchema(ctx, subject, sr.Schema{Schema: schema}, -1, -1)
		return err
	})
	if err != nil {
		return err
	}
	l.ledger.update(func(h history) {
		if _, taken := h.schemas[id]; taken {
			l.violations.Add("schemas", fmt.Errorf("id %d was given out twice", id))
		}
		h.schemas[id] = schema
	})
	l.schemaID.Store(int64(id))
	return nil
}

// consume receives what has arrived, and commits it.
func (l *load) consume(ctx context.Context, client *kgo.Client) error {
	wait, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := client.PollFetches(wait)
	if err := fetches.Err(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("polling: %w", err)
	}
	records := fetches.Records()
	for _, r := range records {
		if err := l.receive(ctx, r); err != nil {
			return err
		}
	}
	if err := client.CommitRecords(ctx, records...); err != nil {
		return fmt.Errorf("committing: %w", err)
	}
	l.ledger.update(func(h history) {
		for _, r := range records {
			h.commits[positionOf(r).partition] = r.Offset + 1
		}
	})
	return nil
}

// receive looks up a record's schema, as a deserializer does.
func (l *load) receive(ctx context.Context, r *kgo.Record) error {
	id, _, errHeader := new(sr.ConfluentHeader).DecodeID(r.Value)
	if errHeader == nil && !l.knownSchemas[id] {
		err := l.site.withRegistry(alice, id, func(registry *sr.Client) error {
			_, err := registry.SchemaByID(ctx, id)
			return err
		})
		if err != nil {
			return fmt.Errorf("looking up schema %d: %w", id, err)
		}
		l.knownSchemas[id] = true
	}
	l.ledger.edit(string(r.Key), func(w *write) { w.consumed = true })
	l.ledger.update(func(h history) {
		if at := positionOf(r); at.offset < h.commits[at.partition] {
			l.violations.Add("group", fmt.Errorf("%v arrived again after its commit", at))
		}
	})
	return nil
}
