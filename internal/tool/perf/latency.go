package perf

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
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

func latencySpec() *opt.Spec {
	return &opt.Spec{About: "This tool measures end-to-end latency in Kafka by sending messages and timing their reception.", Flags: []opt.Flag{
		opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
		opt.Value("topic", "topic", "REQUIRED: the topic to use."),
		opt.Value("num-records", "count", "REQUIRED: the number of records to send."),
		opt.Value("producer-acks", "1|all", "REQUIRED: the producer's acks setting."),
		opt.Value("record-size", "bytes", "REQUIRED: the size of each value."),
		{Name: "record-key-size", Arity: opt.Optional, Arg: "bytes", Help: "The size of each key (default: 0, no key)."},
		{Name: "record-header-key-size", Arity: opt.Optional, Arg: "bytes", Help: "The size of each header's key (default: 0)."},
		{
			Name: "record-header-size", Arity: opt.Optional, Arg: "bytes",
			Help: "The size of each header's value, or -1 for null (default: 0).",
		},
		{Name: "num-headers", Arity: opt.Optional, Arg: "count", Help: "The number of headers per record (default: 0)."},
		{Name: "command-config", Arity: opt.Optional, Arg: "file", Help: "A file of client properties."},
	}}
}

// EndToEnd is kafka-e2e-latency.
func EndToEnd(env *cli.Env, args []string) int {
	spec := latencySpec()
	args, err := convertPositionalArgs(env, args)
	var o *opt.Options
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	if o, err = env.Parse(spec, args); err == nil {
		if code := env.HandleHelpAndVersion(spec, o, args); code >= 0 {
			return code
		}
		err = o.Require("bootstrap-server", "topic", "num-records", "producer-acks", "record-size")
	}
	t := &latencyTest{Env: env}
	if err == nil {
		err = t.readOptions(o)
	}
	if isUsageError(err) {
		return env.PrintUsageError(spec, err.Error())
	}
	if err == nil {
		err = t.run(o)
	}
	if err != nil {
		fmt.Fprintln(env.Err, java.Message(err, "listTopics"))
		return 1
	}
	return 0
}

// convertPositionalArgs converts the deprecated form of the command line, five or six positional arguments,
// to options.
func convertPositionalArgs(env *cli.Env, args []string) ([]string, error) {
	for _, a := range args {
		if strings.HasPrefix(a, "-") {
			return args, nil
		}
	}
	const form = "bootstrap-server topic num-records producer-acks record-size"
	names := strings.Fields(form + " command-config")
	switch n := len(args); {
	case n == 0:
		return args, nil
	case n < 5 || n > 6:
		return nil, fmt.Errorf("Invalid number of arguments. Expected 5 or 6 positional arguments, but got %d. Usage: %s [optional] command-config", n, form)
	}
	fmt.Fprintln(env.Out, "WARNING: Positional argument usage is deprecated and will be removed in Apache Kafka 5.0. Please use named arguments instead: --bootstrap-server, --topic, --num-records, --producer-acks, --record-size, --command-config")
	var named []string
	for i, a := range args {
		named = append(named, "--"+names[i], a)
	}
	return named, nil
}

// latencyTest is one run of kafka-e2e-latency. It produces one record at a time and waits to consume it.
type latencyTest struct {
	*cli.Env
	topic                                      string
	numRecords, valueSize, keySize             int
	numHeaders, headerKeySize, headerValueSize int
	acks                                       string
}

func (t *latencyTest) readOptions(o *opt.Options) error {
	t.topic, t.acks = o.ValueOr("topic", ""), o.ValueOr("producer-acks", "")
	for _, n := range []struct {
		flag string
		to   *int
	}{
		{"num-records", &t.numRecords},
		{"record-size", &t.valueSize},
		{"record-key-size", &t.keySize},
		{"num-headers", &t.numHeaders},
		{"record-header-key-size", &t.headerKeySize},
		{"record-header-size", &t.headerValueSize},
	} {
		var err error
		if *n.to, err = o.Int(n.flag, 0); err != nil {
			return err
		}
	}
	switch {
	case t.numRecords <= 0:
		return cli.Usagef("Value for --num-records must be a positive integer.")
	case t.valueSize < 0:
		return cli.Usagef("Value for --record-size must be a non-negative integer.")
	case t.keySize < 0:
		return cli.Usagef("Value for --record-key-size must be a non-negative integer.")
	case t.headerKeySize < 0:
		return cli.Usagef("Value for --record-header-key-size must be a non-negative integer.")
	case t.headerValueSize < -1:
		return cli.Usagef(
			"Value for --record-header-size must be a non-negative integer or -1 for null header value.")
	case t.numHeaders < 0:
		return cli.Usagef("Value for --num-headers must be a non-negative integer.")
	case t.acks != "1" && t.acks != "all":
		return cli.Usagef(
			"Invalid value for --producer-acks. Latency testing requires synchronous acknowledgement. Please use '1' or 'all'.")
	}
	return nil
}

func (t *latencyTest) run(o *opt.Options) error {
	p := make(kclient.Props)
	if file := o.ValueOr("command-config", ""); file != "" {
		var err error
		if p, err = kclient.LoadProps(t.Err, file); err != nil {
			return err
		}
	}
	bootstrap := o.ValueOr("bootstrap-server", "")
	starts, err := t.endOffsets(bootstrap, p)
	if err != nil {
		return err
	}
	consumerProps := maps.Clone(p)
	consumerProps["group.id"] = fmt.Sprint("test-group-", time.Now().UnixMilli())
	consumerProps["enable.auto.commit"], consumerProps["auto.offset.reset"] = "false", "latest"
	consumerProps["fetch.max.wait.ms"] = "0"
	consumer, err := kclient.NewReader(t.Env, consumerProps, kclient.Subscription{Partitions: starts})
	if err != nil {
		return err
	}
	defer consumer.Close(time.Second)
	p["acks"], p["linger.ms"], p["max.block.ms"] = t.acks, "0", strconv.FormatInt(math.MaxInt64, 10)
	producer, err := kclient.NewSender(t.Env, p, kclient.MaxRecordSize(t.newRecord(rand.New(rand.NewPCG(0, 0)))))
	if err != nil {
		return err
	}
	defer producer.Close()
	return t.measure(producer, consumer)
}

// endOffsets creates the topic if it is missing, and returns the end offsets of its partitions. The consumer
// starts at those offsets, so that it does not mistake an existing record for a record that the test sent.
func (t *latencyTest) endOffsets(bootstrap string, p kclient.Props) (map[string]map[int32]kgo.Offset, error) {
	client, err := kclient.ConnectAdmin(t.Env, bootstrap, p)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := kclient.APITimeoutContext(p)
	defer cancel()
	wanted := func(topic string, _ int32) (bool, error) { return topic == t.topic, nil }
	parts, err := kclient.MatchingPartitions(ctx, client, wanted, false)
	if err != nil {
		return nil, err
	}
	if len(parts) == 0 {
		fmt.Fprintf(t.Out, "Topic \"%s\" does not exist. Will create topic with 1 partition(s) and replication factor = 1\n", t.topic)
		if err := createTopic(ctx, client, t.topic); err != nil {
			return nil, err
		}
		return map[string]map[int32]kgo.Offset{t.topic: {0: kgo.NewOffset().At(0)}}, nil
	}
	offsets := make(map[int32]kgo.Offset)
	for leader, led := range kclient.GroupByLeader(parts) {
		resp, err := kclient.ListOffsetsRequest(led, -1).RequestWith(ctx, client.Broker(int(leader)))
		if err != nil {
			return nil, err
		}
		for _, topic := range resp.Topics {
			for _, part := range topic.Partitions {
				if err := java.ErrorFor(part.ErrorCode, nil); err != nil {
					return nil, err
				}
				offsets[part.Partition] = kgo.NewOffset().At(part.Offset)
			}
		}
	}
	return map[string]map[int32]kgo.Offset{t.topic: offsets}, nil
}

// createTopic creates a topic with one partition and one replica.
func createTopic(ctx context.Context, client *kgo.Client, name string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, result := range resp.Topics {
		if err := java.ErrorFor(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

func (t *latencyTest) measure(producer *kclient.Sender, consumer *kclient.Reader) error {
	random := rand.New(rand.NewPCG(0, 0))
	latencies := make([]int64, 0, t.numRecords)
	total := 0.0
	for i := range t.numRecords {
		rec := t.newRecord(random)
		start := time.Now()
		if err := producer.SendAndWait(rec); err != nil {
			return err
		}
		got, err := nextRecord(consumer)
		elapsed := time.Since(start)
		if err == nil {
			err = checkSameRecord(rec, got)
		}
		if err != nil {
			return err
		}
		ms := float64(elapsed.Nanoseconds()) / 1000 / 1000
		if i%1000 == 0 {
			fmt.Fprintf(t.Out, "%d\t%s\n", i, java.FormatDouble(ms, 64))
		}
		total += ms
		latencies = append(latencies, elapsed.Milliseconds())
	}
	fmt.Fprintf(t.Out, "Avg latency: %.4f ms\n", total/float64(t.numRecords))
	slices.Sort(latencies)
	percentile := func(fraction float64) int64 { return latencies[int(float64(len(latencies))*fraction)] }
	fmt.Fprintf(t.Out, "Percentiles: 50th = %d, 99th = %d, 99.9th = %d\n", percentile(0.5), percentile(0.99), percentile(0.999))
	return nil
}

// newRecord returns a record whose key, value and headers each consist of one random letter, repeated.
func (t *latencyTest) newRecord(random *rand.Rand) *kgo.Record {
	letters := func(n int) []byte { return bytes.Repeat([]byte{'A' + byte(random.IntN(26))}, n) }
	rec := &kgo.Record{Topic: t.topic, Value: letters(t.valueSize)}
	if t.keySize > 0 {
		rec.Key = letters(t.keySize)
	}
	for range t.numHeaders {
		h := kgo.RecordHeader{Key: string(letters(t.headerKeySize))}
		if t.headerValueSize >= 0 {
			h.Value = letters(t.headerValueSize)
		}
		rec.Headers = append(rec.Headers, h)
	}
	return rec
}

// nextRecord waits for the record that was sent.
func nextRecord(consumer *kclient.Reader) (*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	switch records, err := consumer.Poll(ctx, 2); {
	case err != nil:
		return nil, errors.New(java.Throwable(err, "fetch"))
	case len(records) == 0:
		return nil, errors.New("poll() timed out before finding a result (timeout:[60000ms])")
	case len(records) > 1:
		return nil, fmt.Errorf("Only one result was expected during this test. We found [%d]", len(records))
	default:
		return records[0], nil
	}
}

func checkSameRecord(sent, got *kgo.Record) error {
	if !bytes.Equal(sent.Value, got.Value) {
		return fmt.Errorf("The message value read [%s] did not match the message value sent [%s]", got.Value,
			sent.Value)
	}
	if !bytes.Equal(sent.Key, got.Key) {
		return fmt.Errorf("The message key read [%s] did not match the message key sent [%s]", got.Key, sent.Key)
	}
	if len(sent.Headers) != len(got.Headers) {
		return fmt.Errorf("Expected %d headers, but received %d", len(sent.Headers), len(got.Headers))
	}
	return nil
}
