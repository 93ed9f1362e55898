//go:build processes && unix

package console

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kalda/kalda/internal/transport/porttest"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// orderSchema takes further fields.
const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},
	{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"name","type":"string"}]}},
	{"name":"note","type":["null","string"]},
	{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[
		{"name":"sku","type":"string"},{"name":"count","type":"int"}]}}}%s]}`

// avroOrder encodes an order of three items as Confluent's serializer does. Avro's numbers are Go's varints.
func avroOrder(schemaID int, id int64, customer, note string) []byte {
	data := binary.BigEndian.AppendUint32([]byte{0}, uint32(schemaID))
	for _, field := range []any{id, customer, int64(1), note, int64(3), "tea", int64(1), "cup", int64(2), "pot", int64(1), int64(0)} {
		switch field := field.(type) {
		case int64:
			data = binary.AppendVarint(data, field)
		case string:
			data = append(binary.AppendVarint(data, int64(len(field))), field...)
		}
	}
	return data
}

func register(t testing.TB, addr, subject, text string, options ...sr.ClientOpt) (id int) {
	client, err := sr.NewClient(append(options, sr.URLs("http://"+addr))...)
	suite.Must(t, err)
	eventually(t, func() error {
		registered, err := client.CreateSchema(t.Context(), subject, sr.Schema{Schema: text})
		id = registered.ID
		return err
	})
	return id
}

// startWithLogins starts a node whose console needs a login. The test's own clients are anonymous super users.
func startWithLogins(t *testing.T, settings ...string) server {
	k := suite.New(t).NewKafka("node1", launch.Kalda, 1)
	clients := "PLAINTEXT://" + k.Address() + ",USERS://" + porttest.Addr(t)
	settings = append(settings,
		"listeners="+clients+",CONTROLLER://"+k.ControllerAddress(), "advertised.listeners="+clients,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "offsets.topic.replication.factor=1", "super.users=User:ANONYMOUS;User:admin",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
			"user_admin=admin user_alice=alice user_bob=bob;")
	text := launch.StaticQuorum(k) + consoleSettings(k.HTTPAddress()) + strings.Join(settings, "\n")
	suite.Must(t, k.ConfigureKRaft(text), k.Format(), k.Launch())
	node := server{k.Process, k.Address(), "http://" + k.HTTPAddress(), k.ConfigFile}
	awaitReady(t, []server{node})
	return node
}

// logIn opens a new browser, which then remembers the password as it does after its prompt.
func logIn(t *testing.T, node server, user string) *browser {
	b := startBrowser(t)
	b.open(strings.Replace(node.url, "//", "//"+user+":"+user+"@", 1))
	return b
}

func TestBrowser_SchemasAndActions(t *testing.T) {
	registry := porttest.Addr(t)
	node := startWithLogins(t, "kalda.console.actions=loopback", "kalda.schema.registry.listener="+registry)
	client := newClient(t, node)
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(t.Context(), 2, 1, nil, "orders")
	suite.Must(t, err)
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:alice").Topics("*").Groups("billing").Operations(kadm.OpAll),
		kadm.NewACLs().Allow("User:bob").Topics("orders").Operations(kadm.OpRead),
		kadm.NewACLs().Allow("User:bob").Groups("billing").Operations(kadm.OpDescribe),
	} {
		_, err := admin.CreateACLs(t.Context(), acls.AllowHosts().ResourcePatternType(kadm.ACLPatternLiteral))
		suite.Must(t, err)
	}
	login := sr.BasicAuth("admin", "admin")
	id := register(t, registry, "orders-value", fmt.Sprintf(orderSchema, ""), login)
	giftField := fmt.Sprintf(`,{"name":"gift","type":"boolean","default":false,"doc":%q}`, markup)
	register(t, registry, "orders-value", fmt.Sprintf(orderSchema, giftField), login)
	register(t, registry, markup, `"string"`, login)
	var records []*kgo.Record
	for i, name := range []string{"Ada", "Müller", "Grace", "Edsger"} {
		value := avroOrder(id, 1<<53+int64(i), name, "<marquee>")
		records = append(records, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "order-", i), Value: value})
	}
	records[3].Value[4] = 99 // an id that is not registered
	suite.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	commit(t, client, "billing", "orders", 0, 4, 0)

	t.Run("without permission", func(t *testing.T) { checkCannotAct(logIn(t, node, "bob"), node) })
	b := logIn(t, node, "alice")
	findAndResend(b, node)
	b.await("#done", "offset 4 of partition 0")
	b.inspect("resent")
	b.call(http.MethodPost, "/refresh", object{}, nil)
	reader := newClient(t, node, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(4)}}))
	if got := reader.PollFetches(t.Context()).Records(); len(got) != 1 || !bytes.Equal(got[0].Value, records[1].Value) {
		t.Errorf("resent %v", got)
	}

	b.click("Groups")
	b.click("billing")
	b.click("Reset offsets")
	b.choose("option[value=shift]")
	b.submit("value", "-3")
	b.await("#plan tbody", "^orders 0 4 1 repeats 3 0 5 orders 1 0 0 none 0 0$")
	b.inspect("reset-preview")
	b.press("#submit")
	b.await("#done", "2 partitions")
	offsets, err := admin.FetchOffsets(t.Context(), "billing")
	if err != nil || offsets["orders"][0].At != 1 {
		t.Errorf("committed %v: %v", offsets, err)
	}
	checkSchemaPages(b)
	checkTopicForms(b, node)
}

func findAndResend(b *browser, node server) {
	b.open(node.url + "/topics/orders/search")
	b.expect("#records", `Edsger.* not decoded: .*"name":"Ada"`)
	b.inspect("search-decoded")
	b.submit("field", "id=9007199254740993")
	b.await("#records tbody", `^0 1 \S+ \S+ order-1 {"id":9007199254740993,"customer":{"name":"Müller"}\S+ Avro, id 1 \d+ B$`)
	b.inspect("search-field")
	b.click("1")
	b.click("Resend")
	b.inspect("resend")
	b.press("#submit")
}

func checkCannotAct(b *browser, node server) {
	findAndResend(b, node)
	b.await("#error", "You lack the WRITE permission on topic orders")
	b.inspect("resend-refused")
	b.open(node.url + "/group?name=billing")
	b.expect(".heading", "^billing Empty$")
	b.open(node.url + "/group/reset?name=billing&to=earliest")
	b.await("#error", "You lack the READ permission on group billing")
	b.click("Schemas")
	b.await("#subjects tbody", "^orders-value Avro 2 2$")
}

func checkSchemaPages(b *browser) {
	b.click("Schemas")
	b.inspect("subjects")
	b.click(markup)
	b.await("#name", "^"+regexp.QuoteMeta(markup)+"$")
	b.inspect("schema-markup")
	b.click("Schemas")
	b.click("orders-value")
	b.await("#compatibility", "^BACKWARD$")
	b.click("Compare with version 1")
	b.await("#outcome", "6 lines added, 0 removed")
	b.await("#schema", regexp.QuoteMeta(fmt.Sprintf(`"doc": %q`, markup)))
	b.inspect("schema-differences")
}

func checkTopicForms(b *browser, node server) {
	b.open(node.url + "/topics/orders")
	b.click("Produce")
	b.fill("#value", `{"id": 7, "customer": {"name": "Alan"}, "note": null, "items": []`)
	b.press("#submit")
	b.await("#error", "cannot be encoded for orders-value")
	b.inspect("produce")
	b.emulate(390, "dark")
	b.inspect("produce-phone")
	b.emulate(1280, "light")
	b.fill("#value", "}")
	b.press("#submit")
	b.await("#record", `"name": "Alan".* "gift": false } Avro, id 2`)

	b.click("Topics")
	b.click("Create a topic")
	b.inspect("new-topic")
	b.submit("name", "refunds")
	b.click("Change settings")
	b.submit(`"set.retention.ms"`, "60000")
	b.await("#data-loss", "retention.ms changes from 604800000 to 60000")
	b.inspect("settings-warning")
	b.choose("input[name=consent]")
	b.press("#submit")
	b.expect("#settings", "retention.ms 1 minute 60000 this topic")
	b.inspect("settings-saved")
}
