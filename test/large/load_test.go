//go:build processes

package large

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/cluster/history"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// The applications' login. It is no super user, so each request is checked against the ACLs.
const (
	user     = "shop"
	password = "shop-secret"
)

const (
	topicPrefix = "orders-"
	recordBytes = 100

	requestTimeout = 30 * time.Second
	// retryLimit is how long a client repeats a request other than a write. It outlasts a broker's session.
	retryLimit = 2 * time.Minute
)

func (s size) topicNames() (names []string) {
	for i := range s.topics {
		names = append(names, fmt.Sprintf("%s%04d", topicPrefix, i))
	}
	return names
}

type partition struct {
	topic string
	index int32
}

func (p partition) String() string { return fmt.Sprint(p.topic, "-", p.index) }

func partitionOf(r *kgo.Record) partition { return partition{r.Topic, r.Partition} }

func historyOf(r *kgo.Record) history.Record {
	at := history.Position{Partition: partitionOf(r).String(), Offset: r.Offset}
	return history.Record{Position: at, Value: string(r.Value)}
}

func (c *cluster) grantRights() error {
	rights := kadm.NewACLs().Allow("User:"+user).AllowHosts("*").Topics(topicPrefix).Groups(groupPrefix).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead, kadm.OpWrite)
	results, err := c.admin.CreateACLs(c.Ctx, rights)
	for _, result := range results {
		if result.Err != nil {
			return fmt.Errorf("creating an ACL: %w", result.Err)
		}
	}
	return err
}

// newClient returns a client whose seeds are one node of each rack. It ends with the context at once, even if
// the cluster does not answer.
func (c *cluster) newClient(ctx context.Context, login kgo.Opt, options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range c.members[:racks] {
		seeds = append(seeds, n.address(clientPort))
	}
	client, err := kgo.NewClient(append(options, login, kgo.WithContext(ctx), kgo.SeedBrokers(seeds...),
		kgo.Dialer(c.Dial), kgo.RequestTimeoutOverhead(requestTimeout), kgo.RetryTimeout(retryLimit))...)
	suite.Must(c.T, err)
	return client
}

var shopLogin = operator.Login(user, password)

// newAdmin returns a client that is closed when the test ends.
func (c *cluster) newAdmin(login kgo.Opt) *kadm.Client {
	admin := kadm.NewClient(c.newClient(c.T.Context(), login))
	admin.SetTimeoutMillis(int32(requestTimeout.Milliseconds()))
	c.T.Cleanup(admin.Close)
	return admin
}

// inBackground runs a function whose context ends with the test, and lets the test wait for it then.
func (c *cluster) inBackground(run func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { run(c.T.Context()) })
	c.T.Cleanup(running.Wait)
}

// complain leaves out the errors that the end of the test causes.
func complain(ctx context.Context, to *operator.Complaints, who string, err error) {
	if ctx.Err() == nil {
		to.Add(who, err)
	}
}

// producer writes numbered records to all partitions in turn, with acks=all and idempotence. Its client repeats
// a write for as long as the errors are retriable.
type producer struct {
	partitions []partition
	failures   operator.Complaints

	mu           sync.Mutex
	sent         int // and so the number of the next record
	hurryUntil   int // the records below this number are sent without a pause
	acknowledged []history.Record
	newest       map[partition]acknowledgement
	slowest      time.Duration // the longest wait for an acknowledgement since takeSlowest
}

type acknowledgement struct {
	number int
	offset int64
}

func (c *cluster) startProducer() *producer {
	p := &producer{newest: map[partition]acknowledgement{}}
	for index := range int32(partitionsPerTopic) { // In this order, each topic gets records at an even pace.
		for _, topic := range c.topicNames() {
			p.partitions = append(p.partitions, partition{topic, index})
		}
	}
	client := c.newClient(c.T.Context(), shopLogin, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProduceRequestTimeout(requestTimeout))
	c.inBackground(func(ctx context.Context) {
		defer client.Close()
		for ctx.Err() == nil {
			if hurry := p.send(ctx, client); !hurry {
				clock.Sleep(ctx.Done(), c.recordPause)
			}
		}
	})
	return p
}

func (p *producer) send(ctx context.Context, client *kgo.Client) (hurry bool) {
	p.mu.Lock()
	number := p.sent
	p.sent++
	hurry = p.sent < p.hurryUntil
	p.mu.Unlock()

	to := p.partitions[number%len(p.partitions)]
	r := &kgo.Record{Topic: to.topic, Partition: to.index, Value: fmt.Appendf(nil, "%*d", recordBytes, number)}
	began := time.Now()
	client.Produce(ctx, r, func(r *kgo.Record, err error) {
		if err != nil {
			complain(ctx, &p.failures, to.String(), err)
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.acknowledged = append(p.acknowledged, historyOf(r))
		p.newest[to] = acknowledgement{number, r.Offset}
		p.slowest = max(p.slowest, time.Since(began))
	})
	return hurry
}

// writeToAll sends a record to every partition without a pause. It returns a check that passes once each
// partition has acknowledged that record or a later one.
func (p *producer) writeToAll() func() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := p.sent
	p.hurryUntil = first + len(p.partitions)
	return func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		var faults []string
		for _, to := range p.partitions {
			if newest, found := p.newest[to]; !found || newest.number < first {
				faults = append(faults, fmt.Sprint(to, " has acknowledged no new record"))
			}
		}
		return operator.Summarize(faults)
	}
}

// ends returns the offset after the newest acknowledged record, for each partition of a topic.
func (p *producer) ends(topic string) offsets {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ends offsets
	for index := range int32(partitionsPerTopic) {
		if newest, found := p.newest[partition{topic, index}]; found {
			ends[index] = newest.offset + 1
		}
	}
	return ends
}

func (p *producer) records() []history.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.acknowledged)
}

func (p *producer) takeSlowest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	slowest := p.slowest
	p.slowest = 0
	return slowest
}
