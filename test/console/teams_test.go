//go:build processes && unix

package console

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	password    = "pw"
)

// startSharedNode starts a node with the users admin, shop and payroll.
func startSharedNode(t *testing.T) server {
	logins := ".plain.sasl.jaas.config=" + plainModule +
		fmt.Sprintf("username=admin password=%s user_admin=%[1]s user_shop=%[1]s user_payroll=%[1]s;", password)
	return startKafka(t, 1, launch.OneReplica, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.controller"+logins, "listener.name.plaintext"+logins, "kalda.console.actions=loopback",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")[0]
}

func loginAs(user string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())
}

// repeat calls step ten times a second, until the test ends.
func repeat(t *testing.T, step func()) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		for t.Context().Err() == nil {
			step()
			time.Sleep(100 * time.Millisecond)
		}
	})
}

// startTeam gives a team rights to the names that begin with its own, a topic, a producer and a group.
func startTeam(t *testing.T, node server, admin *kgo.Client, team string, byteRate float64) {
	ctx, adm, topic := t.Context(), kadm.NewClient(admin), team+"-events"
	_, err := adm.CreateACLs(ctx, kadm.NewACLs().Allow("User:"+team).Topics(team).Groups(team).TransactionalIDs(team).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	suite.Must(t, err)
	_, err = adm.AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: team, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	suite.Must(t, err)
	_, err = adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &team}, {Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: byteRate}},
	}})
	suite.Must(t, err)
	_, err = adm.CreateTopic(ctx, 2, 1, nil, topic)
	suite.Must(t, err)
	commit(t, admin, team+"-readers", topic, 0, 0)
	app := newClient(t, node, loginAs(team), kgo.ClientID(team+"-app"), kgo.SoftwareNameAndVersion(team+"-lib", "1.2"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConsumeTopics(topic), kgo.MaxBufferedRecords(2))
	repeat(t, func() { app.TryProduce(ctx, &kgo.Record{Topic: topic, Partition: 1, Value: make([]byte, 4000)}, nil) })
	repeat(t, func() { app.PollFetches(ctx) })
}

func (b *browser) logIn(user string) {
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	b.call(http.MethodPost, "/goog/cdp/execute", object{"cmd": "Network.enable", "params": object{}}, nil)
	b.call(http.MethodPost, "/goog/cdp/execute",
		object{"cmd": "Network.setExtraHTTPHeaders", "params": object{"headers": object{"Authorization": login}}}, nil)
}

func TestBrowser_Teams(t *testing.T) {
	node := startSharedNode(t)
	admin := newClient(t, node, loginAs("admin"))
	startTeam(t, node, admin, "shop", 1<<20)
	startTeam(t, node, admin, "payroll", 1<<10)
	commit(t, admin, "payroll-readers", "shop-events", 0, 0)
	commit(t, admin, "shop-readers", "payroll-events", 0, 0)
	for _, id := range []string{"shop-checkout", "payroll-run"} {
		producer := newClient(t, node, loginAs("admin"), kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
		suite.Must(t, producer.BeginTransaction())
		both := []*kgo.Record{{Topic: "shop-events"}, {Topic: "payroll-events"}}
		suite.Must(t, producer.ProduceSync(t.Context(), both...).FirstErr())
	}
	denied := kadm.NewClient(newClient(t, node, loginAs("payroll"), kgo.ClientID(markup)))
	repeat(t, func() { denied.CreateTopic(t.Context(), 1, 1, nil, "other") })
	stranger := newClient(t, node, loginAs("stranger"), kgo.ClientID("old-job"))
	repeat(t, func() { stranger.Ping(t.Context()) })

	b := startBrowser(t)
	browseAsAdmin(b, node)
	compareClients(t, node)
	browseAsTeam(b, node)
	crawlAsTeam(t, node)
}

const activeRates = `[\d.]+/s [\d.]+ \w+/s [\d.]+ \w+/s`

func browseAsAdmin(b *browser, node server) {
	b.logIn("admin")
	b.open(node.url + "/clients")
	b.expect("#clients tbody", `^shop shop-app shop-lib 1.2 127.0.0.1 [1-9] `+activeRates+` no `)
	b.expect("#clients", `payroll payroll-app payroll-lib 1.2 127.0.0.1 [1-9] `+activeRates+` [\d.]+ m?s `)
	b.expect("#clients", `payroll `+regexp.QuoteMeta(markup)+` kgo [^_]* TOPIC_AUTHORIZATION_FAILED`)
	b.expect("#clients", `\(not logged in\) old-job [^_]* SASL_AUTHENTICATION_FAILED`)
	b.expect("#busiest-topics tbody", `^shop-events `+activeRates+` payroll-events `)
	b.expect("#busiest-partitions tbody", `^shop-events 1 1 `+activeRates)
	b.inspect("clients")
	b.emulate(360, "dark")
	b.inspect("clients-phone")
	b.emulate(1280, "light")
	b.click("Access")
	b.expect("#users tbody", `^payroll SCRAM-SHA-512 all group payroll\* all topic payroll\* .* shop SCRAM-SHA-512 `)
	b.inspect("users")
	b.click("Show clients")
	b.expect("h1", `^Clients of payroll 2$`)
	b.click("Access")
	b.click("Quotas")
	b.expect("#quotas tbody", `^payroll default producer_byte_rate 1 KiB/s shop default producer_byte_rate 1 MiB/s$`)
	b.inspect("quotas")
	b.click("Who is throttled?")
	b.expect("#clients tbody", `^payroll payroll-app `)
	b.click("Cluster")
	b.click("Transactions")
	b.expect("#transactions tbody", `^shop-checkout Ongoing .* 15 min (\w+-events 1 partition ){2}.* payroll-run Ongoing `)
	b.inspect("transactions")
	b.click("Topics")
	b.click("Bytes in")
	b.expect("#topics tbody", `^shop-events [^/]* `+activeRates+` Browse payroll-events `)
	b.inspect("topics-rates")
}

// compareClients checks that the tool finds the throttled client too.
func compareClients(t *testing.T, node server) {
	file := writeLines(t, t.TempDir()+"/admin.properties", "bootstrap.servers="+node.addr, "security.protocol=SASL_PLAINTEXT",
		"sasl.mechanism=PLAIN", "sasl.jaas.config="+plainModule+"username=admin password="+password+";")
	out := run(t, node.Env.Kalda, "clients", "--command-config", file, "--sort", "throttle", "--top", "1", "--json")
	var report traffic.Report
	suite.Must(t, json.Unmarshal([]byte(out), &report))
	if len(report.Clients) != 1 || report.Clients[0].ClientID != "payroll-app" || len(report.Partitions) != 1 {
		t.Error(out)
	}
}

func browseAsTeam(b *browser, node server) {
	b.logIn("shop")
	b.open(node.url + "/transactions")
	b.expect("nav", `^Overview Topics Groups Transactions$`)
	b.expect("#transactions tbody", `^shop-checkout Ongoing [^-]* 15 min shop-events 1 partition \d+ \d+ 1$`)
	b.click("shop-events")
	b.expect("#partitions", ` 1 in sync [^/]* `+activeRates+` Browse$`)
	b.inspect("topic-few-rights")
}

var (
	linkPattern   = regexp.MustCompile(`<a [^>]*href="(?:\./)?([^":#]*)"`)
	numberPattern = regexp.MustCompile(`\d+`)
)

// crawlAsTeam follows the links that shop is offered, and opens the pages that it is not offered. No
// response may name the other team, not even in its markup.
func crawlAsTeam(t *testing.T, node server) {
	root := strings.Replace(node.url, "//", "//shop:"+password+"@", 1) + "/"
	forbidden := []string{"clients", "clients?user=shop", "users", "quotas", "acls", "brokers", "brokers/1", "moves"}
	forbidden = append(forbidden, "user/rights?name=shop")
	queue := append([]string{"", "health/can-stop", "topics/__consumer_offsets/records"}, forbidden...)
	visited := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		path := queue[0]
		kind := numberPattern.ReplaceAllString(path, "N") // One offset stands for all.
		if visited[kind] || strings.Contains(path, "/tail") || strings.Contains(path, "live=") {
			continue
		}
		visited[kind] = true
		body, err := get(root + path)
		if body == "" || strings.Contains(body, "payroll") {
			t.Errorf("/%s is empty or names the other team: %v\n%s", path, err, body)
		}
		if slices.Contains(forbidden, path) && !strings.Contains(body, "You lack") {
			t.Errorf("/%s is not refused", path)
		}
		for _, link := range linkPattern.FindAllStringSubmatch(body, -1) {
			queue = append(queue, html.UnescapeString(link[1]))
		}
	}
	for _, path := range []string{
		"metrics", "transactions", "group?name=shop-readers", "topics/shop-events/records",
		"topics/shop-events/partitions", "topics/shop-events/delete",
	} {
		if !visited[path] {
			t.Errorf("no link leads to /%s", path)
		}
	}
	t.Logf("visited %d pages", len(visited))
}
