//go:build long

package web_test

import (
	"context"
	"encoding/json"
	"html"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

const (
	personSchema = `{"type":"record","name":"P","fields":[{"name":"name","type":["null","string"]}]}`
	salarySchema = `{"type":"record","name":"S","fields":[{"name":"salary","type":"int"}]}`
)

// checkDecoding needs personSchema with id 1 in t-value, and salarySchema with id 2 in payroll-value.
func checkDecoding(t *testing.T, c *clustertest.Cluster) {
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "\x00\x00\x00\x00\x01\x02\x06Ada", "\x00\x00\x00\x00\x02\x54",
		"\x00\x00\x00\x00\x01\x02\x7eTruncated", "\x00\x00\x00\x00\x63Unregistered", "plain")
	check(t, c.Producer().ProduceSync(t.Context(), &kgo.Record{
		Topic: "t", Key: []byte("\x02\x06Bob"), Headers: []kgo.RecordHeader{{Key: "__key_schema_id", Value: []byte{0, 0, 0, 0, 1}}},
	}).FirstErr())
	grant(t, c, kadm.NewACLs().Topics("t"), "alice", "*", kadm.OpRead)
	operator, alice := visit(t, c.Node(2)).as("node", "n"), visit(t, c.Node(2)).as("alice", "a")
	operator.expect("/topics/t/records?offset=0", `{"name":"Ada"} Avro, id 1 10 B .* {"salary":42} .*Truncated binary not decoded: `+
		`the data does not fit .*Unregistered binary not decoded: unknown schema 99 .* plain 5 B .* {"name":"Bob"} Avro, id 1 null`)
	for _, view := range []string{"records", "search", "tail", "download"} {
		operator.expect("/topics/t/"+view, "salary")
		alice.expect("/topics/t/"+view, `name\\?":\\?"Ada`, "salary")
		operator.expect("/topics/t/"+view+"?raw=1", "Ada", "salary")
	}
	operator.expect("/topics/t/search?field=salary>41", `2 records could not be decoded.* 1 record found`)
	alice.expect("/topics/t/search?field=salary>41", `3 records could not be decoded.* 0 records found`)
	alice.expect("/topics/t/search?field=key:name=Bob", `1 record found`)
	alice.expect("/topics/t/download", `"value_schema":"Avro, id 1".*"value_error":"the data does not fit`)
	alice.expect("/topics/t/download?field=name=Ada&stored=1", `\\u0006Ada","headers".* {"warning":`, "plain")

	operator.expect("/schemas", `payroll-value Avro 1 2 t-value Avro 1 1 `)
	operator.expect("/schemas?id=2", `payroll-value Avro 1 2 `, "t-value")
	operator.expect("/schema?subject=none", `^404`)
	alice.expect("/schemas", `t-value`, "payroll")
	alice.expect("/schemas?id=2", `^40[34]|No subjects`, "payroll")
	alice.expect("/schema?subject=payroll-value", `^403`, "salary")
	alice.expect("/schema?subject=t-value", `"name": "P"`)

	operator.form("/topics/t/produce").submit(`^400 .* cannot be encoded for t-value`, `value={"name":1}`)
	operator.form("/topics/t/produce").submit(`Done .* { "name": "Eve" } Avro, id 1`, `value={"name":"Eve"}`)
}

func TestBuiltInRegistry(t *testing.T) {
	c := layOutWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1}, enableActions)
	addr, network := c.Node(2).Host+":8081", c.Net.Host("serializer")
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
	c.Node(2).Properties = append(c.Node(2).Properties, "kalda.schema.registry.listener="+addr,
		"kalda.http.plaintext.login.enable=true", "kalda.memory.limit=268435456")
	c.Start()
	client, err := sr.NewClient(sr.URLs("http://"+addr), sr.BasicAuth("node", "n"),
		sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}))
	check(t, err)
	register := func(subject string, kind sr.SchemaType, text string) {
		c.Eventually(func(ctx context.Context) error {
			_, err := client.CreateSchema(ctx, subject, sr.Schema{Type: kind, Schema: text})
			return err
		})
	}
	register("t-value", sr.TypeAvro, personSchema)
	register("payroll-value", sr.TypeAvro, salarySchema)
	checkDecoding(t, c)

	register("a/b.proto", sr.TypeProtobuf, `syntax = "proto3"; message A {} message B { string s = 1; }`)
	register("a/b.proto", sr.TypeProtobuf, `syntax = "proto3"; message A {} message B { string s = 1; int64 n = 2; }`)
	register("t-key", sr.TypeJSON, `{"type":"object","required":["id"]}`)
	v := visit(t, c.Node(2)).as("node", "n")
	v.expect("/schema?subject=a/b.proto&base=1", `From version 1 to 2: 1 line added, 0 removed .* int64 n = 2;`)
	v.form("/topics/t/produce").submit(`Key {"id":1} JSON Schema, id 5 Value .* Protobuf, id 4`,
		`key={"id":1}`, `value={"n":9007199254740993}`, "value_subject=a/b.proto", "value_message=B")
	v.expect("/topics/t/search?field=n=9007199254740993&field=key:id=1", `1 record found`)
	visit(t, c.Node(1)).as("node", "n").expect("/schemas", `^404 .* kalda.console.schema.registry.url`)

	// Each of these records has 8,192 small items, which take 1.6 MiB as JSON.
	name := strings.Repeat("n", 200)
	register("avro", sr.TypeAvro, `{"type":"array","items":{"type":"enum","name":"E","symbols":["`+name+`"]}}`)
	register("proto", sr.TypeProtobuf, `syntax = "proto3"; message M { repeated M m = 1; int32 `+name+` = 2; }`)
	c.CreateTopic("large", 1, 1)
	c.Produce("large", 0, "\x00\x00\x00\x00\x06\x80\x80\x01"+strings.Repeat("\x00", 8193),
		"\x00\x00\x00\x00\x07\x00"+strings.Repeat("\x0a\x00", 8192))
	v.expect("/topics/large/records", `limit exceeded.*limit exceeded`)

	salary := []sr.SchemaReference{{Name: "S", Subject: "payroll-value", Version: 1}}
	_, err = client.CreateSchema(t.Context(), "t", sr.Schema{Schema: `["S"]`, References: salary})
	check(t, err)
	c.Produce("t", 0, "\x00\x00\x00\x00\x08\x00\x0e")
	alice := visit(t, c.Node(2)).as("alice", "a")
	alice.expect("/topics/t/records", `"salary":7`)
	alice.expect("/schema?subject=payroll-value&version=1", `^200 .*salary`)

	// Each context has its own id 1.
	register(":.staging:pay-value", sr.TypeAvro, salarySchema)
	c.CreateTopic("pay", 1, 1)
	c.Produce("pay", 0, "\x00\x00\x00\x00\x01\x54")
	v.expect("/topics/pay/records", `{"salary":42} Avro, id 1`)
	_, page := v.fetch("/topics/pay/records")
	link := regexp.MustCompile(`href="(schemas\?id=[^"]*)"`).FindStringSubmatch(page)
	if link == nil {
		t.Fatal("no link to the schema in", page)
	}
	v.expect("/"+html.UnescapeString(link[1]), `:.staging:pay-value Avro 1 1 `, "t-value")

	register("staff-value", sr.TypeAvro, `{"type":"record","name":"Staff","fields":[
		{"name":"name","type":"string"},{"name":"age","type":"int"},
		{"name":"marks","type":{"type":"array","items":{"type":"enum","name":"E","symbols":["`+name+`"]}}}]}`)
	checkSearchByField(t, c)
}

// checkSearchByField checks that a search, which decodes only the fields that it tests, shows whole records.
func checkSearchByField(t *testing.T, c *clustertest.Cluster) {
	const prefix = "\x00\x00\x00\x00\x09"
	ada, bob := prefix+"\x06Ada\x48\x00", prefix+"\x06Bob\x50\x00"
	truncated := prefix + "\x06Ada\x48"
	tooLarge := prefix + "\x06Eve\x02\x80\x80\x01" + strings.Repeat("\x00", 8193)
	c.CreateTopic("staff", 1, 1)
	c.Produce("staff", 0, ada, bob, truncated)
	v := visit(t, c.Node(2)).as("node", "n")
	for _, query := range []string{
		"field=name=Ada", "field=age<40", "field=name&field=age=36", "field=name&value=:36", "field=name&field=~36",
	} {
		v.expect("/topics/staff/search?"+query,
			`1 record could not be decoded.* 1 record found.* {"name":"Ada","age":36,"marks":\[\]}`, "Bob")
		v.expect("/topics/staff/download?"+query, `\\"name\\":\\"Ada\\",\\"age\\":36,.* {"warning":`, "Bob")
	}
	// A record that is too large to show as JSON is still found by a small field.
	c.Produce("staff", 0, tooLarge)
	v.expect("/topics/staff/search?field=name=Eve", ` 1 record could not .* 1 record found.*Eve.*limit exceeded`)
	v.expect("/topics/staff/download?field=name=Eve", `"offset":3,.*"value_error":"[^"]*limit exceeded`)
}

func TestOutsideRegistry(t *testing.T) {
	replies := map[string]any{"/subjects": []string{"t-value", "payroll-value"}}
	for id, s := range map[string][2]string{"1": {"t-value", personSchema}, "2": {"payroll-value", salarySchema}} {
		version := map[string]any{"subject": s[0], "version": 1, "id": json.Number(id), "schema": s[1]}
		byID, bySubject := "/schemas/ids/"+id, "/subjects/"+s[0]+"/versions"
		replies[byID], replies[byID+"/subjects"], replies[byID+"/versions"] = map[string]any{"schema": s[1]}, s[:1], []any{version}
		replies[bySubject], replies[bySubject+"/1"], replies[bySubject+"/latest"] = []int{1}, version, version
	}
	replies["/schemas/ids/3/subjects"] = []string{"t-key"}
	replies["/schemas/ids/3"] = json.RawMessage(`{"schema":"[\"P\"]","references":[{"name":"P","subject":"person","version":1}]}`)
	replies["/subjects/person/versions/1"] = map[string]any{"subject": "person", "version": 1, "schema": personSchema}
	var revoked atomic.Bool
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, password, _ := r.BasicAuth(); {
		case user != "console" || password != "hunter2" || revoked.Load():
			w.WriteHeader(http.StatusUnauthorized)
		case replies[r.URL.Path] == nil:
			w.WriteHeader(http.StatusNotFound)
		default:
			json.NewEncoder(w).Encode(replies[r.URL.Path])
		}
	}))
	ca := certtest.NewCA(t)
	stores, err := certs.New(certs.Options{
		KeyStore: ca.Issue("registry", "127.0.0.1"), TrustStore: ca.TrustStore(), ClientAuth: certs.ClientAuthRequired,
	})
	check(t, err)
	server.TLS = stores.ServerConfig()
	server.StartTLS()
	defer server.Close()
	const prefix = "kalda.console.schema.registry."
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1}, enableActions,
		prefix+"url="+server.URL, prefix+"username=console", prefix+"password=hunter2",
		prefix+"ssl.truststore.location="+ca.TrustStore().Path, prefix+"ssl.keystore.location="+ca.Issue("console").Path)
	checkDecoding(t, c)
	c.Produce("t", 0, "\x00\x00\x00\x00\x03\x00\x02\x06Ida")
	visit(t, c.Node(2)).as("alice", "a").expect("/topics/t/records", `"name":"Ida"`)

	v := visit(t, c.Node(2)).as("node", "n")
	v.expect("/brokers/2", prefix+"password hidden", "hunter2")
	revoked.Store(true)
	v.expect("/schemas", `^503 .* 401`, "hunter2")
	server.Close()
	v.expect("/topics/t/records", `^200 .*Ada binary not decoded: .* cannot reach`, "hunter2")
}
