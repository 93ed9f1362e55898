//go:build processes

package clients

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// language has the schemas of an order that refers to an address.
type language struct {
	name, importName, imported string
	order                      string    // with a place for one more field
	extra                      [3]string // none; a compatible one; one that is incompatible with that
}

var languages = []language{{
	"AVRO", "shop.Address",
	`{"type":"record","name":"Address","namespace":"shop","fields":[{"name":"city","type":"string"}]}`,
	`{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"int"},
		{"name":"to","type":"shop.Address"},{"name":"labels","type":{"type":"map","values":"string"}},
		{"name":"at","type":"string"}%s]}`,
	[3]string{"", `,{"name":"note","type":"string","default":""}`, `,{"name":"note","type":"int","default":0}`},
}, {
	"PROTOBUF", "shop/address.proto",
	`syntax = "proto3"; package shop; message Address { string city = 1; }`,
	`syntax = "proto3"; package shop; import "shop/address.proto"; import "google/protobuf/timestamp.proto";
	option java_multiple_files = true;
	message First { oneof one { int32 a_b = 1; Kind kind = 2; } enum Kind { NONE = 0; } }
	message Order { int32 id = 1; Address to = 2; map<string, string> labels = 3;
		google.protobuf.Timestamp at = 4; %s }`,
	[3]string{"", "optional string note = 5;", "int32 note = 5;"},
}, {
	"JSON", "address.json",
	`{"type":"object","properties":{"city":{"type":"string"}}}`,
	`{"title":"Order","type":"object","additionalProperties":false,"properties":{"id":{"type":"integer"},
		"to":{"$ref":"address.json"},"labels":{"type":"object"},"at":{"type":"string"}%s}}`,
	[3]string{"", `,"note":{"type":"string"}`, `,"note":{"type":"integer"}`},
}}

// serdeRequest asks a client to deserialize Data, or else to register Schema and serialize Value.
type serdeRequest struct {
	Type, Topic, Schema, ImportName, Import string

	Files  []byte // for Protobuf, the FileDescriptorSet that generated code would hold
	LookUp bool   // Python only: register nothing, and put the guid in a header
	Value  json.RawMessage
	Data   []byte

	order protoreflect.MessageDescriptor
}

type serdeReply struct {
	Value        json.RawMessage
	Data, Header []byte
	Error        string
}

// request returns the request to write with version 1, 2 or 3.
func (l language) request(t *testing.T, topic string, version int) serdeRequest {
	note := []string{"", `,"note":"née"`, `,"note":1`}[version-1]
	r := serdeRequest{
		Type: l.name, Topic: topic, ImportName: l.importName, Import: l.imported,
		Schema: fmt.Sprintf(l.order, l.extra[version-1]),
		Value:  fmt.Appendf(nil, `{"id":-7,"to":{"city":"Oslo"},"labels":{"a":"b"},"at":"2030-01-31T12:00:00Z"%s}`, note),
	}
	if l.name != "PROTOBUF" {
		return r
	}
	texts := protocompile.SourceAccessorFromMap(map[string]string{"order.proto": r.Schema, r.ImportName: r.Import})
	resolver := protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: texts})
	compiler := protocompile.Compiler{Resolver: resolver}
	files, err := compiler.Compile(t.Context(), "google/protobuf/timestamp.proto", r.ImportName, "order.proto")
	suite.Must(t, err)
	set := new(descriptorpb.FileDescriptorSet)
	for _, file := range files {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
	}
	r.order = files[2].Messages().ByName("Order")
	r.Files, err = proto.Marshal(set)
	suite.Must(t, err)
	return r
}

type serializersTest struct {
	target
	url       string
	userFile  string // in librdkafka's format; empty for a plaintext node
	toolsFile string // the same with the registry's address, for kalda produce and consume
	options   []kgo.Opt
	srOptions []sr.ClientOpt
	clients   map[string]serdeClient
}

var serializerWriters = []string{"python", "javascript", "go"}

func TestSerializers(t *testing.T) {
	e := suite.New(t)
	listener := fmt.Sprint("127.0.0.1:", e.Port())
	node, err := e.SingleKafka("node", launch.Kalda, "num.partitions=1\nkalda.schema.registry.listener="+listener)
	suite.Must(t, err)
	suite.Must(t, node.Start())
	t.Cleanup(func() { suite.Must(t, node.Stop(syscall.SIGTERM)) })
	s := serializersTest{Env: e, address: node.Address(), url: "http://" + listener}
	s.check(t)
}

// TestSecuredSerializers runs on what kalda init writes, as a user who may only produce and consume.
func TestSecuredSerializers(t *testing.T) {
	e := suite.New(t)
	n := startInitNode(e, "--schema-registry")
	rights := []string{"--group", "shop", "--produce", "shop*", "--produce", "address.json"} // for the imports
	for _, l := range languages {
		rights = append(rights, "--produce", l.name+"-*", "--consume", l.name+"-*")
		for _, writer := range serializerWriters {
			topic := l.name + "-" + writer
			suite.Must(t, n.kalda(n.adminFile, "topics", "--create", "--topic", topic, "--partitions", "1"))
		}
	}
	s := serializersTest{Env: e, address: n.address, url: n.registry}
	s.userFile = n.createUser(t, "shop", clientFormat{name: "librdkafka"}, rights...)
	suite.Must(t, s.logIn(), s.writeToolsFile())
	s.check(t)
}

// writeToolsFile copies the user's file and adds the registry's address, which librdkafka would refuse.
// Kalda's tools send a file's login only to the registry that the file names.
func (s *serializersTest) writeToolsFile() error {
	text, err := os.ReadFile(s.userFile)
	if err != nil {
		return err
	}
	s.toolsFile = s.userFile + ".tools"
	return os.WriteFile(s.toolsFile, fmt.Appendf(text, "schema.registry.url=%s\n", s.url), 0o600)
}

// logIn gives franz-go's clients the login and the certificates of the user's file.
func (s *serializersTest) logIn() error {
	text, err := os.ReadFile(s.userFile)
	if err != nil {
		return err
	}
	settings := map[string]string{}
	for line := range strings.SplitSeq(string(text), "\n") {
		key, value, _ := strings.Cut(line, "=")
		settings[key] = value
	}
	authorities, err := os.ReadFile(settings["ssl.ca.location"])
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authorities)
	login := scram.Auth{User: settings["sasl.username"], Pass: settings["sasl.password"]}
	s.options = []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(login.AsSha512Mechanism())}
	s.srOptions = []sr.ClientOpt{sr.DialTLSConfig(config.Clone()), sr.BasicAuth(login.User, login.Pass)}
	return err
}

// check lets each client evolve a subject in each language. All clients and `kalda consume` must read what it
// wrote, and what `kalda produce` writes with its schemas.
func (s *serializersTest) check(t *testing.T) {
	e := s.Env
	python, err1 := e.PythonWith("clients/serializers/requirements.txt")
	modules, err2 := e.NodeModules("serializers")
	suite.Must(t, err1, err2)
	s.clients = map[string]serdeClient{
		"go":         franzClient(e, s.url, s.srOptions...),
		"python":     scriptClient(e, nil, python, "-B", "-W", "ignore", "serializers.py", s.url, s.userFile),
		"javascript": scriptClient(e, []string{"NODE_PATH=" + modules}, "node", "serializers.js", s.url, s.userFile),
	}
	for _, l := range languages {
		prefixes := map[string]bool{}
		for _, writer := range serializerWriters {
			t.Run(l.name+"/"+writer, func(t *testing.T) { prefixes[s.evolve(t, l, writer)] = true })
		}
		if len(prefixes) > 1 {
			t.Errorf("%s: the same schema has several ids: %#v", l.name, prefixes)
		}
	}
}

// evolve returns the prefix of the first record, with its schema's id.
func (s *serializersTest) evolve(t *testing.T, l language, writer string) string {
	topic := l.name + "-" + writer
	var written []serdeRequest
	for version := 1; version <= 2; version++ {
		r := l.request(t, topic, version)
		s.produce(t, writer, r)
		written = append(written, r)
	}
	if reply := s.clients[writer](l.request(t, topic, 3)); !strings.Contains(reply.Error, " 409") {
		t.Errorf("an incompatible schema: got %+v", reply)
	}
	produce := []string{"produce", topic}
	if l.name == "PROTOBUF" {
		produce = append(produce, "--message", "Order")
	}
	_, err := s.kalda(append(produce, "--subject-version", "1", string(written[0].Value))...)
	suite.Must(t, err)
	out, err := s.kalda(append(produce, string(written[1].Value), `{"id":"x"}`, string(written[1].Value))...)
	if err == nil || !strings.Contains(out, "Wrote 1 record") || !strings.Contains(out, "record 2: the value") {
		t.Fatalf("a bad record: got %s", out)
	}
	written = append(written, written...)

	records := s.fetch(t, topic, len(written))
	for i, r := range written {
		r.Data = records[i].Value
		for name, reader := range s.clients {
			if reply := reader(r); !sameJSON(reply.Value, r.Value) {
				t.Errorf("%s read record %d as %s %s", name, i, reply.Value, reply.Error)
			}
		}
	}

	lookUp := written[0]
	lookUp.LookUp = true
	s.produce(t, "python", lookUp)
	written = append(written, lookUp)
	out, err = s.kalda("consume", topic, "-n", fmt.Sprint(len(written)))
	suite.Must(t, err)
	lines := bytes.Split([]byte(out), []byte("\n"))
	for i, r := range written {
		if !sameJSON(lines[i], r.Value) {
			t.Fatalf("kalda consume printed:\n%s", out)
		}
	}
	return string(records[0].Value[:5])
}

func (s *serializersTest) kalda(args ...string) (string, error) {
	command := append([]string{s.Kalda}, args...)
	if s.toolsFile != "" {
		command = append(command, "--command-config", s.toolsFile)
	}
	return s.Output(s.Work, nil, append(command, "-b", s.address, "--schema-registry", s.url)...)
}

func (s *serializersTest) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(s.address), kgo.RequestTimeoutOverhead(patience))
	return kgo.NewClient(append(options, s.options...)...)
}

func (s *serializersTest) produce(t *testing.T, writer string, r serdeRequest) {
	t.Helper()
	reply := s.clients[writer](r)
	if reply.Error != "" {
		t.Fatalf("%s: %s", writer, reply.Error)
	}
	record := &kgo.Record{Topic: r.Topic, Value: reply.Data}
	if r.LookUp {
		record.Headers = []kgo.RecordHeader{{Key: "__value_schema_id", Value: reply.Header}}
	}
	client, err := s.newClient(kgo.AllowAutoTopicCreation())
	suite.Must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.Ctx, stepLimit)
	defer cancel()
	suite.Must(t, client.ProduceSync(ctx, record).FirstErr())
}

func (s *serializersTest) fetch(t *testing.T, topic string, count int) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(s.Ctx, stepLimit)
	defer cancel()
	client, err := s.newClient(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	suite.Must(t, err)
	defer client.Close()
	for len(records) < count {
		fetches := client.PollFetches(ctx)
		suite.Must(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func sameJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
