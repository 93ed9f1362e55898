package console

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/serde"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func serveSchemas(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/schemas/ids/1", "/subjects/t-value/versions/latest", "/subjects/k/versions/2":
		io.WriteString(w, `{"id":1,"schema":"\"int\""}`)
	case "/schemas/ids/5":
		w.WriteHeader(http.StatusServiceUnavailable)
	case "/subjects":
		fmt.Fprintf(w, "[%q]", r.Header.Get("Authorization"))
	default:
		http.NotFound(w, r)
	}
}

func serveSchemasAfterLogin(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") == "" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	serveSchemas(w, r)
}

func invocationOf(t *testing.T, line string, props kclient.Props) *invocation {
	spec := &opt.Spec{Flags: append(encodingFlags(), opt.Value("key", "", ""), opt.Value("key-separator", "", ""))}
	spec.Flags = append(spec.Flags, connectionFlags()...)
	o, err := spec.Parse(strings.Split(line, " "))
	if err != nil {
		t.Fatal(err)
	}
	env := &cli.Env{Err: io.Discard, Getenv: func(string) string { return "" }}
	return &invocation{Env: env, options: o, topic: "t", props: props}
}

func TestOpenRegistry_LoginAndTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(serveSchemas))
	defer server.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	basic := func(login string) string { return "[Basic " + base64.StdEncoding.EncodeToString([]byte(login)) }
	for property, want := range map[string]string{
		"basic.auth.user.info=a:b":                   basic("a:b"),
		"schema.registry.basic.auth.user.info=a:b":   basic("a:b"),
		"basic.auth.credentials.source=SASL_INHERIT": basic("u:p"),
		"bearer.auth.token=t":                        "[Bearer t]",
		"schema.registry.url=ignored":                "[] <nil>",
	} {
		props := kclient.Props{
			"sasl.jaas.config":                            `a.Module required username="u" password="p";`,
			"schema.registry.ssl.truststore.type":         "PEM",
			"schema.registry.ssl.truststore.certificates": string(authority),
		}
		props.AddPairs([]string{property})
		registry, err := invocationOf(t, "--schema-registry "+server.URL, props).openRegistry()
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(registry.Subjects(t.Context())); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", property, got, want)
		}
	}
	registry, _ := invocationOf(t, "--schema-registry "+server.URL, kclient.Props{}).openRegistry()
	if _, err := registry.Subjects(t.Context()); !strings.Contains(fmt.Sprint(err), "schema.registry.ssl.") {
		t.Errorf("with an unknown authority: %v", err)
	}
}

func TestRecordEncoder(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveSchemas))
	defer server.Close()
	with := "--schema-registry " + server.URL
	for _, c := range [][3]string{
		{"--key 1", "3", "[49] [51] <nil>"},
		{with, "3", "[49] [0 0 0 0 1 6] <nil>"},
		{with + " --subject  --key 1 --key-subject k --key-subject-version 2", "3", "[0 0 0 0 1 2] [51] <nil>"},
		{with, "true", "the value does not fit schema 1"},
		{with + " --subject none", "", "subject none: the schema registry answered 404"},
		{with + " --message M", "", "only Protobuf"},
		{with + " --key-subject k", "", "needs --key"},
		{with + " --key-message M", "", "need --key-subject"},
		{"--subject s", "", "--subject needs --schema-registry"},
		{"--encode", "", "with schema.registry.url in the profile"},
		{"--schema-registry nonsense", "", "invalid --schema-registry"},
	} {
		r := &kgo.Record{Key: []byte("1"), Value: []byte(c[1])}
		e, err := newRecordEncoder(invocationOf(t, c[0], kclient.Props{}))
		if err == nil {
			err = e.encode(r)
		}
		if got := fmt.Sprintf("%d %d %v", r.Key, r.Value, err); !strings.Contains(got, c[2]) {
			t.Errorf("%s: got %s, want %s", c[0], got, c[2])
		}
	}
}

func TestForEachJSONLine(t *testing.T) {
	for input, want := range map[string]string{
		"":                              "",
		"7":                             "1=7 ",
		"\ufeffk:7\r\n \r\n\ufeff8\n\n": "1=k:7 3=8 ",
		"\xff\xfe\xe9\x00\n\x008\x00":   "1=é 2=8 ",
	} {
		var got strings.Builder
		err := forEachJSONLine(strings.NewReader(input), func(number int, line []byte) error {
			fmt.Fprintf(&got, "%d=%s ", number, line)
			return nil
		})
		if err != nil || got.String() != want {
			t.Errorf("%q: got %q, %v", input, &got, err)
		}
	}
}

func TestDecodingFormatter(t *testing.T) {
	var out, warnings strings.Builder
	text, _ := newTextFormatter(kclient.Props{"print.key": "true"})
	decoder := serde.NewDecoder(client.InProcess(http.HandlerFunc(serveSchemas)))
	f := &decodingFormatter{formatter: text, ctx: t.Context(), decoder: decoder, keys: true, warnings: &warnings}
	f.write(&out, &kgo.Record{Key: []byte{0, 0, 0, 0, 1, 2}})
	f.write(&out, &kgo.Record{
		Key: []byte("k"), Value: []byte{6},
		Headers: []kgo.RecordHeader{{Key: serde.ValueHeader, Value: []byte{0, 0, 0, 0, 1}}},
	})
	f.write(&out, &kgo.Record{Value: []byte("\x00abcd"), Offset: 7})
	err := f.write(&out, &kgo.Record{Value: []byte{0, 0, 0, 0, 5}})
	if out.String() != "1\tnull\nk\t3\nnull\t\x00abcd\n" || !errors.Is(err, serde.ErrUnavailable) {
		t.Errorf("got %q, %v", &out, err)
	}
	if !strings.HasPrefix(warnings.String(), "Warning: the value at offset 7 of partition 0 is not decoded: unknown") {
		t.Errorf("got %q", &warnings)
	}
}

// closesFirst is the listener of a server that is starting behind a port forwarder.
type closesFirst struct {
	net.Listener
	hasClosed bool
}

func (l *closesFirst) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil || l.hasClosed {
		return conn, err
	}
	l.hasClosed = true
	_ = conn.Close()
	return l.Listener.Accept()
}

func TestOpenRegistry_TakesTheBrokersLoginOnlyToTheFilesRegistry(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(serveSchemas))
	defer plain.Close()
	const noLogin, refused = "[] <nil>", "not signed by an authority"
	login := "[Basic " + base64.StdEncoding.EncodeToString([]byte("u:p")) + "] <nil>"
	for _, c := range []struct{ inFile, options, want string }{
		{"TLS", "--encode", login},
		{"TLS/," + plain.URL, "--schema-registry TLS", login},
		{"", "--schema-registry TLS", refused}, // although it is on the broker's host
		{"TLS/other", "--schema-registry TLS", refused},
		{"TLS", "--schema-registry " + plain.URL, noLogin},
		{"TLS", "--schema-registry " + plain.URL + ",TLS", noLogin},
		{"TLS", "--encode --command-property schema.registry.url=" + plain.URL, noLogin},
		{"", "--encode --command-property schema.registry.url=TLS", refused},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(serveSchemasAfterLogin))
		server.Listener = &closesFirst{Listener: server.Listener}
		server.StartTLS()
		defer server.Close()
		authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		props := kclient.Props{
			"bootstrap.servers": "127.0.0.1:9092", "security.protocol": "SASL_SSL", "ssl.truststore.type": "PEM",
			"ssl.truststore.certificates": string(authority),
			"sasl.jaas.config":            `a.Module required username=u password=p;`,
			"schema.registry.url":         strings.Replace(c.inFile, "TLS", server.URL, 1),
		}
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte(props.JavaFile()), 0o600); err != nil {
			t.Fatal(err)
		}
		in := invocationOf(t, strings.Replace(c.options, "TLS", server.URL, 1)+" -t t --command-config "+file, nil)
		if err := in.resolveTopicAndProps(nil); err != nil {
			t.Fatal(err)
		}
		registry, err := in.openRegistry()
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(registry.Subjects(t.Context())); !strings.Contains(got, c.want) {
			t.Errorf("%+v: Subjects() = %s", c, got)
		}
	}
}
