package console

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func verifiableConsumerSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool reads a topic through a group and prints what happens to it, as JSON.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to ask."),
			opt.Value("topic", "topic", "REQUIRED: the topic to read."),
			opt.Value("group-protocol", "protocol", "classic (the default) or consumer."),
			opt.Value("group-remote-assignor", "name", "With --group-protocol consumer: uniform or range."),
			opt.Value("group-id", "id", "REQUIRED: the consumer group."),
			opt.Value("group-instance-id", "id", "A name for this member that outlives it."),
			opt.Value("max-messages", "number", "End after so many records; -1 (the default): when told to."),
			opt.Value("session-timeout", "ms", "With the classic protocol: how long a silent member stays."),
			{Name: "verbose", Help: "Print every record."},
			{Name: "enable-autocommit", Help: "Commit offsets now and then, not after each poll."},
			opt.Value("close-timeout", "ms", "How long leaving may take (default 30000)."),
			opt.Value("reset-policy", "policy", "Where to start without offsets: earliest (default), latest or none."),
			opt.Value("assignment-strategy", "class", "With the classic protocol: Apache's class name of the "+
				"assignor (default: range)."),
			opt.Value("consumer.config", "file", "The old name of --command-config."),
			opt.Value("command-config", "file", "Consumer properties in a file; the options win over them."),
		},
	}
}

// VerifiableConsumer is kafka-verifiable-consumer.
func VerifiableConsumer(env *cli.Env, args []string) int {
	env.Name = "verifiable-consumer" // as Apache's calls itself in its complaints
	code := 0
	required := []string{"topic", "group-id"}
	failed := env.RunArgparse(args, verifiableConsumerSpec(), required, func(o *opt.Options) error {
		v, p, err := verifiableConsumerOf(env, o)
		if err != nil {
			return err
		}
		if err := v.open(p, o.Or("topic", "")); err != nil {
			return err
		}
		stop, done := signals()
		defer done()
		code = v.run(stop)
		return nil
	})
	return max(failed, code)
}

// watchedRun is one run of kafka-verifiable-consumer.
type watchedRun struct {
	*cli.Env
	*journal
	client       *kgo.Client
	limit, taken int64
	most         int // records a poll: max.poll.records
	verbose      bool
	auto         bool // commits are the client's business
	closing      time.Duration
}

func verifiableConsumerOf(env *cli.Env, o *opt.Options) (*watchedRun, kclient.Props, error) {
	v := &watchedRun{
		Env: env, journal: newJournal(env.Out), verbose: o.Has("verbose"), auto: o.Has("enable-autocommit"),
	}
	limit, err1 := cli.ArgNumber(o, "max-messages", -1, 32)
	session, err2 := cli.ArgNumber(o, "session-timeout", 0, 32)
	closing, err3 := cli.ArgNumber(o, "close-timeout", 30000, 32)
	if err := cli.FirstError(err1, err2, err3); err != nil {
		return nil, nil, err
	}
	v.limit, v.closing = limit, time.Duration(closing)*time.Millisecond
	p := kclient.Props{}
	if err := verifiableConfig(env, o, p, "consumer.config"); err != nil {
		return nil, nil, err
	}
	p["bootstrap.servers"], p["group.id"] = o.Or("bootstrap-server", ""), o.Or("group-id", "")
	p["group.protocol"] = strings.ToUpper(o.Or("group-protocol", "classic"))
	if kclient.OneOf("", p["group.protocol"], "CLASSIC", "CONSUMER") != nil {
		return nil, nil, uncaught(fmt.Errorf("java.lang.IllegalArgumentException: No enum constant "+
			"org.apache.kafka.clients.consumer.GroupProtocol.%s", p["group.protocol"]))
	}
	if p["group.protocol"] == "CONSUMER" {
		if name := o.Or("group-remote-assignor", ""); name != "" {
			p["group.remote.assignor"] = name
		}
	} else {
		p["partition.assignment.strategy"] = o.Or("assignment-strategy", "range")
	}
	if o.Has("session-timeout") {
		p["session.timeout.ms"] = strconv.FormatInt(session, 10)
	}
	if id := o.Or("group-instance-id", ""); id != "" {
		p["group.instance.id"] = id
	}
	p["enable.auto.commit"] = strconv.FormatBool(v.auto)
	p["auto.offset.reset"] = o.Or("reset-policy", "earliest")
	if p["client.id"] == "" {
		p["client.id"] = "consumer-" + p["group.id"] + "-" + p.Get("group.instance.id", "1")
	}
	return v, p, nil
}

// open makes the client, which joins the group once it is polled.
func (v *watchedRun) open(p kclient.Props, topic string) error {
	most, err := p.Number("max.poll.records", 500)
	if err != nil {
		return err
	}
	v.most = int(max(most, 1))
	own, err := p.Membership(p["group.id"], v.auto)
	if err != nil {
		return uncaught(err)
	}
	own = append(own, kgo.ConsumeTopics(topic), kgo.AllowAutoTopicCreation(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, has map[string][]int32) {
			v.turned("partitions_assigned", has)
		}),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, had map[string][]int32) {
			if len(had) > 0 {
				v.turned("partitions_revoked", had)
			}
		}))
	if v.limit == 0 {
		own = nil // nothing is read: the group never hears of it
	}
	if v.client, err = construct(v.Env, kclient.Consumer, p, own); err != nil {
		return uncaught(err)
	}
	return nil
}

// placed is a partition in an event.
type placed struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// turned prints an assignment, or what is gone of one.
func (v *watchedRun) turned(name string, parts map[string][]int32) {
	all := []placed{}
	for _, topic := range slices.Sorted(maps.Keys(parts)) {
		for _, p := range cli.Sorted(parts[topic]) {
			all = append(all, placed{topic, p})
		}
	}
	v.print(struct {
		event
		Partitions []placed `json:"partitions"`
	}{happened(name), all})
}

// run reads until the limit, a signal or a fault.
func (v *watchedRun) run(stop <-chan os.Signal) (code int) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	left := make(chan int, 1)
	go func() {
		select {
		case s := <-stop:
			v.print(happened("shutdown_requested"))
			left <- signalled(s)
			cancel()
		case <-ctx.Done():
			left <- 0
		}
	}()
	v.print(happened("startup_complete"))
	if err := v.loop(ctx); err != nil && ctx.Err() == nil {
		fmt.Fprintf(v.Err, "ERROR Error during processing, terminating consumer process: \n%s\n",
			java.Throwable(err, "fetch"))
	}
	end, done := context.WithTimeout(context.Background(), v.closing)
	defer done()
	if v.auto {
		_ = v.client.CommitMarkedOffsets(end)
	}
	v.client.AllowRebalance()
	kclient.LeaveGroup(end, v.client)
	v.client.CloseAllowingRebalance()
	v.print(happened("shutdown_complete"))
	cancel()
	if code = <-left; code == 0 {
		v.print(happened("shutdown_requested")) // Apache's says so whenever the process ends
	}
	return code
}

func (v *watchedRun) loop(ctx context.Context) error {
	for v.limit < 0 || v.taken < v.limit {
		fetches := v.client.PollRecords(ctx, v.most)
		var fault error
		fetches.EachError(func(topic string, partition int32, err error) {
			fault = cli.FirstError(fault, kclient.FetchError(topic, partition, err))
		})
		if fetches.NumRecords() > 0 {
			offsets := v.take(fetches)
			if !v.auto {
				v.commit(ctx, offsets)
			}
		}
		v.client.AllowRebalance()
		if fault != nil {
			return fault
		}
	}
	return nil
}

// summary is what one poll brought of a partition.
type summary struct {
	placed
	Count int64 `json:"count"`
	Min   int64 `json:"minOffset"`
	Max   int64 `json:"maxOffset"`
}

// take prints the records of a poll up to the limit, and returns where to go on.
func (v *watchedRun) take(fetches kgo.Fetches) []summary {
	all := []summary{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		v.client.MarkCommitRecords(p.Records...) // those past the limit too, as Apache's
		records := p.Records
		if v.limit >= 0 {
			records = records[:min(int64(len(records)), v.limit-v.taken)]
		}
		if len(records) == 0 {
			return
		}
		for _, r := range records {
			if v.verbose {
				v.print(recordEvent(r))
			}
		}
		n := int64(len(records))
		v.taken += n
		all = append(all, summary{placed{p.Topic, p.Partition}, n, records[0].Offset, records[n-1].Offset})
	})
	v.print(struct {
		event
		Count      int64     `json:"count"`
		Partitions []summary `json:"partitions"`
	}{happened("records_consumed"), int64(fetches.NumRecords()), all})
	return all
}

func recordEvent(r *kgo.Record) any {
	text := func(b []byte) *string {
		if b == nil {
			return nil
		}
		s := string(b)
		return &s
	}
	return struct {
		event
		Key       *string `json:"key"`
		Value     *string `json:"value"`
		Topic     string  `json:"topic"`
		Partition int32   `json:"partition"`
		Offset    int64   `json:"offset"`
	}{happened("record_data"), text(r.Key), text(r.Value), r.Topic, r.Partition, r.Offset}
}

// commit stores where to go on, and prints whether that worked.
func (v *watchedRun) commit(ctx context.Context, taken []summary) {
	type offset struct {
		placed
		Offset int64 `json:"offset"`
	}
	next := make(map[string]map[int32]kgo.EpochOffset)
	all := []offset{}
	for _, s := range taken {
		if next[s.Topic] == nil {
			next[s.Topic] = make(map[int32]kgo.EpochOffset)
		}
		next[s.Topic][s.Partition] = kgo.EpochOffset{Epoch: -1, Offset: s.Max + 1}
		all = append(all, offset{s.placed, s.Max + 1})
	}
	var fault error
	v.client.CommitOffsetsSync(context.WithoutCancel(ctx), next, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest,
		resp *kmsg.OffsetCommitResponse, err error,
	) {
		fault = err
		if resp == nil {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				fault = cli.FirstError(fault, java.ErrorFor(p.ErrorCode, nil))
			}
		}
	})
	var text *string
	if fault != nil {
		message := java.Message(fault, "commitSync")
		text = &message
	}
	v.print(struct {
		event
		Offsets []offset `json:"offsets"`
		Error   *string  `json:"error,omitempty"`
		Success bool     `json:"success"`
	}{happened("offsets_committed"), all, text, fault == nil})
}
