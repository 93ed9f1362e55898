package console

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const produceAbout = `Usage: kalda produce TOPIC [VALUE...] [options]

Writes each VALUE as a record or, if there is none, each line of standard input. The broker creates a missing
topic if its settings allow it. The exit code is 0 only if all records were acknowledged (with acks=0, sent).

  kalda produce greetings hello
  printf 'ann:1\nbob:2\n' | kalda produce scores --key-separator :
  kalda consume orders --to-end --json | kalda produce copy --json
  kalda produce orders '{"id": 1}' --encode
  kalda produce orders '{"id": 1}' --schema-registry http://localhost:8081`

// Produce is `kalda produce`.
func Produce(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: produceAbout, Flags: slices.Concat([]opt.Flag{
		opt.Value("key", "key", "Use this key for every record.").WithShort("k"),
		opt.Value("key-separator", "text", "Split each line or VALUE into a key and a value at the first occurrence of this text."),
		opt.Values("header", "name=value", "Add this header to every record; repeatable.").WithShort("H"),
		{Name: "json", Help: "Read keys, values and headers as `kalda consume --json` prints them. " +
			"The records get new partitions and timestamps."},
	}, encodingFlags(), connectionFlags())}
	defaults := kclient.Props{"client.id": "kalda-produce", "max.block.ms": serverWaitMillis()}
	return runKaldaCommand(env, spec, args, defaults, produce)
}

// produceCommand is one run of `kalda produce`.
type produceCommand struct {
	*invocation
	sender       *kclient.Sender
	key          []byte
	keySeparator []byte
	headers      []kgo.RecordHeader
	encoder      recordEncoder

	sendMu       sync.Mutex // held during each Send, and locked permanently at shutdown
	acknowledged atomic.Int64
	failure      atomic.Pointer[error] // the error of the first record that failed
	failed       chan struct{}         // closed when failure is set
}

func produce(in *invocation) (code int, err error) {
	p := &produceCommand{invocation: in, failed: make(chan struct{})}
	if err := p.readOptions(); err != nil {
		return 1, err
	}
	if p.encoder, err = newRecordEncoder(in); err != nil {
		return 1, err
	}
	if p.sender, err = kclient.NewSender(in.Env, in.props, 0); err != nil {
		return 1, err
	}
	defer p.sender.Close()
	if err := p.sender.AwaitServer(); err != nil {
		return 1, in.explainTimeout(err)
	}
	stop, stopNotify := notifyShutdown()
	defer stopNotify()
	ended := make(chan error, 1)
	go func() { ended <- p.sendAll() }()
	var grace time.Duration
	select {
	case err = <-ended:
	case <-p.failed:
	case sig := <-stop:
		code, grace = signalExitCode(sig), repeatedSignalWindow
	}
	// After a first signal, further signals are ignored for the duration of grace. From then on, a signal kills
	// the process without waiting for the broker.
	time.AfterFunc(grace, stopNotify)
	p.sendMu.Lock()
	p.sender.Flush()
	fmt.Fprintf(in.Err, "Wrote %s to %s.\n", cli.CountOf(p.acknowledged.Load(), "record"), in.topic)
	if failure := p.failure.Load(); failure != nil {
		err = errors.Join(*failure, err)
	}
	return code, err
}

func (p *produceCommand) readOptions() error {
	o := p.options
	if p.props["transactional.id"] != "" {
		return opt.Errorf("transactional.id is set, but this command does not support transactions")
	}
	if o.Count("key", "key-separator") > 1 {
		return opt.Errorf("--key and --key-separator cannot be used together")
	}
	if o.Has("json") && o.Has("key", "key-separator") {
		return opt.Errorf("--json takes the keys from its input, so it cannot be used with --key or --key-separator")
	}
	if o.Has("key") {
		p.key = []byte(o.ValueOr("key", ""))
	}
	p.keySeparator = []byte(o.ValueOr("key-separator", ""))
	if o.Has("key-separator") &&
		len(p.keySeparator) == 0 {
		return opt.Errorf("--key-separator must not be empty")
	}
	for _, header := range o.AllValues("header") {
		name, value, ok := strings.Cut(header, "=")
		if !ok {
			return opt.Errorf("invalid --header %s: expected name=value", header)
		}
		p.headers = append(p.headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return nil
}

func (p *produceCommand) sendAll() error {
	if p.options.Has("json") && len(p.args) > 0 {
		return p.sendJSON(strings.NewReader(strings.Join(p.args, "\n")))
	}
	for i, word := range p.args {
		if err := p.send(i+1, []byte(word)); err != nil {
			return err
		}
	}
	if len(p.args) > 0 {
		return nil
	}
	if isTerminal(p.In) {
		fmt.Fprintf(p.Err, "Each line becomes a record in %s. Press Ctrl-D to finish.\n", p.topic)
	}
	if p.options.Has("json") {
		return p.sendJSON(p.In)
	}
	if p.encoder.readsJSON() {
		return forEachJSONLine(p.In, p.send)
	}
	return forEachLine(p.In, p.send)
}

func (p *produceCommand) sendJSON(in io.Reader) error {
	number := 0
	return readJSONRecords(in, func(rec *kgo.Record) error {
		number++
		rec.Topic = p.topic
		rec.Headers = append(p.encoder.withoutSchemaHeaders(rec.Headers), p.headers...)
		return p.sendRecord(number, rec)
	})
}

// forEachLine calls use with each line and its number, until it fails.
func forEachLine(in io.Reader, use func(number int, line []byte) error) error {
	for lines := (&lineReader{in: bufio.NewReaderSize(in, 64<<10)}); ; {
		line, err := lines.readLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		lines.lineNumber++
		if err == nil {
			err = use(lines.lineNumber, line)
		}
		if err != nil {
			return err
		}
	}
}

// send makes a record of a line or an argument. number is its position in the input, for error messages.
func (p *produceCommand) send(number int, text []byte) error {
	if text == nil {
		text = []byte{} // A null value would delete its key from a compacted topic.
	}
	rec := &kgo.Record{Topic: p.topic, Key: p.key, Value: text, Headers: p.headers}
	if len(p.keySeparator) > 0 {
		var found bool
		rec.Key, rec.Value, found = bytes.Cut(text, p.keySeparator)
		if !found {
			return fmt.Errorf("record %d has no key separator %q", number, p.keySeparator)
		}
	}
	return p.sendRecord(number, rec)
}

// sendRecord queues a record, unless an earlier record is known to have failed.
func (p *produceCommand) sendRecord(number int, rec *kgo.Record) error {
	if err := p.encoder.encode(rec); err != nil {
		return fmt.Errorf("record %d: %w", number, err)
	}
	p.sendMu.Lock()
	defer p.sendMu.Unlock()
	if p.failure.Load() != nil {
		return nil
	}
	p.sender.Send(rec, func(_ *kgo.Record, err error) {
		if err == nil {
			p.acknowledged.Add(1)
			return
		}
		failure := fmt.Errorf("record %d failed: %w%s", number, err, p.missingRight(err))
		if p.failure.CompareAndSwap(nil, &failure) {
			close(p.failed)
		}
	})
	return nil
}

// missingRight returns the text that follows a denial, or "" after another error. A broker refuses a producer
// id with CLUSTER_AUTHORIZATION_FAILED if the user may write to no topic at all.
func (p *produceCommand) missingRight(err error) string {
	if !java.HasCode(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed) {
		return ""
	}
	return fmt.Sprintf(" You need Write on the topic %s.", p.topic)
}
