package kclient

import (
	"bytes"
	"fmt"
	"io"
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
	"github.com/kalda/kalda/internal/tool/java"
)

// Apache's producer estimates 2,000,088 bytes for a value of 2,000,000.
func TestMaxRecordSize(t *testing.T) {
	if n := MaxRecordSize(&kgo.Record{Value: make([]byte, 2000000)}); n != 2000088 {
		t.Error(n)
	}
	s := &Sender{topicFound: true, maxRequestBytes: 1 << 20, bufferMemory: 1 << 20}
	var got error
	s.Send(&kgo.Record{Value: make([]byte, 2000000)}, func(_ *kgo.Record, err error) { got = err })
	if got == nil || !strings.Contains(got.Error(), "which is larger than 1048576") {
		t.Error(got)
	}
}

func TestProperties(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	for text, want := range map[string]Props{
		"# c\na=1\n b : two words \na=2\nu=\\u00e9": {"a": "2", "b": "two words ", "u": "é"},
		"a=\\u00": nil, // Like java.util.Properties, the parser rejects a truncated escape.
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := LoadProps(io.Discard, file)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		if refused := err != nil; refused != (want == nil) {
			t.Errorf("LoadProps() of %q = %v; want an error: %t", text, err, want == nil)
		}
	}
}

func TestJaas(t *testing.T) {
	security, err := LoadSecurity(quietEnv(), Props{
		"security.protocol": "sasl_plaintext", "sasl.mechanism": "PLAIN",
		"sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username = 'al ice' password="s\"=;x";`,
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, got, _ := security.Mechanism().Authenticate(t.Context(), ""); string(got) != "\x00al ice\x00s\"=;x" {
		t.Errorf("the client sends %q", got)
	}
}

// These are two common first mistakes: a broker advertises a name that does not resolve, and a record for a
// compacted topic has no key.
func TestClientErrors_NameTheCause(t *testing.T) {
	var errs bytes.Buffer
	d := &connectHook{env: &cli.Env{Err: &errs}}
	d.OnBrokerConnect(kgo.BrokerMetadata{NodeID: 1, Host: "inner", Port: 9092}, 0, nil,
		fmt.Errorf("unable to dial: %w", &net.OpError{Err: &net.DNSError{Err: "no such host", Name: "inner"}}))
	for _, want := range []string{"inner:9092", "UnknownHostException", "advertised.listeners"} {
		if !strings.Contains(errs.String(), want) {
			t.Errorf("%q does not mention %s", &errs, want)
		}
	}
	const want = "org.apache.kafka.common.InvalidRecordException: Compacted topic cannot accept message without key in topic partition t-2."
	if got := java.Throwable(new(Sender).toJavaError(&kgo.Record{Topic: "t", Partition: 2}, kerr.InvalidRecord), ""); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestClosingDuringAHandshakeBlamesNoNode(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var errs bytes.Buffer
	ended := make(connectSignal, 1)
	hooks := kgo.WithHooks(&connectHook{env: &cli.Env{Err: &errs}}, ended)
	client, err := kgo.NewClient(kgo.SeedBrokers(listener.Addr().String()), hooks)
	if err != nil {
		t.Fatal(err)
	}
	go client.Ping(t.Context())
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	client.Close()
	if err := <-ended; errs.Len() > 0 {
		t.Errorf("after %q the tool prints: %s", err, &errs)
	}
}

// connectSignal receives the result of the first attempt to connect.
type connectSignal chan error

func (s connectSignal) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	select {
	case s <- err:
	default:
	}
}

func TestAuthorizationErrorsNameTheTopicOrGroup(t *testing.T) {
	r := &Reader{settings: &settings{values: Props{"group.id": "g"}}}
	for want, err := range map[string]error{
		"TopicAuthorizationException: Not authorized to access topics: [t]": kerr.TopicAuthorizationFailed,
		"GroupAuthorizationException: Not authorized to access group: g":    kerr.GroupAuthorizationFailed,
	} {
		if got := java.Throwable(r.handleFetchError("t", 0, err), ""); !strings.HasSuffix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
