package console

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const produceAbout = `Usage: kalda produce TOPIC [VALUE...] [options]

Writes each VALUE as a record, or else each line of standard input. The broker creates a missing topic if
its settings allow that. The exit code is 0 only if all records were acknowledged, or with acks=0, sent.

  kalda produce greetings hello
  printf 'ann:1\nbob:2\n' | kalda produce scores --key-separator :`

// Produce is `kalda produce`.
func Produce(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: produceAbout, Flags: append([]opt.Flag{
		{Name: "key", Short: "k", Arity: opt.Required, Arg: "key", Help: "The key of all records."},
		opt.Value("key-separator", "text", "Each line or VALUE is a key, this text, and a value."),
		{
			Name: "header", Short: "H", Arity: opt.Required, Arg: "name=value",
			Help: "A header of all records; repeatable.",
		},
	}, connectionFlags()...)}
	defaults := kclient.Props{"client.id": "kalda-produce", "max.block.ms": serverWaitMillis}
	return runShort(env, spec, args, defaults, produce)
}

// production is one run of `kalda produce`.
type production struct {
	*invocation
	sender    *kclient.Sender
	key       []byte
	separator []byte
	headers   []kgo.RecordHeader

	sending      sync.Mutex // held during each Send; a signal takes it for good
	acknowledged atomic.Int64
	failure      atomic.Pointer[error] // of the first record that failed
	failed       chan struct{}         // closed when failure is set
}

func produce(in *invocation) (code int, err error) {
	p := &production{invocation: in, failed: make(chan struct{})}
	if err := p.readOptions(); err != nil {
		return 1, err
	}
	if p.sender, err = kclient.NewSender(in.Env, in.props, 0); err != nil {
		return 1, err
	}
	defer p.sender.Close()
	if err := p.sender.AwaitServer(); err != nil {
		return 1, in.explainSilence(err)
	}
	stop, done := signals()
	defer done()
	ended := make(chan error, 1)
	go func() { ended <- p.sendAll() }()
	var grace time.Duration
	select {
	case err = <-ended:
	case <-p.failed:
	case sig := <-stop:
		code, grace = signalled(sig), repeatedSignal
	}
	time.AfterFunc(grace, done) // A later signal ends the process without waiting for the broker.
	p.sending.Lock()
	p.sender.Flush()
	fmt.Fprintf(in.Err, "Wrote %s to %s.\n", countRecords(p.acknowledged.Load()), in.topic)
	if failure := p.failure.Load(); failure != nil {
		err = errors.Join(*failure, err)
	}
	return code, err
}

func (p *production) readOptions() error {
	o := p.options
	if p.props["transactional.id"] != "" {
		return opt.Errorf("transactional.id is set, but this command uses no transactions")
	}
	if o.Count("key", "key-separator") > 1 {
		return opt.Errorf("--key and --key-separator exclude each other")
	}
	if o.Has("key") {
		p.key = []byte(o.Or("key", ""))
	}
	if p.separator = []byte(o.Or("key-separator", "")); o.Has("key-separator") && len(p.separator) == 0 {
		return opt.Errorf("--key-separator is empty")
	}
	for _, header := range o.All("header") {
		name, value, ok := strings.Cut(header, "=")
		if !ok {
			return opt.Errorf("--header %s: name=value is expected", header)
		}
		p.headers = append(p.headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return nil
}

func (p *production) sendAll() error {
	for i, word := range p.words {
		if err := p.send(i+1, []byte(word)); err != nil {
			return err
		}
	}
	if len(p.words) > 0 {
		return nil
	}
	if isTerminal(p.In) {
		fmt.Fprintf(p.Err, "Each line becomes a record in %s. End with Ctrl-D.\n", p.topic)
	}
	for lines := (&lineReader{in: bufio.NewReaderSize(p.In, 64<<10)}); ; {
		line, err := lines.readLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if lines.line++; err == nil {
			err = p.send(lines.line, line)
		}
		if err != nil {
			return err
		}
	}
}

// send queues the record with that number in the input, unless an earlier one is known to have failed.
func (p *production) send(number int, text []byte) error {
	if text == nil {
		text = []byte{} // A null value would delete its key from a compacted topic.
	}
	rec := &kgo.Record{Topic: p.topic, Key: p.key, Value: text, Headers: p.headers}
	if len(p.separator) > 0 {
		var found bool
		if rec.Key, rec.Value, found = bytes.Cut(text, p.separator); !found {
			return fmt.Errorf("record %d has no key separator %q", number, p.separator)
		}
	}
	p.sending.Lock()
	defer p.sending.Unlock()
	if p.failure.Load() != nil {
		return nil
	}
	p.sender.Send(rec, func(_ *kgo.Record, err error) {
		if err == nil {
			p.acknowledged.Add(1)
		} else if p.failure.CompareAndSwap(nil, new(fmt.Errorf("record %d failed: %w", number, err))) {
			close(p.failed)
		}
	})
	return nil
}
