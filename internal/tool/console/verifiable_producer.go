package console

import (
	"fmt"
	"maps"
	"os"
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

func verifiableProducerSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool sends rising whole numbers to a topic and prints what became of each, as JSON.",
		Flags: []opt.Flag{
			opt.Value("topic", "topic", "REQUIRED: the topic to write to."),
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to ask."),
			opt.Value("max-messages", "number", "End after so many records; -1 (the default): when told to."),
			opt.Value("throughput", "records/s",
				"About so many records a second; -1 (the default): as fast as can be."),
			opt.Value("acks", "acks", "0, 1 or -1 (the default): who must have a record before it counts as sent."),
			opt.Value("producer.config", "file", "The old name of --command-config."),
			opt.Value("message-create-time", "ms", "The time of the first record; the others' follow."),
			opt.Value("value-prefix", "number", "A number, and a dot, before each value."),
			opt.Value("repeating-keys", "number", "Give records keys: 0 up to this number, and from 0 again."),
			opt.Value("command-config", "file", "Producer properties in a file; they win over the options."),
		},
	}
}

// VerifiableProducer is kafka-verifiable-producer.
func VerifiableProducer(env *cli.Env, args []string) int {
	env.Name = "verifiable-producer" // as Apache's calls itself in its complaints
	code := 0
	failed := env.RunArgparse(args, verifiableProducerSpec(), []string{"topic"}, func(o *opt.Options) error {
		v, p, err := verifiableProducerOf(env, o)
		if err != nil {
			return err
		}
		stop, done := signals()
		defer done()
		code, err = v.run(p, stop)
		return err
	})
	return max(failed, code)
}

// numberedRun is one run of kafka-verifiable-producer.
type numberedRun struct {
	*cli.Env
	*kclient.Sender
	*journal
	topic             string
	limit, throughput int64
	created           int64  // the next record's time; -1: when it is sent
	prefix            string // of values
	keys, key         int64  // 0 keys: records have none
	sent              int64
	acked             atomic.Int64
	blind             bool // acks=0: nobody tells offsets
}

func verifiableProducerOf(env *cli.Env, o *opt.Options) (*numberedRun, kclient.Props, error) {
	v := &numberedRun{Env: env, journal: newJournal(env.Out), topic: o.Or("topic", "")}
	var acks, prefix int64
	for _, n := range []struct {
		flag string
		def  int64
		bits int
		to   *int64
	}{
		{"max-messages", -1, 32, &v.limit},
		{"throughput", -1, 32, &v.throughput},
		{"acks", -1, 32, &acks},
		{"message-create-time", -1, 64, &v.created},
		{"value-prefix", 0, 32, &prefix},
		{"repeating-keys", 0, 32, &v.keys},
	} {
		var err error
		if *n.to, err = cli.ArgNumber(o, n.flag, n.def, n.bits); err != nil {
			return nil, nil, err
		}
	}
	if acks < -1 || acks > 1 {
		return nil, nil, cli.Usagef("argument --acks: invalid choice: '%d' (choose from {0,1,-1})", acks)
	}
	if o.Has("value-prefix") {
		v.prefix = strconv.FormatInt(prefix, 10) + "."
	}
	p := kclient.Props{
		"bootstrap.servers": o.Or("bootstrap-server", ""), "acks": strconv.FormatInt(acks, 10), "retries": "0",
	}
	return v, p, verifiableConfig(env, o, p, "producer.config")
}

func (v *numberedRun) run(p kclient.Props, stop <-chan os.Signal) (code int, err error) {
	if v.Sender, err = kclient.NewSender(v.Env, p, 0); err != nil {
		return 1, uncaught(err)
	}
	defer v.Close()
	v.blind = strings.TrimSpace(p["acks"]) == "0"
	start := time.Now()
	v.print(happened("startup_complete"))
	if ended := v.loop(start, stop); ended != nil {
		code = signalled(ended)
	}
	v.Flush()
	v.print(happened("shutdown_complete"))
	took := max(time.Since(start).Milliseconds(), 1)
	v.print(struct {
		event
		Sent    int64    `json:"sent"`
		Acked   int64    `json:"acked"`
		Target  int64    `json:"target_throughput"`
		Average javaReal `json:"avg_throughput"`
	}{
		happened("tool_data"), v.sent, v.acked.Load(), v.throughput,
		javaReal(1000 * (float64(v.acked.Load()) / float64(took))),
	})
	return code, err
}

// javaReal is a number as Java's libraries write it into JSON.
type javaReal float64

// MarshalJSON implements json.Marshaler.
func (r javaReal) MarshalJSON() ([]byte, error) {
	return []byte(java.FormatDouble(float64(r), 64)), nil
}

// loop sends the records and returns the signal that ended it early, if one did.
func (v *numberedRun) loop(start time.Time, stop <-chan os.Signal) os.Signal {
	for i := int64(0); v.limit < 0 || i < v.limit; i++ {
		v.sendOne(i, start)
		select {
		case s := <-stop:
			return s
		case <-time.After(kclient.ThrottleDelay(start, i, float64(v.throughput))):
		}
	}
	return nil
}

// sendOne sends the number i, and prints the outcome once it is known.
func (v *numberedRun) sendOne(i int64, start time.Time) {
	value := v.prefix + strconv.FormatInt(i, 10)
	rec := &kgo.Record{Topic: v.topic, Value: []byte(value)}
	var key *string
	if v.keys != 0 {
		text := strconv.FormatInt(v.key, 10)
		key, rec.Key = &text, []byte(text)
		if v.key++; v.key == v.keys {
			v.key = 0
		}
	}
	if v.created >= 0 {
		rec.Timestamp = time.UnixMilli(v.created)
		v.created += time.Since(start).Milliseconds()
	}
	v.sent++
	v.Send(rec, func(rec *kgo.Record, err error) {
		if err != nil {
			class, message := thrown(err)
			v.print(struct {
				event
				Topic     string  `json:"topic"`
				Key       *string `json:"key"`
				Value     string  `json:"value"`
				Exception string  `json:"exception"`
				Message   string  `json:"message"`
			}{happened("producer_send_error"), v.topic, key, value, "class " + class, message})
			return
		}
		v.acked.Add(1)
		if v.blind {
			rec.Offset = -1
		}
		v.print(struct {
			event
			Key       *string `json:"key"`
			Value     string  `json:"value"`
			Offset    int64   `json:"offset"`
			Topic     string  `json:"topic"`
			Partition int32   `json:"partition"`
		}{happened("producer_send_success"), key, value, rec.Offset, rec.Topic, rec.Partition})
	})
}

// uncaught is an error that ends a JVM.
func uncaught(err error) error { return fmt.Errorf("Exception in thread \"main\" %w", err) }

// thrown is an error as Java has it: the exception's class and its message.
func thrown(err error) (class, message string) {
	class, message, ok := strings.Cut(java.Throwable(err, ""), ": ")
	if !ok || strings.Contains(class, " ") {
		return "org.apache.kafka.common.KafkaException", err.Error()
	}
	return class, message
}

// verifiableConfig lays the settings of a file over others.
func verifiableConfig(env *cli.Env, o *opt.Options, p kclient.Props, old string) error {
	if !o.Has("bootstrap-server") {
		return cli.Usagef("one of the arguments --bootstrap-server is required")
	}
	if o.Has(old) && o.Has("command-config") {
		return cli.Usagef("Options --%s and --command-config are mutually exclusive.", old)
	}
	env.Renamed(o, old, "command-config")
	for _, file := range cli.Either(o, "command-config", old) {
		loaded, err := kclient.LoadProps(env.Err, file)
		if err != nil {
			return cli.Usagef("%s", java.Message(err, ""))
		}
		maps.Copy(p, loaded)
	}
	return nil
}
