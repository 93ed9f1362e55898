package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/javaregex"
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
			{
				Name: "include", Short: "whitelist", Arity: opt.Required, Arg: "regex",
				Help: "The topics to read, as a regular expression.",
			},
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
				Help: "print.timestamp, print.key, print.value, print.offset, print.partition, print.headers, print.epoch, print.delivery, key.separator, line.separator, headers.separator, null.literal and deserializers.",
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

// Consumer is kafka-console-consumer.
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
	reader    *kclient.Reader
	out       *bufio.Writer
	formatter formatter
	lenient   bool
	limit     int           // records; -1 without limit
	timeout   time.Duration // negative without
	count     int
	status    kgo.AckStatus // what a share group hears of records that were printed; 0: it is no share group
}

func consumeLines(env *cli.Env, o *opt.Options) (int, error) {
	p, group, err := checkConsumer(env, o)
	if err != nil {
		return 1, err
	}
	if group == "" { // nobody will resume this group, so its offsets are not kept
		p["group.id"] = "console-consumer-" + strconv.Itoa(rand.IntN(100000))
		p["enable.auto.commit"] = p.Get("enable.auto.commit", "false")
	}
	f, err := formatterOf(env, o)
	if err != nil {
		return 1, err
	}
	sub, err := subscriptionOf(o)
	if err != nil {
		return 1, crashed(err)
	}
	c := &consumption{Env: env, formatter: f, lenient: o.Has("skip-message-on-error")}
	return c.consume(o, p, sub)
}

// crashed is an error that ends Apache's consumers for the console once their command line is read.
func crashed(err error) error {
	if _, ok := errors.AsType[*cli.UsageError](err); ok || err == nil {
		return err
	}
	return fmt.Errorf("ERROR Unknown error when running consumer: \n%s", java.Throwable(err, "fetch"))
}

// consume reads what the console consumers have in common of the command line, and prints.
func (c *consumption) consume(o *opt.Options, p kclient.Props,
	sub kclient.Subscription,
) (code int, err error) {
	limit, err1 := o.Int("max-messages", -1)
	timeout, err2 := o.Int64("timeout-ms", -1)
	if err := cli.FirstError(err1, err2); err != nil {
		fmt.Fprintln(c.Err, "Processed a total of 0 messages")
		return 1, crashed(err)
	}
	c.limit, c.timeout = limit, time.Duration(min(timeout, math.MaxInt32))*time.Millisecond
	c.out = bufio.NewWriterSize(c.Out, 64<<10)
	p["bootstrap.servers"] = strings.Join(o.All("bootstrap-server"), ",")
	if c.reader, err = kclient.NewReader(c.Env, p, sub); err != nil {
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
	err = env.Deprecated(o, "Option --%s is deprecated and will be removed in a future version. Use --%s instead.",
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
	return consumerProps(env, o)
}

func consumerProps(env *cli.Env, o *opt.Options) (p kclient.Props, group string, err error) {
	p = make(kclient.Props)
	for _, file := range cli.Either(o, "command-config", "consumer.config") {
		if p, err = kclient.LoadProps(env.Err, file); err != nil {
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
		p["isolation.level"] = level
	}
	if o.Has("from-beginning") {
		if v, set := p["auto.offset.reset"]; set && v != "earliest" {
			return nil, "", cli.Usagef("Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove one option", v)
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
		return "", cli.Usagef("The group ids provided in different places (directly using '--group', via '--consumer-property', or via '--consumer.config') do not match. Detected group ids: '%s'",
			strings.Join(ids, "', '"))
	}
	if len(ids) == 0 {
		return "", nil
	}
	return ids[0], nil
}

// subscriptionOf decides what to consume: one partition, or topics through a group.
func subscriptionOf(o *opt.Options) (sub kclient.Subscription, err error) {
	switch {
	case o.Has("partition"):
		partition, err1 := o.Int("partition", 0)
		at, err2 := startOffset(o)
		sub.Partitions = map[string]map[int32]kgo.Offset{o.Or("topic", ""): {int32(partition): at}}
		err = cli.FirstError(cli.AsUsage(err1), err2)
	case o.Has("include"):
		sub.Pattern, err = javaregex.Compile(strings.TrimSpace(o.Or("include", "")))
	default:
		sub.Topic, err = o.One("topic")
	}
	return sub, err
}

func startOffset(o *opt.Options) (kgo.Offset, error) {
	text := o.Or("offset", "latest")
	if o.Has("from-beginning") {
		text = "earliest"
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
			"The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.", text)
	}
	return kgo.NewOffset().At(n), nil
}

// run prints until the limit, the timeout, a signal or a fault. The code tells of a signal as a JVM's does.
func (c *consumption) run() (code int, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ignoreBrokenPipes()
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
	err = c.loop(ctx)
	if code = int(ended.Load()); err != nil {
		code = 1
	}
	fmt.Fprintf(c.Err, "Processed a total of %d messages\n", c.count)
	c.reader.Close(10 * time.Second)
	return code, err
}

// loop prints records. As in Apache's tool, a record that cannot be formatted is an error, while a failure
// to read or write only ends the run.
func (c *consumption) loop(ctx context.Context) error {
	for ctx.Err() == nil && (c.limit < 0 || c.count < c.limit) {
		records, readErr := c.poll(ctx)
		outcomes, err := c.print(records)
		if c.out.Flush() != nil {
			c.settle(records, nil)
			fmt.Fprintln(c.Err, "Unable to write to standard out, closing consumer.")
			break
		}
		if c.settle(records, outcomes); err != nil {
			return err
		}
		if readErr != nil {
			fmt.Fprintf(c.Err, "ERROR Error processing message, terminating consumer process: \n%s\n",
				java.Throwable(readErr, "fetch"))
			break
		}
	}
	return nil
}

// errIdle says that no record came within --timeout-ms.
var errIdle = errors.New("org.apache.kafka.common.errors.TimeoutException")

func (c *consumption) poll(ctx context.Context) ([]*kgo.Record, error) {
	if c.timeout >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	records, err := c.reader.Poll(ctx, c.limit-c.count)
	if len(records) == 0 && err == nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errIdle
	}
	return records, err
}

// print formats records until one fails, and returns an outcome for each one before that.
func (c *consumption) print(records []*kgo.Record) (outcomes []kgo.AckStatus, _ error) {
	action := "skipping"
	if c.status != 0 {
		action = "rejecting"
	}
	for _, rec := range records {
		c.count++
		switch err := c.formatter.write(c.out, rec); {
		case err == nil:
			outcomes = append(outcomes, c.status)
		case c.lenient:
			fmt.Fprintf(c.Err, "ERROR Error processing message, %s this message: \n%s\n", action,
				java.Throwable(err, ""))
			outcomes = append(outcomes, kgo.AckReject)
		default:
			return outcomes, err
		}
	}
	return outcomes, nil
}

// settle leaves the records that have no outcome to the group's next consumer.
func (c *consumption) settle(records []*kgo.Record, outcomes []kgo.AckStatus) {
	if c.status == 0 {
		c.reader.Unread(records[len(outcomes):])
		return
	}
	for i, outcome := range outcomes {
		records[i].Ack(outcome)
	}
	for _, rec := range records[len(outcomes):] {
		rec.Ack(kgo.AckRelease)
	}
}
