package console

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func producerSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to read data from standard input and publish it to Kafka.",
		Flags: append([]opt.Flag{
			{Name: "topic", Arity: opt.Required, Arg: "topic", Help: "REQUIRED: the topic to write to."},
			{
				Name: "bootstrap-server", Arity: opt.Required, Arg: "host:port,...",
				Help: "REQUIRED: the brokers to ask.",
			},
			{
				Name: "broker-list", Arity: opt.Required, Arg: "host:port,...",
				Help: "The old name of --bootstrap-server.",
			},
			{Name: "sync", Help: "Wait for each record before the next one is read."},
			{
				Name: "compression-codec", Arity: opt.Optional, Arg: "codec",
				Help: "none, gzip, snappy, lz4 or zstd; gzip when the value is left out.",
			},
			{
				Name: "batch-size", Arity: opt.Required, Arg: "bytes",
				Help: "Bytes gathered into one batch (default 16384).",
			},
			{
				Name: "message-send-max-retries", Arity: opt.Required, Arg: "number",
				Help: "How often a failed send is repeated (default 3).",
			},
			{Name: "retry-backoff-ms", Arity: opt.Required, Arg: "ms", Help: "Pause before a retry (default 100)."},
			{
				Name: "timeout", Arity: opt.Required, Arg: "ms",
				Help: "How long records wait for others to share a batch (default 1000).",
			},
			{
				Name: "request-required-acks", Arity: opt.Required, Arg: "acks",
				Help: "0, 1, -1 or all: who must have a record before it counts as sent (default -1).",
			},
			{
				Name: "request-timeout-ms", Arity: opt.Required, Arg: "ms",
				Help: "How long a request may take (default 1500).",
			},
			{
				Name: "metadata-expiry-ms", Arity: opt.Required, Arg: "ms",
				Help: "Age of metadata to ask again (default 300000).",
			},
			{Name: "max-block-ms", Arity: opt.Required, Arg: "ms", Help: "How long a send may block (default 60000)."},
			{
				Name: "max-memory-bytes", Arity: opt.Required, Arg: "bytes",
				Help: "Memory for unsent records (default 33554432).",
			},
			{Name: "max-partition-memory-bytes", Arity: opt.Required, Arg: "bytes", Help: "The same as --batch-size."},
		}, producerReaderFlags()...),
	}
}

// producerReaderFlags tell how lines become records.
func producerReaderFlags() []opt.Flag {
	return []opt.Flag{
		{
			Name: "line-reader", Arity: opt.Required, Arg: "class",
			Help: "Only Apache's LineMessageReader is built in.",
		},
		{
			Name: "socket-buffer-size", Arity: opt.Required, Arg: "bytes",
			Help: "The socket's send buffer (default 102400).",
		},
		{
			Name: "reader-property", Arity: opt.Required, Arg: "name=value",
			Help: "How lines become records: parse.key, key.separator, parse.headers, headers.delimiter, headers.separator, headers.key.separator, null.marker, ignore.error.",
		},
		{Name: "property", Arity: opt.Required, Arg: "name=value", Help: "The old name of --reader-property."},
		{Name: "reader-config", Arity: opt.Required, Arg: "file", Help: "Reader properties in a file."},
		{Name: "command-property", Arity: opt.Required, Arg: "name=value", Help: "A property of the producer."},
		{
			Name: "producer-property", Arity: opt.Required, Arg: "name=value",
			Help: "The old name of --command-property.",
		},
		{Name: "command-config", Arity: opt.Required, Arg: "file", Help: "Producer properties in a file."},
		{Name: "producer.config", Arity: opt.Required, Arg: "file", Help: "The old name of --command-config."},
	}
}

// Producer is kafka-console-producer.
func Producer(env *cli.Env, args []string) int {
	return runConsole(env, producerSpec(), args, produceLines)
}

func produceLines(env *cli.Env, o *opt.Options) (int, error) {
	if err := checkProducer(env, o); err != nil {
		return 0, err
	}
	reader, err := readerOf(env, o, env.In)
	if err != nil {
		return 0, err
	}
	p, err := producerProps(env, o)
	if err != nil {
		return 0, err
	}
	if p["transactional.id"] != "" {
		return 0, errors.New("java.lang.IllegalStateException: The console producer uses no transactions. Remove transactional.id.")
	}
	s, err := kclient.NewSender(env, p, 0)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	s.Connect()
	return pumpOn(env, s, reader, o.Has("sync"))
}

// pumpOn is pump until a signal: what was read by then is sent, unless another signal follows.
func pumpOn(env *cli.Env, s *kclient.Sender, r *lineReader, wait bool) (int, error) {
	stop, done := signals()
	defer done()
	ended := make(chan error, 1)
	go func() { ended <- pump(env, s, r, wait) }()
	select {
	case err := <-ended:
		return 0, err
	case sig := <-stop:
		done()
		// A record that is waiting for metadata gets a moment, in case the broker is just creating the topic.
		defer time.AfterFunc(5*time.Second, s.Interrupt).Stop()
		r.sending.Lock()
		s.Flush()
		return signalled(sig), nil
	}
}

func checkProducer(env *cli.Env, o *opt.Options) error {
	if err := o.Need("topic"); err != nil {
		return cli.AsUsage(err)
	}
	if kclient.BootstrapOf(o) == "" {
		return cli.Usagef("Error while validating the bootstrap address\n")
	}
	return env.Deprecated(o, "Warning: --%s is deprecated and will be removed in a future version. Use --%s instead.",
		"property", "reader-property", "producer-property", "command-property", "producer.config", "command-config")
}

// producerProps gathers the producer's settings: defaults, then the file, then the tool's flags, then
// properties.
func producerProps(env *cli.Env, o *opt.Options) (kclient.Props, error) {
	p := make(kclient.Props)
	for _, file := range cli.Either(o, "command-config", "producer.config") {
		loaded, err := kclient.LoadProps(env.Err, file)
		if err != nil {
			return nil, errors.New(java.Throwable(err, ""))
		}
		p = loaded
	}
	p.AddPairs(cli.Either(o, "command-property", "producer-property"))
	p["bootstrap.servers"] = kclient.BootstrapOf(o)
	flags := []struct {
		flag, key string
		def       int64
	}{
		{"retry-backoff-ms", "retry.backoff.ms", 100},
		{"timeout", "linger.ms", 1000},
		{"metadata-expiry-ms", "metadata.max.age.ms", 300000},
		{"request-timeout-ms", "request.timeout.ms", 1500},
		{"max-block-ms", "max.block.ms", 60000},
		{"max-memory-bytes", "buffer.memory", 32 << 20},
		{"batch-size", "batch.size", 16384},
		{"message-send-max-retries", "retries", 3},
		{"socket-buffer-size", "send.buffer.bytes", 102400},
	}
	for _, f := range flags {
		n, err := o.Int64(f.flag, f.def)
		if err != nil {
			return nil, err
		}
		if _, set := p[f.key]; !set || o.Has(f.flag) {
			p[f.key] = strconv.FormatInt(n, 10)
		}
	}
	if v := o.Or("max-partition-memory-bytes", ""); v != "" {
		p["batch.size"] = v
	}
	if _, set := p["acks"]; !set || o.Has("request-required-acks") {
		p["acks"] = o.Or("request-required-acks", "-1")
	}
	if o.Has("compression-codec") {
		p["compression.type"] = o.Or("compression-codec", "gzip")
	}
	if p.Get("client.id", "") == "" {
		p["client.id"] = "console-producer"
	}
	return p, nil
}

// pump sends every line. A terminal gets a prompt.
func pump(env *cli.Env, s *kclient.Sender, r *lineReader, wait bool) error {
	done := func(rec *kgo.Record, err error) {
		if err != nil {
			err = java.NameDenied(err, r.topic, "")
			fmt.Fprintf(env.Err, "ERROR Error when sending message to topic %s with key: %s, value: %s with error:\n%s\n",
				r.topic, sizeText(rec.Key), sizeText(rec.Value), java.Throwable(err, "produce"))
		}
	}
	prompt := isTerminal(env.In)
	var wrong error
	for {
		if prompt {
			fmt.Fprint(env.Out, ">")
		}
		rec, err := r.next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				wrong = fmt.Errorf("org.apache.kafka.common.KafkaException: %w", err)
			}
			break
		}
		r.sending.Lock()
		if wait {
			wrong = s.SendAndWait(rec)
		} else {
			s.Send(rec, done)
		}
		r.sending.Unlock()
		if wrong != nil {
			break
		}
	}
	s.Flush()
	return wrong
}

func sizeText(b []byte) string {
	if b == nil {
		return "null"
	}
	return strconv.Itoa(len(b)) + " bytes"
}

// isTerminal says whether a person types: then a prompt is shown.
func isTerminal(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}
