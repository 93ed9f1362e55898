package kclient

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
)

// Apache's producer reckons 2,000,088 bytes for a value of 2,000,000.
func TestRecordBound(t *testing.T) {
	if n := RecordBound(&kgo.Record{Value: make([]byte, 2000000)}); n != 2000088 {
		t.Error(n)
	}
	s := &Sender{largest: 1 << 20, memory: 1 << 20}
	var got error
	s.Send(&kgo.Record{Value: make([]byte, 2000000)}, func(_ *kgo.Record, err error) { got = err })
	if got == nil || !strings.Contains(got.Error(), "which is larger than 1048576") {
		t.Error(got)
	}
}

// Settings that cannot act are named, once; those that act are not.
func TestIdleSettings(t *testing.T) {
	var errs bytes.Buffer
	env := &cli.Env{Err: &errs}
	for _, c := range []struct {
		k    Kind
		p    Props
		want string
	}{
		{
			Consumer,
			Props{
				"group.protocol": "consumer", "max.poll.records": "10", "check.crcs": "false",
				"receive.buffer.bytes": "65536", "exclude.internal.topics": "false",
			},
			"WARN These configurations do nothing here: exclude.internal.topics\n",
		},
		{Consumer, Props{
			"group.protocol": "classic", "allow.auto.create.topics": "false",
			"key.deserializer": "org.apache.kafka.common.serialization.StringDeserializer",
		}, ""},
		{
			Producer,
			Props{
				"max.block.ms": "1", "max.request.size": "2", "retry.backoff.ms": "3",
				"send.buffer.bytes": "4", "value.serializer": "a.b.AvroSerializer",
			},
			"WARN These configurations do nothing here: value.serializer\n",
		},
		{Admin, Props{"linger.ms": "1"}, "WARN These configurations do nothing here: linger.ms\n"},
	} {
		errs.Reset()
		if _, err := mapProps(env, c.k, c.p); err != nil || errs.String() != c.want {
			t.Errorf("%v: %v %q, want %q", c.p, err, errs.String(), c.want)
		}
	}
	wait, err := backoffOf(Props{"retry.backoff.ms": "10", "retry.backoff.max.ms": "35"})
	if err != nil || wait(1) != 10*time.Millisecond || wait(2) != 20*time.Millisecond ||
		wait(9) != 35*time.Millisecond {
		t.Error(err, wait(1), wait(2), wait(9))
	}
}

func TestProperties(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	for text, want := range map[string]Props{
		"# c\na=1\n b : two words \na=2\nu=\\u00e9": {"a": "2", "b": "two words ", "u": "é"},
		"a=\\u00": nil, // as Java's own class: refused, not guessed
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := LoadProps(file)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		if refused := err != nil; refused != (want == nil) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestJaas(t *testing.T) {
	got := jaasOptions(`org.apache.kafka.common.security.plain.PlainLoginModule required username="al ice" password="s\"=;x";`)
	want := map[string]string{"username": "al ice", "password": `s"=;x`}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestClientSettings(t *testing.T) {
	env := &cli.Env{Err: &bytes.Buffer{}}
	p := Props{
		"acks": "1", "linger.ms": "5", "compression.type": "lz4", "client.id": "x",
		"interceptor.classes": "Y",
	}
	if _, err := mapProps(env, Producer, p); err != nil {
		t.Fatal(err)
	}
	if got := env.Err.(*bytes.Buffer).String(); got != "WARN These configurations do nothing here: "+
		"interceptor.classes\n" {
		t.Error(got)
	}
	for key, value := range map[string]string{"acks": "7", "compression.type": "rar", "linger.ms": "soon"} {
		if _, err := mapProps(env, Producer, Props{key: value}); err == nil {
			t.Errorf("%s=%s is taken", key, value)
		}
	}
}

// What a newcomer meets: a broker advertises a name that doesn't resolve; a compacted topic wants keys.
func TestClientErrors_SayWhatIsWrong(t *testing.T) {
	var errs bytes.Buffer
	d := &dialed{env: &cli.Env{Err: &errs}}
	d.OnBrokerConnect(kgo.BrokerMetadata{NodeID: 1, Host: "inner", Port: 9092}, 0, nil,
		fmt.Errorf("unable to dial: %w", &net.OpError{Err: &net.DNSError{Err: "no such host", Name: "inner"}}))
	for _, want := range []string{"inner:9092", "UnknownHostException", "advertised.listeners"} {
		if !strings.Contains(errs.String(), want) {
			t.Errorf("%q doesn't say %s", &errs, want)
		}
	}
	const want = "org.apache.kafka.common.InvalidRecordException: Compacted topic cannot accept message without " +
		"key in topic partition t-2."
	if got := new(Sender).Refusal(&kgo.Record{Topic: "t", Partition: 2}, kerr.InvalidRecord); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
