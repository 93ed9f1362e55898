//go:build long

package mirror_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	core "github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/testing/appstest"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/mirror"
	"github.com/kalda/kalda/internal/transfer/source"
)

type command func(context.Context, mirror.Config) (mirror.Report, error)

func once(ctx context.Context, config mirror.Config) (mirror.Report, error) {
	config.Once = true
	return mirror.Run(ctx, config)
}

// site is one of the clusters.
type site struct {
	*clustertest.Cluster
	t      *testing.T
	client *kgo.Client
	admin  *kadm.Client
}

func newSite(t *testing.T, id string, brokers int, properties ...string) *site {
	properties = slices.Concat(appstest.ShareProperties, properties)
	c := clustertest.New(t, clustertest.Config{
		Combined: 1, Brokers: brokers - 1, ClusterID: id,
		Properties: append([]string{
			"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "log.cleaner.backoff.ms=1000",
			"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
			"transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0",
		}, properties...),
	})
	c.Net.SetLatency(time.Millisecond)
	return &site{Cluster: c, t: t, client: c.Client(), admin: c.Admin()}
}

// pair is a source with the topic t, of two partitions, and an empty destination.
type pair struct {
	*testing.T
	from, to *site
	config   mirror.Config

	mu      sync.Mutex
	notices []string
}

const sourceID, otherID = "AAECAwQFBgcICQoLDA0ODw", "EAECAwQFBgcICQoLDA0ODw"

func withPair(t *testing.T, test func(*pair), sourceProperties ...string) {
	withBrokers(t, 1, 1, test, sourceProperties...)
}

func withBrokers(t *testing.T, from, to int, test func(*pair), sourceProperties ...string) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{T: t, from: newSite(t, sourceID, from, sourceProperties...), to: newSite(t, "", to)}
		p.config = mirror.Config{Source: p.from.ClientOptions(), Destination: p.to.ClientOptions()}
		p.config.Notice = func(text string) {
			p.mu.Lock()
			defer p.mu.Unlock()
			t.Log(time.Now().Format(time.TimeOnly), text)
			p.notices = append(p.notices, text)
		}
		p.from.CreateTopicOn("t", []int32{1})
		p.from.check(p.from.admin.UpdatePartitions(t.Context(), 2, "t"))
		p.from.Produce("t", 0, "a", "b", "c")
		test(p)
	})
}

func (p *pair) only(topic string) { p.config.Topics = func(name string) bool { return name == topic } }

func (p *pair) succeeds(run command) mirror.Report {
	p.Helper()
	report, err := run(p.Context(), p.config)
	if err != nil {
		p.Fatal(err)
	}
	return report
}

func (p *pair) fails(run command, want string) {
	p.Helper()
	if _, err := run(p.Context(), p.config); err == nil || !strings.Contains(err.Error(), want) {
		p.Fatalf("got %v, want an error with %q", err, want)
	}
}

// start runs a mirror until stop is called, or the test ends.
func (p *pair) start() (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var running sync.WaitGroup
	config := p.config
	running.Go(func() {
		if _, err := mirror.Run(ctx, config); err != nil {
			p.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	p.Cleanup(stop)
	return stop
}

// killedAt returns a command that dies in place of sending the first request for which fatal is true.
func (p *pair) killedAt(run command, fatal func(key kmsg.Key, request []byte) bool) command {
	return func(ctx context.Context, config mirror.Config) (mirror.Report, error) {
		ctx, kill := context.WithCancel(ctx)
		defer kill()
		var mu sync.Mutex
		alive := func(request []byte) bool {
			mu.Lock()
			defer mu.Unlock()
			if ctx.Err() == nil && fatal(kmsg.Key(binary.BigEndian.Uint16(request[4:])), request) {
				kill()
			}
			return ctx.Err() == nil
		}
		config.Destination = p.to.ClientOptions(kgo.Dialer(func(ctx context.Context, _, addr string) (net.Conn, error) {
			conn, err := p.to.Net.Host(clustertest.ClientHost).Dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return mortalConn{conn, alive}, nil
		}))
		return run(ctx, config)
	}
}

type mortalConn struct {
	net.Conn
	alive func(request []byte) bool
}

func (c mortalConn) Write(request []byte) (int, error) {
	if !c.alive(request) {
		return 0, errors.New("killed")
	}
	return c.Conn.Write(request)
}

func (p *pair) awaitNotice(want string) {
	p.Helper()
	await(p, "the notice "+want, true, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return slices.ContainsFunc(p.notices, func(text string) bool { return strings.Contains(text, want) })
	})
}

func await[T comparable](p *pair, what string, want T, get func() T) {
	p.Helper()
	for start := time.Now(); get() != want; time.Sleep(500 * time.Millisecond) {
		if time.Since(start) > clustertest.Patience {
			p.Fatalf("%s: got %v, want %v", what, get(), want)
		}
	}
}

func expect[T comparable](p *pair, what string, got, want T) {
	p.Helper()
	if got != want {
		p.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (p *pair) expectCopy(topic string, partition int32) {
	p.Helper()
	expect(p, "offsets", p.to.offsets(topic, partition), p.from.offsets(topic, partition))
	expect(p, "records", p.to.dump(topic, partition), p.from.dump(topic, partition))
}

func (p *pair) awaitCopy(topic string, partition int32) {
	p.Helper()
	await(p, "offsets", p.from.offsets(topic, partition), func() core.Offsets { return p.to.offsets(topic, partition) })
	p.expectCopy(topic, partition)
}

// status returns what the destination alone knows of a topic.
func (p *pair) status(topic string) mirror.TopicReport {
	p.Helper()
	report, err := mirror.Status(p.Context(), mirror.Config{
		Destination: p.config.Destination, Topics: func(name string) bool { return name == topic },
	})
	p.to.check(nil, err)
	return report.Topics[0]
}

func (p *pair) cause(topic string) core.Cause { return p.status(topic).Partitions[0].Cause }

func (s *site) check(result any, err error) {
	s.t.Helper()
	if r, ok := result.(interface{ Error() error }); ok && err == nil {
		err = r.Error()
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) offsets(topic string, partition int32) core.Offsets {
	name := ident.TopicPartition{Topic: topic, Partition: partition}
	found, err := source.Offsets(s.t.Context(), s.client, []ident.TopicPartition{name})
	if err != nil {
		return core.Offsets{HighWatermark: -1}
	}
	return found[name]
}

func (s *site) dump(topic string, partition int32) string {
	var text strings.Builder
	for _, r := range s.Records(topic, partition) {
		fmt.Fprintf(&text, "%d %d %d %s=%.20s\n", r.Offset, r.Timestamp.UnixMilli(), r.Attrs.CompressionType(), r.Key, r.Value)
	}
	return text.String()
}

func (s *site) values(topic string) string { return strings.Join(s.Consume(topic, 0), " ") }

func (s *site) topicNames() string {
	topics, err := s.admin.ListTopics(s.t.Context())
	s.check(nil, err)
	return strings.Join(topics.Names(), " ")
}

func (s *site) setting(topic, key string) string {
	settings, _ := source.Settings(s.t.Context(), s.client, []string{topic})
	return settings[topic].Get(key)
}

func (s *site) set(topic, key, value string) {
	s.check(s.admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, topic))
}

func (s *site) deleteTopic(topic string) {
	s.check(s.admin.DeleteTopics(s.t.Context(), topic))
	time.Sleep(100 * time.Millisecond)
}

func (s *site) deleteRecords(topic string, before int64) {
	s.check(s.admin.DeleteRecords(s.t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: before}}}))
}

func (s *site) commit(group, topic string, offset int64, epoch int32) {
	s.Eventually(func(ctx context.Context) error {
		return s.admin.CommitAllOffsets(ctx, group, kadm.Offsets{topic: {0: {Topic: topic, At: offset, LeaderEpoch: epoch, Metadata: "m"}}})
	})
}

// committed is zero if the group has no offset in partition 0.
func (s *site) committed(group, topic string) kadm.Offset {
	offsets, _ := s.admin.FetchOffsets(s.t.Context(), group)
	return offsets[topic][0].Offset
}

// join returns a member of the group that has read from t, and commits nothing.
func (s *site) join(group string) *kgo.Client {
	member := s.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	s.check(nil, member.PollFetches(s.t.Context()).Err())
	return member
}

func (s *site) send(producer *kgo.Client, topic, key, value string) error {
	return producer.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}).FirstErr()
}

// begin writes a value in a transaction, and returns the function that ends it.
func (s *site) begin(topic, value string) func(kgo.TransactionEndTry) {
	producer := s.Producer(kgo.TransactionalID(topic+value), kgo.TransactionTimeout(10*time.Minute))
	s.check(nil, producer.BeginTransaction())
	s.check(nil, s.send(producer, topic, "", value))
	return func(how kgo.TransactionEndTry) {
		s.check(nil, producer.EndTransaction(s.t.Context(), how))
		time.Sleep(time.Second) // for the marker
	}
}

// load writes to t until stop is called.
func (s *site) load() (stop func()) {
	producer, done := s.Producer(), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; clock.Sleep(done, 50*time.Millisecond); i++ {
			s.send(producer, "t", "", fmt.Sprint(i))
		}
	})
	stop = sync.OnceFunc(func() { close(done); running.Wait() })
	s.t.Cleanup(stop)
	return stop
}
