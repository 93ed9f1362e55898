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
			opt.Value("assignment-strategy", "class", "With the classic protocol: Apache's class name of the assignor (default: range)."),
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
		code = v.run(stop, "consumer", v.loop)
		return nil
	})
	return max(failed, code)
}

// watchedRun is one run of kafka-verifiable-consumer.
type watchedRun struct {
	*cli.Env
	*journal
	reader       *kclient.Reader
	limit, taken int64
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
	if p["group.protocol"] != "CLASSIC" && p["group.protocol"] != "CONSUMER" {
		return nil, nil, uncaught(fmt.Errorf("java.lang.IllegalArgumentException: No enum constant org.apache.kafka.clients.consumer.GroupProtocol.%s", p["group.protocol"]))
	}
	if p["group.protocol"] == "CONSUMER" {
		if name := o.Or("group-remote-assignor", ""); name != "" {
			p["group.remote.assignor"] = name
		}
	} else {
		p["partition.assignment.strategy"] = o.Or("assignment-strategy",
			"org.apache.kafka.clients.consumer.RangeAssignor")
	}
	if o.Has("session-timeout") {
		p["session.timeout.ms"] = strconv.FormatInt(session, 10)
	}
	if id := o.Or("group-instance-id", ""); id != "" {
		p["group.instance.id"] = id
	}
	p["enable.auto.commit"] = strconv.FormatBool(v.auto)
	p["auto.offset.reset"] = o.Or("reset-policy", "earliest")
	return v, p, nil
}

// open makes the consumer, which joins the group unless there is nothing to read.
func (v *watchedRun) open(p kclient.Props, topic string) (err error) {
	sub := kclient.Subscription{Topic: topic, OnRebalance: v.printRebalance}
	if v.limit == 0 {
		sub = kclient.Subscription{Partitions: map[string]map[int32]kgo.Offset{}}
	}
	if v.reader, err = kclient.NewReader(v.Env, p, sub); err != nil {
		return uncaught(err)
	}
	return nil
}

// placed is a partition in an event.
type placed struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (v *watchedRun) printRebalance(assigned bool, parts map[string][]int32) {
	name := "partitions_revoked"
	if assigned {
		name = "partitions_assigned"
	}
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

// run calls loop, which reads until the limit, a signal or a fault. role is the tool's name in messages.
func (v *watchedRun) run(stop <-chan os.Signal, role string, loop func(context.Context) error) (code int) {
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
	if err := loop(ctx); err != nil && ctx.Err() == nil {
		fmt.Fprintf(v.Err, "ERROR Error during processing, terminating %s process: \n%s\n", role,
			java.Throwable(err, "fetch"))
	}
	if v.reader != nil {
		v.reader.Close(v.closing)
	}
	v.print(happened("shutdown_complete"))
	cancel()
	if code = <-left; code == 0 {
		v.print(happened("shutdown_requested")) // Apache's says so whenever the process ends
	}
	return code
}

func (v *watchedRun) loop(ctx context.Context) error {
	for ctx.Err() == nil && (v.limit < 0 || v.taken < v.limit) {
		records, err := v.reader.Poll(ctx, 0)
		if len(records) > 0 {
			if offsets := v.take(records); !v.auto {
				v.commit(ctx, offsets)
			}
		}
		if err != nil {
			return err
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
func (v *watchedRun) take(records []*kgo.Record) []summary {
	all := []summary{}
	for _, r := range records {
		if v.taken == v.limit {
			break // auto-commit covers the rest too, as in Apache's tool
		}
		if v.taken++; v.verbose {
			v.print(recordEvent(r))
		}
		if at := (placed{r.Topic, r.Partition}); len(all) == 0 || all[len(all)-1].placed != at {
			all = append(all, summary{placed: at, Min: r.Offset})
		}
		last := &all[len(all)-1]
		last.Count, last.Max = last.Count+1, r.Offset
	}
	v.print(struct {
		event
		Count      int64     `json:"count"`
		Partitions []summary `json:"partitions"`
	}{happened("records_consumed"), int64(len(records)), all})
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
	fault := v.reader.Commit(context.WithoutCancel(ctx), next)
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
