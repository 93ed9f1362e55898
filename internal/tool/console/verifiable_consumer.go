package console

import (
	"cmp"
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
		About: "This tool consumes a topic as a member of a group and prints each consumer event as JSON.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
			opt.Value("topic", "topic", "REQUIRED: the topic to consume."),
			opt.Value("group-protocol", "protocol", "The group protocol: classic (the default) or consumer."),
			opt.Value("group-remote-assignor", "name", "The server-side assignor for --group-protocol consumer: uniform or range."),
			opt.Value("group-id", "id", "REQUIRED: the consumer group."),
			opt.Value("group-instance-id", "id", "The instance id of this consumer, for static membership."),
			opt.Value("max-messages", "number", "Exit after this many records (default: -1, no limit)."),
			opt.Value("session-timeout", "ms", "The session timeout. Only for the classic protocol."),
			{Name: "verbose", Help: "Print every record."},
			{Name: "enable-autocommit", Help: "Commit offsets periodically instead of after each poll."},
			opt.Value("close-timeout", "ms", "The timeout for closing the consumer (default: 30000)."),
			opt.Value("reset-policy", "policy", "Where to start without a committed offset: earliest (the default), latest or none."),
			opt.Value("assignment-strategy", "class", "The assignor class for the classic protocol (default: RangeAssignor)."),
			opt.Values("consumer.config", "file", "Deprecated; use --command-config."),
			opt.Values("command-config", "file", "A file of consumer properties. Command-line options override them."),
		},
	}
}

// VerifiableConsumer is kafka-verifiable-consumer.
func VerifiableConsumer(env *cli.Env, args []string) int {
	env.Name = "verifiable-consumer" // the name that Apache's tool uses in usage errors
	code := 0
	required := []string{"topic", "group-id"}
	errorCode := env.RunArgparse(args, verifiableConsumerSpec(), required, func(o *opt.Options) error {
		v, p, err := newVerifiableConsumer(env, o)
		if err != nil {
			return err
		}
		if err := v.openReader(p, o.ValueOr("topic", "")); err != nil {
			return err
		}
		stop, stopNotify := notifyShutdown()
		defer stopNotify()
		code = v.run(stop, "consumer", v.pollLoop)
		return nil
	})
	return max(errorCode, code)
}

// verifiableConsumer is one run of kafka-verifiable-consumer.
type verifiableConsumer struct {
	*cli.Env
	*eventPrinter
	reader                *kclient.Reader
	maxMessages, consumed int64
	verbose               bool
	autoCommit            bool
	closeTimeout          time.Duration
}

func newVerifiableConsumer(env *cli.Env, o *opt.Options) (*verifiableConsumer, kclient.Props, error) {
	v := &verifiableConsumer{
		Env: env, eventPrinter: newEventPrinter(env.Out), verbose: o.Has("verbose"),
		autoCommit: o.Has("enable-autocommit"),
	}
	limit, err1 := cli.ArgparseInt(o, "max-messages", -1, 32)
	session, err2 := cli.ArgparseInt(o, "session-timeout", 0, 32)
	closeTimeout, err3 := cli.ArgparseInt(o, "close-timeout", 30000, 32)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return nil, nil, err
	}
	v.maxMessages, v.closeTimeout = limit, time.Duration(closeTimeout)*time.Millisecond
	p := kclient.Props{}
	if err := loadVerifiableConfig(env, o, p, "consumer.config"); err != nil {
		return nil, nil, err
	}
	p["bootstrap.servers"], p["group.id"] = o.ValueOr("bootstrap-server", ""), o.ValueOr("group-id", "")
	p["group.protocol"] = strings.ToUpper(o.ValueOr("group-protocol", "classic"))
	if p["group.protocol"] != "CLASSIC" && p["group.protocol"] != "CONSUMER" {
		return nil, nil, asUncaughtException(fmt.Errorf("java.lang.IllegalArgumentException: No enum constant org.apache.kafka.clients.consumer.GroupProtocol.%s", p["group.protocol"]))
	}
	if p["group.protocol"] == "CONSUMER" {
		if name := o.ValueOr("group-remote-assignor", ""); name != "" {
			p["group.remote.assignor"] = name
		}
	} else {
		p["partition.assignment.strategy"] = o.ValueOr("assignment-strategy",
			"org.apache.kafka.clients.consumer.RangeAssignor")
	}
	if o.Has("session-timeout") {
		p["session.timeout.ms"] = strconv.FormatInt(session, 10)
	}
	if id := o.ValueOr("group-instance-id", ""); id != "" {
		p["group.instance.id"] = id
	}
	p["enable.auto.commit"] = strconv.FormatBool(v.autoCommit)
	p["auto.offset.reset"] = o.ValueOr("reset-policy", "earliest")
	return v, p, nil
}

// openReader creates the reader, which joins the group unless --max-messages is 0.
func (v *verifiableConsumer) openReader(p kclient.Props, topic string) (err error) {
	sub := kclient.Subscription{Topic: topic, OnRebalance: v.printRebalance}
	if v.maxMessages == 0 {
		sub = kclient.Subscription{Partitions: map[string]map[int32]kgo.Offset{}}
	}
	if v.reader, err = kclient.NewReader(v.Env, p, sub); err != nil {
		return asUncaughtException(err)
	}
	return nil
}

// topicPartition identifies a partition in an event. It is not an ident.TopicPartition, because the JSON must
// have the keys that Apache's tool prints.
type topicPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

func (v *verifiableConsumer) printRebalance(assigned bool, parts map[string][]int32) {
	name := "partitions_revoked"
	if assigned {
		name = "partitions_assigned"
	}
	all := []topicPartition{}
	for _, topic := range slices.Sorted(maps.Keys(parts)) {
		for _, p := range cli.SortInPlace(parts[topic]) {
			all = append(all, topicPartition{topic, p})
		}
	}
	v.print(struct {
		event
		Partitions []topicPartition `json:"partitions"`
	}{newEvent(name), all})
}

// run calls loop, and prints the startup and shutdown events before and after that call. loop consumes until
// --max-messages is reached, a signal cancels its context, or an error occurs. toolName is the tool's name in
// error messages.
func (v *verifiableConsumer) run(
	stop <-chan os.Signal, toolName string, loop func(context.Context) error,
) (code int) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	exitCode := make(chan int, 1)
	go func() {
		select {
		case s := <-stop:
			v.print(newEvent("shutdown_requested"))
			exitCode <- signalExitCode(s)
			cancel()
		case <-ctx.Done():
			exitCode <- 0
		}
	}()
	v.print(newEvent("startup_complete"))
	if err := loop(ctx); err != nil && ctx.Err() == nil {
		v.MarkFailed(err)
		fmt.Fprintf(v.Err, "ERROR Error during processing, terminating %s process: \n%s\n", toolName,
			java.Throwable(err, "fetch"))
	}
	if v.reader != nil {
		v.reader.Close(v.closeTimeout)
	}
	v.print(newEvent("shutdown_complete"))
	cancel()
	if code = <-exitCode; code == 0 {
		v.print(newEvent("shutdown_requested")) // Apache's tool prints this at every exit.
	}
	return code
}

func (v *verifiableConsumer) pollLoop(ctx context.Context) error {
	for ctx.Err() == nil && (v.maxMessages < 0 || v.consumed < v.maxMessages) {
		records, err := v.reader.Poll(ctx, 0)
		if len(records) > 0 {
			if offsets := v.printRecords(records); !v.autoCommit {
				v.commit(ctx, offsets)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// partitionSummary describes the records that one poll returned for one partition.
type partitionSummary struct {
	topicPartition
	Count int64 `json:"count"`
	Min   int64 `json:"minOffset"`
	Max   int64 `json:"maxOffset"`
}

// printRecords prints the events for the records of one poll, up to the limit, and returns a summary for each
// partition.
func (v *verifiableConsumer) printRecords(records []*kgo.Record) []partitionSummary {
	all := []partitionSummary{}
	for _, r := range records {
		if v.consumed == v.maxMessages {
			break // As in Apache's tool, auto-commit still covers the remaining records.
		}
		v.consumed++
		if v.verbose {
			v.print(recordEvent(r))
		}
		if at := (topicPartition{r.Topic, r.Partition}); len(all) == 0 || all[len(all)-1].topicPartition != at {
			all = append(all, partitionSummary{topicPartition: at, Min: r.Offset})
		}
		last := &all[len(all)-1]
		last.Count, last.Max = last.Count+1, r.Offset
	}
	v.print(struct {
		event
		Count      int64              `json:"count"`
		Partitions []partitionSummary `json:"partitions"`
	}{newEvent("records_consumed"), int64(len(records)), all})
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
	}{newEvent("record_data"), text(r.Key), text(r.Value), r.Topic, r.Partition, r.Offset}
}

// commit commits the offsets that follow the consumed records, and prints the result.
func (v *verifiableConsumer) commit(ctx context.Context, summaries []partitionSummary) {
	type offset struct {
		topicPartition
		Offset int64 `json:"offset"`
	}
	next := make(map[string]map[int32]kgo.EpochOffset)
	all := []offset{}
	for _, s := range summaries {
		if next[s.Topic] == nil {
			next[s.Topic] = make(map[int32]kgo.EpochOffset)
		}
		next[s.Topic][s.Partition] = kgo.EpochOffset{Epoch: -1, Offset: s.Max + 1}
		all = append(all, offset{s.topicPartition, s.Max + 1})
	}
	commitErr := v.reader.Commit(context.WithoutCancel(ctx), next)
	var text *string
	if commitErr != nil {
		text = new(java.Message(commitErr, "commitSync"))
	}
	v.print(struct {
		event
		Offsets []offset `json:"offsets"`
		Error   *string  `json:"error,omitempty"`
		Success bool     `json:"success"`
	}{newEvent("offsets_committed"), all, text, commitErr == nil})
}
