package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func consumerSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to read data from Kafka topics and outputs it to standard output.",
		Flags: []opt.Flag{
			{Name: "topic", Arity: opt.Required, Arg: "topic", Help: "The topic to read."},
			{Name: "include", Arity: opt.Required, Arg: "regex", Help: "The topics to read, as a regular expression."},
			{
				Name: "bootstrap-server", Arity: opt.Required, Arg: "host:port,...",
				Help: "REQUIRED: the brokers to ask.",
			},
			{Name: "partition", Arity: opt.Required, Arg: "number", Help: "The partition to read, without a group."},
			{
				Name: "offset", Arity: opt.Required, Arg: "offset",
				Help: "Where to start in that partition: a number, earliest or latest (default latest).",
			},
			{Name: "from-beginning", Help: "Start with the oldest record unless the group has offsets."},
			{Name: "max-messages", Arity: opt.Required, Arg: "number", Help: "End after so many records."},
			{Name: "timeout-ms", Arity: opt.Required, Arg: "ms", Help: "End when no record came for so long."},
			{Name: "group", Arity: opt.Required, Arg: "id", Help: "The consumer group (default: one of its own)."},
			{
				Name: "isolation-level", Arity: opt.Required, Arg: "level",
				Help: "read_committed or read_uncommitted (the default).",
			},
			{Name: "skip-message-on-error", Help: "Go on after a record that cannot be printed."},
			{Name: "enable-systest-events", Help: "Accepted; Apache's own tests use it."},
			{
				Name: "key-deserializer", Arity: opt.Required, Arg: "class",
				Help: "How keys are read; Apache's class names.",
			},
			{Name: "value-deserializer", Arity: opt.Required, Arg: "class", Help: "How values are read."},
			{
				Name: "formatter", Arity: opt.Required, Arg: "class",
				Help: "What prints records: Apache's class names for Default, Logging, NoOp, Offsets and GroupMetadata.",
			},
			{
				Name: "formatter-property", Arity: opt.Required, Arg: "name=value",
				Help: "print.timestamp, print.key, print.value, print.offset, print.partition, print.headers, " +
					"print.epoch, " +
					"print.delivery, key.separator, line.separator, headers.separator, null.literal and deserializers.",
			},
			{Name: "property", Arity: opt.Required, Arg: "name=value", Help: "The old name of --formatter-property."},
			{Name: "formatter-config", Arity: opt.Required, Arg: "file", Help: "Formatter properties in a file."},
			{Name: "command-property", Arity: opt.Required, Arg: "name=value", Help: "A property of the consumer."},
			{
				Name: "consumer-property", Arity: opt.Required, Arg: "name=value",
				Help: "The old name of --command-property.",
			},
			{Name: "command-config", Arity: opt.Required, Arg: "file", Help: "Consumer properties in a file."},
			{Name: "consumer.config", Arity: opt.Required, Arg: "file", Help: "The old name of --command-config."},
		},
	}
}

func Consumer(env *cli.Env, args []string) int {
	return runConsole(env, consumerSpec(), args, consumeLines)
}

// runConsole runs a tool for the console: mistakes on its command line are answered with the help text.
func runConsole(env *cli.Env, spec *opt.Spec, args []string,
	do func(*cli.Env, *opt.Options) (int, error),
) int {
	o, err := spec.Parse(args)
	if err != nil {
		return env.Usage(spec, err.Error())
	}
	if code := env.Preamble(spec, o, args); code >= 0 {
		return code
	}
	code, err := do(env, o)
	var bad *cli.UsageError
	switch {
	case err == nil:
		return code
	case errors.As(err, &bad):
		return env.Usage(spec, bad.Text)
	}
	fmt.Fprintln(env.Err, err)
	return 1
}

// consumption is one run of the console consumer.
type consumption struct {
	*cli.Env
	client    *kgo.Client
	out       *bufio.Writer
	formatter formatter
	lenient   bool
	limit     int           // records; -1 without limit
	most      int           // records a poll: max.poll.records
	timeout   time.Duration // 0 without
	count     int
	status    kgo.AckStatus // what a share group hears of records that were printed; 0: it is no share group
}

func consumeLines(env *cli.Env, o *opt.Options) (int, error) {
	p, group, err := checkConsumer(env, o)
	if err != nil {
		return 1, err
	}
	f, err := formatterOf(o)
	if err != nil {
		return 1, err
	}
	own, err := whereFrom(o, p, group)
	if err != nil {
		return 1, crashed(err)
	}
	c := &consumption{Env: env, formatter: f, lenient: o.Has("skip-message-on-error")}
	return c.consume(o, p, own)
}

// crashed is an error that ends Apache's consumers for the console once their command line is read.
func crashed(err error) error {
	if _, ok := errors.AsType[*cli.UsageError](err); ok || err == nil {
		return err
	}
	return fmt.Errorf("ERROR Unknown error when running consumer: \n%s", java.Throwable(err, "fetch"))
}

// consume reads what the console consumers have in common of the command line, and prints.
func (c *consumption) consume(o *opt.Options, p kclient.Props, own []kgo.Opt) (code int, err error) {
	limit, err1 := o.Int("max-messages", -1)
	timeout, err2 := o.Int64("timeout-ms", 0)
	if err := cli.FirstError(err1, err2); err != nil {
		fmt.Fprintln(c.Err, "Processed a total of 0 messages")
		return 1, crashed(err)
	}
	most, err := p.Number("max.poll.records", 500)
	if err != nil {
		return 1, crashed(err)
	}
	c.limit, c.timeout = limit, time.Duration(timeout)*time.Millisecond
	c.most = int(min(max(most, 1), math.MaxInt32))
	c.out = bufio.NewWriterSize(c.Out, 64<<10)
	p["bootstrap.servers"] = strings.Join(o.All("bootstrap-server"), ",")
	if c.client, err = construct(c.Env, kclient.Consumer, p, own); err != nil {
		return 1, crashed(err)
	}
	code, err = c.run()
	return code, crashed(err)
}

// checkConsumer checks the options in Apache's order and gathers the consumer's settings and group.
func checkConsumer(env *cli.Env, o *opt.Options) (p kclient.Props, group string, err error) {
	if o.Count("topic", "include") != 1 {
		return nil, "", cli.Usagef("Exactly one of the following arguments is required: [topic], [include]")
	}
	err = env.Deprecated(o, "Option --%s is deprecated and will be removed in a future version. Use --%s "+
		"instead.",
		"consumer-property", "command-property", "property", "formatter-property", "consumer.config",
		"command-config")
	if err != nil {
		return nil, "", err
	}
	if err := o.Need("bootstrap-server"); err != nil {
		return nil, "", cli.AsUsage(err)
	}
	if o.Has("partition") && !o.Has("topic") {
		return nil, "", cli.Usagef("The topic is required when partition is specified.")
	}
	if o.Has("offset") {
		if !o.Has("partition") {
			return nil, "", cli.Usagef("The partition is required when offset is specified.")
		}
		if o.Has("from-beginning") {
			return nil, "", cli.Usagef("Options from-beginning and offset cannot be specified together.")
		}
	}
	return consumerProps(o)
}

func consumerProps(o *opt.Options) (p kclient.Props, group string, err error) {
	p = make(kclient.Props)
	for _, file := range cli.Either(o, "command-config", "consumer.config") {
		if p, err = kclient.LoadProps(file); err != nil {
			return nil, "", errors.New(java.Throwable(err, ""))
		}
	}
	delete(p, "bootstrap.servers")
	extra := make(kclient.Props)
	extra.AddPairs(cli.Either(o, "command-property", "consumer-property"))
	group, err = groupOf(o.All("group"), extra, p)
	if err != nil {
		return nil, "", err
	}
	maps.Copy(p, extra)
	if group != "" {
		if o.Has("partition") {
			return nil, "", cli.Usagef("Options group and partition cannot be specified together.")
		}
		p["group.id"] = group
	}
	if level := o.Or("isolation-level", ""); level != "" {
		if level != "read_committed" && level != "read_uncommitted" {
			return nil, "", crashed(kclient.OneOf("isolation.level", level, "read_committed", "read_uncommitted"))
		}
		p["isolation.level"] = level
	}
	if o.Has("from-beginning") {
		if v, set := p["auto.offset.reset"]; set && v != "earliest" {
			return nil, "", cli.Usagef("Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', "+
				"please remove one option", v)
		}
		p["auto.offset.reset"] = "earliest"
	}
	if _, set := p["client.id"]; !set {
		p["client.id"] = "console-consumer"
	}
	return p, group, nil
}

// groupOf reconciles the places where a group can be given.
func groupOf(flags []string, property, file kclient.Props) (string, error) {
	var ids []string
	add := func(id string) {
		if slices.Contains(ids, id) {
			return
		}
		ids = append(ids, id)
	}
	for _, g := range flags {
		add(g)
	}
	if g, ok := property["group.id"]; ok {
		add(g)
	}
	if g, ok := file["group.id"]; ok {
		add(g)
	}
	if len(ids) > 1 {
		return "", cli.Usagef("The group ids provided in different places (directly using '--group', via "+
			"'--consumer-property', or via '--consumer.config') do not match. Detected group ids: '%s'",
			strings.Join(ids, "', '"))
	}
	if len(ids) == 0 {
		return "", nil
	}
	return ids[0], nil
}

// whereFrom decides what the client consumes: a partition of its own choice, or topics through a group.
func whereFrom(o *opt.Options, p kclient.Props, group string) ([]kgo.Opt, error) {
	if o.Has("partition") {
		partition, err := o.Int("partition", 0)
		if err != nil {
			return nil, cli.AsUsage(err)
		}
		at, err := startOffset(o, p)
		if err != nil {
			return nil, err
		}
		reset, err := p.ResetOpt()
		topic := o.Or("topic", "")
		return []kgo.Opt{
			reset, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {int32(partition): at}}),
		}, err
	}
	named := group != ""
	if !named {
		group = "console-consumer-" + strconv.Itoa(rand.IntN(100000))
	}
	commit, err := p.Bool("enable.auto.commit", named)
	if err != nil {
		return nil, err
	}
	opts, err := p.Membership(group, commit)
	if err != nil {
		return nil, err
	}
	if o.Has("include") {
		pattern := strings.TrimSpace(o.Or("include", ""))
		if _, err := regexp.Compile(pattern); err != nil {
			return nil, fmt.Errorf("java.util.regex.PatternSyntaxException: %w", err)
		}
		return append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics("^(?:"+pattern+")$")), nil
	}
	topic, err := o.One("topic")
	if create, wrong := p.Bool("allow.auto.create.topics", true); wrong != nil {
		return nil, wrong
	} else if create {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	return append(opts, kgo.ConsumeTopics(topic)), err
}

func startOffset(o *opt.Options, p kclient.Props) (kgo.Offset, error) {
	text := o.Or("offset", "")
	if !o.Has("offset") {
		text = p.Get("auto.offset.reset", "latest")
	}
	switch strings.ToLower(text) {
	case "earliest":
		return kgo.NewOffset().AtStart(), nil
	case "latest":
		return kgo.NewOffset().AtEnd(), nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return kgo.NewOffset(), cli.Usagef(
			"The provided offset value '%s' is incorrect. Valid values are 'earliest', "+
				"'latest', or a non-negative long.", text)
	}
	return kgo.NewOffset().At(n), nil
}

// run prints until the limit, the timeout, a signal or a fault. The code tells of a signal as a JVM's does.
func (c *consumption) run() (code int, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stop, done := signals()
	defer done()
	var ended atomic.Int32
	go func() {
		select {
		case s := <-stop:
			ended.Store(int32(signalled(s)))
			cancel()
		case <-ctx.Done():
		}
	}()
	if c.limit != 0 {
		err = c.loop(ctx)
	}
	if code = int(ended.Load()); err != nil {
		code = 1
	}
	if err := c.out.Flush(); err != nil {
		fmt.Fprintln(c.Err, "Unable to write to standard out, closing consumer.")
	}
	fmt.Fprintf(c.Err, "Processed a total of %d messages\n", c.count)
	c.leave()
	return code, err
}

// leave commits what was printed and leaves the group. It is given little time: the records have been
// printed.
func (c *consumption) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if c.status != 0 {
		if err := c.client.FlushAcks(ctx); err != nil {
			fmt.Fprintln(c.Err, "ERROR Not all records that were printed could be acknowledged:", err)
		}
	}
	if group, _ := c.client.GroupMetadata(); group != "" {
		_ = c.client.CommitMarkedOffsets(ctx)
		kclient.LeaveGroup(ctx, c.client)
	}
	c.client.CloseAllowingRebalance()
}

func (c *consumption) loop(ctx context.Context) error {
	for c.out.Flush() == nil { // run says when it can't be written
		poll, cancel := ctx, context.CancelFunc(func() {})
		if c.timeout > 0 {
			poll, cancel = context.WithTimeout(ctx, c.timeout)
		}
		most := c.most
		if c.limit > 0 {
			most = min(most, c.limit-c.count)
		}
		fetches := c.client.PollRecords(poll, most)
		cancel()
		select {
		case <-ctx.Done():
			return nil
		default:
		}
		if end, err := c.handle(fetches); end || err != nil {
			return err
		}
	}
	return nil
}

// settle tells the group that a record was printed.
func (c *consumption) settle(rec *kgo.Record) {
	if c.status != 0 {
		rec.Ack(c.status)
		return
	}
	c.client.MarkCommitRecords(rec)
}

// handle prints one poll's records and says whether to end. What can't be read ends Apache's consumers
// without an error, what can't be printed with one.
func (c *consumption) handle(fetches kgo.Fetches) (end bool, err error) {
	for iter := fetches.RecordIter(); !iter.Done(); {
		rec := iter.Next()
		err := c.formatter.write(c.out, rec)
		c.count++
		switch {
		case err == nil:
			c.settle(rec)
		case !c.lenient:
			return true, err
		case c.status != 0:
			fmt.Fprintf(c.Err, "ERROR Error processing message, rejecting this message: \n%s\n",
				java.Throwable(err, ""))
			rec.Ack(kgo.AckReject)
		default:
			fmt.Fprintf(c.Err, "ERROR Error processing message, skipping this message: \n%s\n",
				java.Throwable(err, ""))
			c.settle(rec)
		}
		if c.count == c.limit {
			return true, nil
		}
	}
	fault := ""
	if fetches.NumRecords() == 0 && c.timeout > 0 {
		fault = "org.apache.kafka.common.errors.TimeoutException"
	}
	fetches.EachError(func(topic string, partition int32, err error) {
		if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
			fault = java.Throwable(kclient.FetchError(topic, partition, err), "fetch")
		}
	})
	if fault != "" {
		fmt.Fprintf(c.Err, "ERROR Error processing message, terminating consumer process: \n%s\n", fault)
	}
	return fault != "", nil
}
