package perf

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func producePerfSpec() *opt.Spec {
	return &opt.Spec{About: "This tool is used to verify the producer performance.", Flags: []opt.Flag{
		{Name: "bootstrap-server", Arity: opt.Required, Arg: "host:port,...", Help: "The brokers to ask."},
		{Name: "topic", Arity: opt.Required, Arg: "topic", Help: "Produce records to this topic."},
		{Name: "num-records", Arity: opt.Required, Arg: "number", Help: "How many records to produce."},
		{
			Name: "payload-delimiter", Arity: opt.Required, Arg: "regex",
			Help: `What separates the payloads of --payload-file (default \n).`,
		},
		{
			Name: "throughput", Arity: opt.Required, Arg: "records/s",
			Help: "About how many records to send a second; -1 for no limit.",
		},
		{Name: "producer-props", Arity: opt.Many, Arg: "name=value ...", Help: "The old name of --command-property."},
		{Name: "command-property", Arity: opt.Many, Arg: "name=value ...", Help: "Properties of the producer."},
		{Name: "producer.config", Arity: opt.Required, Arg: "file", Help: "The old name of --command-config."},
		{Name: "command-config", Arity: opt.Required, Arg: "file", Help: "Producer properties in a file."},
		{Name: "print-metrics", Help: "Print the client's metrics at the end."},
		{Name: "transactional-id", Arity: opt.Required, Arg: "id", Help: "Send in transactions under this id."},
		{
			Name: "transaction-duration-ms", Arity: opt.Required, Arg: "ms",
			Help: "The length of a transaction (default 3000 where there are transactions).",
		},
		{
			Name: "warmup-records", Arity: opt.Required, Arg: "number",
			Help: "The first records, which a second summary leaves out (default 0).",
		},
		{Name: "reporting-interval", Arity: opt.Required, Arg: "ms", Help: "How often to report (default 5000)."},
		{Name: "record-key-range", Arity: opt.Required, Arg: "number", Help: "Keys are whole numbers below this."},
		{
			Name: "key-distribution", Arity: opt.Required, Arg: "none|range|random",
			Help: "No keys (the default), one after the other, or at random.",
		},
		{Name: "random-seed", Arity: opt.Required, Arg: "number", Help: "What keys and payloads are drawn from."},
		{Name: "record-size", Arity: opt.Required, Arg: "bytes", Help: "Size of a payload: one of this, --payload-file and --payload-monotonic is needed."},
		{Name: "payload-file", Arity: opt.Required, Arg: "file", Help: "A file of payloads, one of which is drawn for each record."},
		{Name: "payload-monotonic", Help: "The payload is the record's number."},
	}}
}

// Producer is kafka-producer-perf-test.
func Producer(env *cli.Env, args []string) int {
	required := []string{"topic", "num-records", "throughput"}
	return env.RunArgparse(args, producePerfSpec(), required, func(o *opt.Options) error {
		t, p, err := producePerfOf(env, o)
		if err != nil {
			return err
		}
		return t.run(p)
	})
}

// produceTest is one run.
type produceTest struct {
	*cli.Env
	*kclient.Sender
	topic       string
	records     int64
	throughput  float64
	source      *payloads
	warmup      int64
	interval    time.Duration
	transaction time.Duration // 0: none
	metrics     *clientMetrics
	print       bool
	stats       *produceStats
}

func producePerfOf(env *cli.Env, o *opt.Options) (*produceTest, kclient.Props, error) {
	t := &produceTest{
		Env: env, topic: o.Or("topic", ""), print: o.Has("print-metrics"),
		metrics: &clientMetrics{},
	}
	interval := int64(0)
	for _, n := range []struct {
		flag string
		def  int64
		to   *int64
	}{
		{"num-records", 0, &t.records},
		{"warmup-records", 0, &t.warmup},
		{"reporting-interval", 5000, &interval},
	} {
		var err error
		if *n.to, err = cli.ArgNumber(o, n.flag, n.def, 64); err != nil {
			return nil, nil, err
		}
	}
	rate, err := strconv.ParseFloat(o.Or("throughput", ""), 64)
	if err != nil {
		return nil, nil, cli.NotANumber("throughput", o.Or("throughput", ""), "Double")
	}
	t.throughput = rate
	t.interval = time.Duration(interval) * time.Millisecond
	if err := t.check(o); err != nil {
		return nil, nil, err
	}
	p, err := producePerfProps(env, o)
	if err != nil {
		return nil, nil, err
	}
	if t.transaction, err = transactionOf(o, p); err != nil {
		return nil, nil, err
	}
	t.source, err = payloadsOf(env, o)
	return t, p, err
}

// check refuses what makes no sense, in Apache's order and words.
func (t *produceTest) check(o *opt.Options) error {
	const one = "--record-size --payload-file --payload-monotonic"
	switch {
	case o.Count("record-size", "payload-file", "payload-monotonic") == 0:
		return cli.Usagef("one of the arguments %s is required", one)
	case o.Has("record-size") && o.Has("payload-file"):
		return cli.Usagef("argument --payload-file: not allowed with argument --record-size")
	case o.Count("record-size", "payload-file", "payload-monotonic") > 1:
		first := "record-size"
		if o.Has("payload-file") {
			first = "payload-file"
		}
		return cli.Usagef("argument --payload-monotonic: not allowed with argument --%s", first)
	case !o.Has("bootstrap-server", "command-property", "producer-props", "producer.config", "command-config"):
		return cli.Usagef("At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or --command-config must be specified.")
	case o.Has("command-property") && o.Has("producer-props"):
		return cli.Usagef("--command-property and --producer-props cannot be specified together.")
	case o.Has("command-config") && o.Has("producer.config"):
		return cli.Usagef("--command-config and --producer.config cannot be specified together.")
	case t.records <= 0:
		return cli.Usagef("--num-records should be greater than zero.")
	case t.warmup >= t.records:
		return cli.Usagef(
			"The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records.")
	case t.interval <= 0:
		return cli.Usagef("--reporting-interval should be greater than zero.")
	}
	return nil
}

// producePerfProps gathers the producer's settings: file, properties, flags.
func producePerfProps(env *cli.Env, o *opt.Options) (kclient.Props, error) {
	env.Renamed(o, "producer-props", "command-property")
	env.Renamed(o, "producer.config", "command-config")
	p := make(kclient.Props)
	for _, file := range cli.Either(o, "command-config", "producer.config") {
		var err error
		if p, err = kclient.LoadProps(env.Err, file); err != nil {
			return nil, err
		}
	}
	p.AddPairs(cli.Either(o, "command-property", "producer-props"))
	if at := o.Or("bootstrap-server", ""); at != "" {
		p["bootstrap.servers"] = at
	}
	if p.Get("client.id", "") == "" {
		p["client.id"] = "perf-producer-client"
	}
	return p, nil
}

// transactionOf says how long transactions are; 0 without. It sets the id where there is none.
func transactionOf(o *opt.Options, p kclient.Props) (time.Duration, error) {
	ms, err := cli.ArgNumber(o, "transaction-duration-ms", 3000, 64)
	if err != nil {
		return 0, err
	}
	if ms <= 0 {
		return 0, cli.Usagef("--transaction-duration-ms should be greater than zero.")
	}
	if id := o.Or("transactional-id", ""); id != "" {
		p["transactional.id"] = id
	}
	if p["transactional.id"] == "" {
		if !o.Has("transaction-duration-ms") {
			return 0, nil
		}
		p["transactional.id"] = "performance-producer-" + storage.RandomUUID()
	}
	return time.Duration(ms) * time.Millisecond, nil
}

func (t *produceTest) run(p kclient.Props) error {
	const maxKeyBytes = 20 // a decimal number
	largest := &kgo.Record{Key: make([]byte, maxKeyBytes), Value: make([]byte, t.source.largest)}
	var err error
	if t.Sender, err = kclient.NewSender(t.Env, p, kclient.RecordBound(largest), t.metrics); err != nil {
		return err
	}
	defer t.Close()
	if t.warmup > 0 {
		fmt.Fprintf(t.Out, "Warmup first %d records. Steady state results will print after the complete test summary.\n", t.warmup)
	}
	t.stats = newProduceStats(t.Out, t.interval, t.warmup)
	if err := t.loop(); err != nil {
		return err
	}
	t.stats.printTotal(false)
	if t.warmup > 0 {
		t.stats.printTotal(true)
	}
	if t.print {
		t.metrics.print(t.Out, "producer", p["client.id"])
	}
	return nil
}

// loop sends all records, at the wished pace and in transactions if wished, and waits for them.
func (t *produceTest) loop() error {
	start := time.Now()
	var begun time.Time
	for i := int64(0); i < t.records; i++ {
		now := time.Now()
		if t.transaction > 0 && begun.IsZero() {
			if err := t.Client.BeginTransaction(); err != nil {
				return err
			}
			begun = now
		}
		t.sendOne(i, now)
		if t.transaction > 0 && now.Sub(begun) >= t.transaction {
			if err := t.commit(); err != nil {
				return err
			}
			begun = time.Time{}
		}
		time.Sleep(kclient.ThrottleDelay(start, i, t.throughput))
	}
	if !begun.IsZero() {
		return t.commit()
	}
	t.Flush()
	return nil
}

// sendOne sends a record, its latency counted from now on, the waiting for memory included.
func (t *produceTest) sendOne(i int64, now time.Time) {
	rec := &kgo.Record{Topic: t.topic, Timestamp: now}
	rec.Key, rec.Value = t.source.next(i)
	t.Send(rec, func(rec *kgo.Record, err error) {
		if err != nil {
			fmt.Fprintln(t.Err, java.Throwable(err, "produce"))
			return
		}
		end := time.Now()
		t.stats.add(end.Sub(now).Milliseconds(), int64(len(rec.Value)), end)
	})
}

func (t *produceTest) commit() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := t.Client.Flush(ctx); err != nil {
		return err
	}
	return t.Client.EndTransaction(ctx, kgo.TryCommit)
}
