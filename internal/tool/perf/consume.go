package perf

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/javaregex"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func consumePerfSpec() *opt.Spec {
	return &opt.Spec{About: "This tool is used to verify the consumer performance.", Flags: []opt.Flag{
		{
			Name: "bootstrap-server", Short: "broker-list", Arity: opt.Required, Arg: "host:port,...",
			Help: "REQUIRED: the brokers to ask.",
		},
		{Name: "topic", Arity: opt.Required, Arg: "topic", Help: "The topic to consume."},
		{Name: "include", Arity: opt.Required, Arg: "regex", Help: "The topics to consume, by a pattern."},
		{Name: "num-records", Arity: opt.Required, Arg: "count", Help: "REQUIRED: how many records to consume."},
		{Name: "messages", Arity: opt.Required, Arg: "count", Help: "The old name of --num-records."},
		{Name: "group", Arity: opt.Required, Arg: "id", Help: "The group (default: perf-consumer- and a number)."},
		{
			Name: "fetch-size", Arity: opt.Required, Arg: "bytes",
			Help: "Bytes fetched of a partition at once (default 1048576).",
		},
		{Name: "from-latest", Help: "Start at the end of the log where the group has no offset."},
		{Name: "socket-buffer-size", Arity: opt.Required, Arg: "bytes", Help: "The socket's buffer (default 2097152)."},
		{Name: "timeout", Arity: opt.Optional, Arg: "ms", Help: "The longest wait for a record (default 10000)."},
		{Name: "print-metrics", Help: "Print the client's metrics at the end."},
		{Name: "show-detailed-stats", Help: "Report once an interval."},
		{Name: "reporting-interval", Arity: opt.Required, Arg: "ms", Help: "The interval (default 5000)."},
		{
			Name: "date-format", Arity: opt.Required, Arg: "format",
			Help: "How times are shown, in Java's SimpleDateFormat (default yyyy-MM-dd HH:mm:ss:SSS).",
		},
		opt.Value("threads", "count", "Ignored, as in Kafka 2.8."),
		opt.Value("num-fetch-threads", "count", "Ignored, as in Kafka 2.8."),
		{Name: "hide-header", Help: "Leave the line of column names out."},
		{Name: "command-config", Arity: opt.Required, Arg: "file", Help: "Consumer properties in a file."},
		{Name: "consumer.config", Arity: opt.Required, Arg: "file", Help: "The old name of --command-config."},
		{Name: "command-property", Arity: opt.Required, Arg: "name=value", Help: "A property of the consumer."},
	}}
}

// Consumer is kafka-consumer-perf-test.
func Consumer(env *cli.Env, args []string) int {
	return runConsumePerf(env, consumePerfSpec(), args, checkConsumePerf, (&consumeTest{Env: env}).run)
}

func runConsumePerf(env *cli.Env, spec *opt.Spec, args []string, check func(*cli.Env, *opt.Options) error,
	run func(*opt.Options) error,
) int {
	o, err := spec.Parse(args)
	if err == nil {
		if code := env.Preamble(spec, o, args); code >= 0 {
			return code
		}
		err = check(env, o)
	}
	var bad *opt.Error
	var mistake *cli.UsageError
	if errors.As(err, &bad) || errors.As(err, &mistake) {
		return env.Usage(spec, err.Error())
	}
	if err == nil {
		err = run(o)
	}
	if err != nil {
		fmt.Fprintln(env.Err, java.Message(err, "consume"))
		return 1
	}
	return 0
}

func checkConsumePerf(env *cli.Env, o *opt.Options) error {
	return checkPerfOptions(env, o, [2]string{"topic", "include"})
}

// checkPerfOptions checks the options of both consumer tests, and that exactly one of each pair is given.
func checkPerfOptions(env *cli.Env, o *opt.Options, pairs ...[2]string) error {
	if err := env.Deprecated(o, "Warning: --%s is deprecated. Use --%s instead.", "consumer.config",
		"command-config"); err != nil {
		return err
	}
	for _, pair := range append([][2]string{{"messages", "num-records"}}, pairs...) {
		if o.Count(pair[0], pair[1]) != 1 {
			return cli.Usagef("Exactly one of the following arguments is required: [%s], [%s]", pair[0], pair[1])
		}
	}
	if o.Has("messages") {
		fmt.Fprintln(env.Out, "Warning: --messages is deprecated. Use --num-records instead.")
	}
	return o.Need("bootstrap-server")
}

// consumeLimits says when a consumer's load test ends, and how it reports.
type consumeLimits struct {
	limit    int64
	timeout  time.Duration
	interval time.Duration
	date     java.DateFormat
}

// consumeTest is one run of the consumer's load test.
type consumeTest struct {
	*cli.Env
	consumeLimits
	reader   *kclient.Reader
	detailed bool
	metrics  clientMetrics

	mu      sync.Mutex // guards the two below, which the client's callbacks change
	joining time.Time  // since when there is no assignment; zero: there is one
	joined  time.Duration

	start          time.Time
	records, bytes int64
}

func (t *consumeTest) run(o *opt.Options) error {
	p, err := consumePerfProps(t.Env, o)
	if err != nil {
		return err
	}
	t.detailed = o.Has("show-detailed-stats")
	if !o.Has("hide-header") {
		head := "start.time, end.time, "
		if t.detailed {
			head = "time, threadId, "
		}
		fmt.Fprintln(t.Out, head+"data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec")
	}
	if err := t.numbers(o); err != nil {
		return err
	}
	sub := kclient.Subscription{
		Topic: o.Or("topic", ""), OnRebalance: t.onRebalance,
		Hooks: []kgo.Hook{&t.metrics},
	}
	if o.Has("include") {
		if sub.Pattern, err = javaregex.Compile(o.Or("include", "")); err != nil {
			return err
		}
	}
	t.start = time.Now()
	t.joining = t.start
	if t.reader, err = kclient.NewReader(t.Env, p, sub); err != nil {
		return err
	}
	defer t.reader.Close(10 * time.Second)
	if err := t.loop(); err != nil {
		return err
	}
	end := time.Now()
	if !t.detailed {
		t.total(end)
	}
	if o.Has("print-metrics") {
		t.metrics.print(t.Out, "consumer", p["client.id"])
	}
	return nil
}

// commonPerfProps returns the settings that both consumer tests derive from their options.
func commonPerfProps(env *cli.Env, o *opt.Options) (kclient.Props, error) {
	p := make(kclient.Props)
	for _, file := range cli.Either(o, "command-config", "consumer.config") {
		var err error
		if p, err = kclient.LoadProps(env.Err, file); err != nil {
			return nil, err
		}
	}
	p.AddPairs(o.All("command-property"))
	p["bootstrap.servers"], p["check.crcs"] = kclient.BootstrapOf(o), "false"
	p["receive.buffer.bytes"] = o.Or("socket-buffer-size", "2097152")
	return p, nil
}

func consumePerfProps(env *cli.Env, o *opt.Options) (kclient.Props, error) {
	p, err := commonPerfProps(env, o)
	if err != nil {
		return nil, err
	}
	p["group.id"] = o.Or("group", "perf-consumer-"+strconv.Itoa(rand.IntN(100000)))
	p["max.partition.fetch.bytes"] = o.Or("fetch-size", "1048576")
	p["auto.offset.reset"] = "earliest"
	if o.Has("from-latest") {
		p["auto.offset.reset"] = "latest"
	}
	if p["client.id"] == "" {
		p["client.id"] = "perf-consumer-client"
	}
	return p, nil
}

// numbers reads what Apache's tool reads after its first line.
func (t *consumeLimits) numbers(o *opt.Options) error {
	limit, err := o.Int64("num-records", 0)
	if err == nil && o.Has("messages") {
		limit, err = o.Int64("messages", 0)
	}
	timeout, err2 := o.Int64("timeout", 10000)
	interval, err3 := o.Int64("reporting-interval", 5000)
	if err := cli.FirstError(err, err2, err3); err != nil {
		return err
	}
	if interval <= 0 {
		return errors.New("Reporting interval must be greater than 0.")
	}
	t.limit = limit
	t.timeout, t.interval = time.Duration(timeout)*time.Millisecond, time.Duration(interval)*time.Millisecond
	t.date, err = java.DateFormatOf(o.Or("date-format", "yyyy-MM-dd HH:mm:ss:SSS"))
	return err
}

func (t *consumeLimits) warnOfTimeout(w io.Writer) {
	fmt.Fprintf(w, "WARNING: Exiting before consuming the expected number of records: timeout (%d ms) exceeded. "+
		"You can use the --timeout option to increase the timeout.\n", t.timeout.Milliseconds())
}

// onRebalance notes that an assignment is gone, or has come.
func (t *consumeTest) onRebalance(assigned bool, _ map[string][]int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch now := time.Now(); {
	case !assigned:
		t.joining = now
	case !t.joining.IsZero():
		t.joined += now.Sub(t.joining)
		t.joining = time.Time{}
	}
}

// rebalanced is the time without an assignment so far.
func (t *consumeTest) rebalanced() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.joined
}

// instant is a moment of the test, for the rates since then.
type instant struct {
	at             time.Time
	records, bytes int64
	joined         time.Duration
}

func (t *consumeTest) loop() error {
	report := instant{at: t.start}
	last := t.start
	for t.records < t.limit {
		if now := time.Now(); now.Sub(last) > t.timeout {
			t.warnOfTimeout(t.Out)
			return nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		records, err := t.reader.Poll(ctx, 0)
		cancel()
		if err != nil {
			return err
		}
		for _, r := range records {
			t.bytes += int64(len(r.Key) + len(r.Value))
		}
		if t.records += int64(len(records)); len(records) > 0 {
			last = time.Now()
		}
		if now := time.Now(); t.detailed && now.Sub(report.at) >= t.interval && t.records > 0 {
			report = t.progress(report, now)
		}
	}
	return nil
}

// progress prints the line of one interval and begins the next.
func (t *consumeTest) progress(since instant, now time.Time) instant {
	m := instant{now, t.records, t.bytes, t.rebalanced()}
	joined := m.joined - since.joined
	fmt.Fprintf(t.Out, "%s, 0, %.4f, %s\n", t.date.Format(now), megabytes(m.bytes),
		rates(m.records, m.records-since.records, m.bytes-since.bytes, now.Sub(since.at), joined))
	return m
}

// total prints the only line of a run without details.
func (t *consumeTest) total(end time.Time) {
	fmt.Fprintf(t.Out, "%s, %s, %.4f, %s\n", t.date.Format(t.start), t.date.Format(end), megabytes(t.bytes),
		rates(t.records, t.records, t.bytes, end.Sub(t.start), t.rebalanced()))
}

func megabytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// rates are the columns that both kinds of line share: MB a second, all records, records a second, time
// without an assignment, the rest of the time, and both rates over that.
func rates(all, records, bytes int64, took, joined time.Duration) string {
	ms := max(took.Milliseconds(), 1)
	fetching := ms - joined.Milliseconds()
	per := func(n float64, ms int64) float64 {
		if ms == 0 {
			return n / 1e-3
		}
		return n * 1000 / float64(ms)
	}
	mb := megabytes(bytes)
	return fmt.Sprintf("%.4f, %d, %.4f, %d, %d, %.4f, %.4f", per(mb, ms), all, per(float64(records), ms),
		joined.Milliseconds(), fetching, per(mb, fetching), per(float64(records), fetching))
}
