package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/registry/serde"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const consumeAbout = `Usage: kalda consume TOPIC [options]

Prints the values of a topic's records, one per line, from the beginning, and then waits for more until
you press Ctrl-C. Skips the records of aborted transactions, and does not create the topic.

  kalda consume greetings
  kalda consume scores --keys --max-messages 2
  kalda consume orders --last 10
  kalda consume orders --since 2h --until 1h --json
  kalda consume orders --decode
  kalda consume orders --schema-registry http://localhost:8081`

// Consume is `kalda consume`.
func Consume(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: consumeAbout, Flags: slices.Concat([]opt.Flag{
		{Name: "from-beginning", Help: "Start with the oldest record (the default)."},
		{Name: "from-end", Help: "Print only records that are produced from now on."},
		opt.Value("max-messages", "number", "Exit after this many records.").WithShort("n"),
		opt.Value("timeout-ms", "ms", "Exit if no record arrives for this long. Time spent joining a group does not count."),
		opt.Value("group", "id", "Consume as a member of this group, starting at its committed offsets.").WithShort("g"),
		{Name: "keys", Help: "Print the key and a tab before each value."},
		{Name: "verbose", Short: "v", Help: "Also print the timestamp, partition, offset, headers and key."},
		{Name: "json", Help: "Print each record as a line of JSON, which `kalda produce --json` reads."},
		{Name: "decode", Help: "Print Avro, Protobuf and JSON Schema records as JSON, with the schemas of the profile's registry."},
		opt.Value(registryFlag, "url", "Like --decode, with this registry."),
	}, selectionFlags(), connectionFlags())}
	return runKaldaCommand(env, spec, args, kclient.Props{
		"client.id": "kalda-consume", "default.api.timeout.ms": serverWaitMillis(), "auto.offset.reset": "earliest",
		"isolation.level":     "read_committed",
		"metadata.max.age.ms": "5000", // so that a new topic or partition is found quickly
	}, consume)
}

func consume(in *invocation) (code int, err error) {
	c, err := newConsumerFromOptions(in)
	if err != nil {
		return 1, err
	}
	selected, err := parseSelection(in.options, in.props["group.id"] != "", time.Now())
	if err != nil {
		return 1, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if in.options.Has("decode", registryFlag) {
		registry, err := in.openRegistry()
		if err != nil {
			return 1, err
		}
		defer registry.Close()
		c.formatter = &decodingFormatter{
			formatter: c.formatter, ctx: ctx, decoder: serde.NewDecoder(registry),
			keys: in.options.Has("keys", "verbose", "json"), warnings: in.Err,
		}
	}
	joining, endJoining := context.WithCancel(ctx)
	defer endJoining()
	if selected.toEnd {
		c.reader, err = openScanReader(in)
	} else {
		c.reader, err = openTopicReader(in, selected.since, endJoining)
	}
	if err != nil {
		return 1, err
	}
	stop, stopNotify := notifyShutdown()
	defer stopNotify()
	defer func() {
		c.reader.Close(10 * time.Second)
		if c.reader.CommitFailed && err == nil {
			code, err = 1, errors.New("the final offset commit failed, so the group may read some records again")
		}
	}()
	ignoreBrokenPipes()
	go func() {
		select {
		case <-stop: // A signal is the normal way to stop, so the exit code is 0.
			// A later signal kills the process, even if its output is blocked.
			time.AfterFunc(repeatedSignalWindow, stopNotify)
			cancel()
		case <-ctx.Done():
		}
	}()
	if selected.toEnd {
		return c.printToEnd(ctx, in, selected)
	}
	return c.printTopic(ctx, joining, in.topic, selected)
}

// printTopic prints records until a limit is reached or ctx ends. For joining, see pollAfterJoin.
func (c *consoleConsumer) printTopic(ctx, joining context.Context, topic string, s selection) (int, error) {
	for wasLate := false; ctx.Err() == nil && (c.maxMessages < 0 || c.processed < c.maxMessages); {
		records, readErr := c.pollAfterJoin(ctx, joining)
		records = s.filter(records)
		outcomes, err := c.printRecords(records)
		if writeErr := c.out.Flush(); writeErr != nil {
			outcomes, err = nil, writeErr
		}
		c.finishRecords(records, outcomes)
		if errors.Is(readErr, errPollTimeout) {
			began := time.Now()
			if err := c.reader.CheckLeaders(ctx, topic); err != nil && ctx.Err() == nil {
				return 1, fmt.Errorf("no record arrived within --timeout-ms, but some may be unread: %w", err)
			}
			// A leader that answers late has just returned, so its records get another --timeout-ms. Two such
			// answers in a row mean that the network is slow.
			wasLate = !wasLate && time.Since(began) >= kclient.LateAnswer
			if wasLate {
				continue
			}
			break
		}
		wasLate = false
		if errors.Is(err, context.Canceled) { // A signal has interrupted the look-up of a schema.
			break
		}
		if errors.Is(err, syscall.EPIPE) { // as in `kalda consume t | head`
			return signalExitCode(syscall.SIGPIPE), nil
		}
		if err := cmp.Or(err, readErr); err != nil {
			return 1, err
		}
	}
	return 0, nil
}

// joinTimeout limits the wait to join a group. It is longer than the default session timeout, because a
// rebalance may have to wait until the session of a dead member expires.
const joinTimeout = time.Minute

// pollAfterJoin is like poll, except that --timeout-ms applies only once the consumer has its assignment. The
// context joining is cancelled at that moment. Until then, the wait is limited by joinTimeout, or by
// --timeout-ms if that is longer.
func (c *consoleConsumer) pollAfterJoin(ctx, joining context.Context) ([]*kgo.Record, error) {
	if c.pollTimeout < 0 || joining.Err() != nil {
		return c.poll(ctx)
	}
	limit := max(joinTimeout, c.pollTimeout)
	joining, cancel := context.WithTimeout(joining, limit)
	defer cancel()
	records, err := c.reader.Poll(joining, c.maxMessages-c.processed)
	if err == nil && errors.Is(joining.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("could not join the group within %v", limit)
	}
	return records, err
}

// newConsumerFromOptions validates the options of `kalda consume`, and adds to in.props the client properties
// that they imply.
func newConsumerFromOptions(in *invocation) (*consoleConsumer, error) {
	o := in.options
	limit, err1 := o.Int("max-messages", -1)
	timeout, err2 := o.Int64("timeout-ms", -1)
	switch err := cmp.Or(err1, err2); {
	case err != nil:
		return nil, err
	case len(in.args) > 0:
		return nil, opt.Errorf("expected one topic, but got the extra argument %q", in.args[0])
	case o.Count("from-beginning", "from-end") > 1:
		return nil, opt.Errorf("--from-beginning and --from-end cannot be used together")
	case o.Has("from-beginning", "since", "until", "last", "to-end"):
		in.props["auto.offset.reset"] = "earliest"
	case o.Has("from-end"):
		in.props["auto.offset.reset"] = "latest"
	default:
		warnOfResetPolicy(in)
	}
	overrideSideEffects(in)
	f, err := newTextFormatter(nil)
	if err != nil {
		return nil, err
	}
	all := o.Has("verbose")
	f.timestamp, f.partition, f.offset, f.headers, f.key = all, all, all, all, all || o.Has("keys")
	c := &consoleConsumer{
		Env: in.Env, formatter: f, out: bufio.NewWriterSize(in.Out, 64<<10), maxMessages: limit,
		pollTimeout: time.Duration(min(timeout, math.MaxInt32)) * time.Millisecond,
	}
	if o.Has("json") {
		c.formatter = recordJSONFormatter{}
	}
	return c, nil
}

// warnOfResetPolicy warns if the properties file keeps the command from starting at the beginning.
func warnOfResetPolicy(in *invocation) {
	const key = "auto.offset.reset"
	explicit := kclient.Props{}
	explicit.AddPairs(in.options.AllValues("command-property"))
	if explicit[key] == "" && in.props[key] != "earliest" {
		fmt.Fprintf(in.Err, "Warning: the file's %s may skip existing records. To read them, add --from-beginning.\n", key)
	}
}

// overrideSideEffects lets only the command line change the cluster. A properties file is often an
// application's, borrowed for its login, and looking at a topic must not move that application's offsets.
func overrideSideEffects(in *invocation) {
	const autoCreate = "allow.auto.create.topics"
	explicit := kclient.Props{}
	explicit.AddPairs(in.options.AllValues("command-property"))
	if explicit[autoCreate] == "" && strings.EqualFold(in.props[autoCreate], "true") {
		fmt.Fprintln(in.Err, "Warning: ignoring allow.auto.create.topics. This command creates no topic.")
	}
	in.props[autoCreate] = explicit.Get(autoCreate, "false")
	if in.options.Has("group") || explicit["group.id"] != "" {
		in.props["group.id"] = in.options.ValueOr("group", explicit["group.id"])
		return
	}
	if group := in.props["group.id"]; group != "" {
		fmt.Fprintf(in.Err, "Warning: ignoring group.id. To join that group and commit its offsets, add --group %s.\n", group)
	}
	delete(in.props, "group.id")
	delete(in.props, "group.instance.id")
}

// openTopicReader returns a reader once a broker has answered. A topic that does not exist yet is read from
// its beginning even with --from-end, because all its records arrive from now on. endJoining is called when
// the group has given the reader its assignment, or at once if there is no group or the topic does not exist.
func openTopicReader(in *invocation, since int64, endJoining func()) (*kclient.Reader, error) {
	sub := kclient.Subscription{Topic: in.topic, NoGroup: in.props["group.id"] == ""}
	if since != noSince {
		sub.Since = time.UnixMilli(since)
	}
	sub.OnRebalance = func(bool, map[string][]int32) { endJoining() }
	if sub.NoGroup {
		endJoining()
	}
	reader, err := kclient.NewReader(in.Env, in.props, sub)
	if err != nil {
		return nil, err
	}
	if err = in.explainTimeout(reader.AwaitServer()); err == nil {
		err = checkTopicReadable(reader, in.topic)
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		fmt.Fprintf(in.Err, "The topic %s does not exist. Waiting for it.\n", in.topic)
		endJoining()
		if err = nil; in.props["auto.offset.reset"] == "latest" {
			reader.Close(time.Second)
			in.props["auto.offset.reset"] = "earliest"
			return kclient.NewReader(in.Env, in.props, sub)
		}
	}
	if err != nil {
		reader.Close(time.Second)
		return nil, err
	}
	return reader, nil
}

// checkTopicReadable returns an error if the topic does not exist or cannot be read. It ignores other
// retriable errors.
func checkTopicReadable(reader *kclient.Reader, topic string) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(context.Background(), reader.Client) // default.api.timeout.ms limits the wait.
	if err == nil && len(resp.Topics) > 0 {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err == nil || kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	return fmt.Errorf("topic %s: %w", topic, err)
}
