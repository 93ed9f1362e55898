//go:build processes && unix

package console

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

// startProxy serves a console below a sub-path, and fails the test for a request outside it.
func startProxy(t *testing.T, s server) string {
	const prefix = "/tools/kafka"
	target, err := url.Parse(s.url)
	suite.Must(t, err)
	mux := http.NewServeMux()
	mux.Handle(prefix+"/", http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(target)))
	mux.HandleFunc("/", func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the browser asked for %s", r.URL) })
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	return proxy.URL + prefix + "/"
}

// startSlowMove moves a partition of 3 MB from broker 1 to broker 2 at one byte a second. The throttle
// lets one fetch pass in each window of 11 s, so with fetches of one batch the move takes about an hour.
func startSlowMove(t *testing.T, client *kgo.Client) {
	admin := kadm.NewClient(client)
	throttled := map[string]*string{"follower.replication.throttled.replicas": new("*")}
	_, err := admin.CreateTopic(t.Context(), 1, 1, throttled, "archive")
	suite.Must(t, err)
	moveTo := func(broker int32) {
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("archive", 0, []int32{broker})
		results, err := admin.AlterPartitionAssignments(t.Context(), move)
		suite.Must(t, err)
		suite.Must(t, results.Error())
	}
	moveTo(1)
	eventually(t, func() error {
		moves, err := admin.ListPartitionReassignments(t.Context(), kadm.TopicsSet{"archive": {0: {}}})
		if err == nil && len(moves.Sorted()) > 0 {
			err = errors.New("the empty partition is still moving")
		}
		return err
	})
	for range 300 {
		suite.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "archive", Value: make([]byte, 10_000)}).FirstErr())
	}
	rate := []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: new("1")}}
	_, err = admin.AlterBrokerConfigs(t.Context(), rate, 2)
	suite.Must(t, err)
	moveTo(2)
}

// TestBrowser_Operator uses a phone in India, behind a proxy.
func TestBrowser_Operator(t *testing.T) {
	nodes := startKafka(t, 3, "kalda.console.contents=all", "offsets.topic.num.partitions=1", "replica.fetch.max.bytes=10000",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	client := newClient(t, nodes[0], kgo.ProducerBatchCompression(kgo.NoCompression()))
	first := fillOrders(t, client)
	commit(t, client, "audit", "orders", 0, 7)
	startSlowMove(t, client)
	_, err := kadm.NewClient(client).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:"+markup).Deny("User:eve").
		Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead))
	suite.Must(t, err)
	b, root := startBrowser(t), startProxy(t, nodes[0])
	b.setTimeZone("Asia/Kolkata")
	look := func(name, selector, pattern string) {
		t.Helper()
		b.expect(selector, pattern)
		b.inspect(name)
		b.emulate(360, "light")
		b.inspect(name + "-phone")
		b.emulate(1280, "light")
	}
	b.open(root)
	b.expect("#clock", `^\d\d:\d\d:\d\d UTC\+05:30$`)
	b.expect("header nav", `^Overview Topics Groups Cluster Access$`)
	b.click("Cluster")
	b.expect("#pages", `^Brokers Moves Clients Transactions$`)
	b.click("Moves")
	look("moves", "#moves tbody", `^archive 0 1 2 2.9 MiB [\d.]+ \S+ \d+%$`)
	b.click("Access")
	b.click("ACLs")
	look("acls", "#acls tbody", `^User:`+regexp.QuoteMeta(markup)+` \* ALLOW READ TOPIC ord prefix User:eve \* DENY`)
	b.click("Cluster")
	b.click("Broker")
	b.click("Broker")
	look("brokers", "#brokers tbody", `^3 up .* 2 up .* 1 up `)
	b.click("2")
	look("broker", "main", `^Broker 2 up .* follower.replication.throttled.rate 1 broker, dynamic`)
	b.click("Groups")
	b.click("audit")
	look("group-uncommitted", "#offsets tbody", `^orders 0 7 120 113 .* orders 1 none 120 120 `)
	b.click("orders")
	look("topic-settings", "#settings tbody", `^min.insync.replicas 2 this topic`)

	at := first.Add(33 * time.Minute).In(time.FixedZone("", 5*3600+1800)).Format(time.DateTime)
	b.click("Browse records")
	b.click("Browse by offset")
	b.submit("time", at)
	look("records-local", "#records tbody", `^33 `+at)
	b.click("Older")
	b.click("records")
	b.submit("to", at)
	look("search-local", "#records tbody", `^\d 33 `+at)
	b.click("Older")
	b.expect("#records tbody", `^\d 17 `)
	b.click("Live tail")
	record := &kgo.Record{Topic: "orders", Timestamp: first.Add(33 * time.Minute), Value: []byte("new")}
	suite.Must(t, client.ProduceSync(t.Context(), record).FirstErr())
	b.await("#records tbody", `^0 120 `+at)
}
