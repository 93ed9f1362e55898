//go:build processes && unix

package console

import (
	"flag"
	"fmt"
	"math"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

var (
	groupsTool = flag.String("consumer-groups", "", "a kafka-consumer-groups command to use instead of Kalda's")
	warmUp     = flag.Duration("warm-up", 0, "how long traffic fills the charts before the first screenshot")
)

const markup = `"><img/src=x><marquee>&amp;{{.}}#?<script>alert(1)`

// fillOrders writes 120 records to each of three partitions, a minute apart and ending now.
func fillOrders(t *testing.T, client *kgo.Client) (first time.Time) {
	createTopic(t, client, "orders", 3)
	first = time.Now().Add(-2 * time.Hour).Truncate(time.Second)
	var records []*kgo.Record
	for i := range 360 {
		records = append(records, &kgo.Record{
			Topic: "orders", Partition: int32(i % 3), Timestamp: first.Add(time.Duration(i/3) * time.Minute),
			Key: fmt.Append(nil, "order-", i), Value: fmt.Appendf(nil, `{"id":%d,"total":%d.50}`, i, i*37%200),
		})
	}
	suite.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	commit(t, client, "billing", "orders", 0, 100, 113, 120)
	return first
}

// keepBusy runs a producer at a varying rate and two groups, until the test ends.
func keepBusy(t *testing.T, s server) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	ctx, producer := t.Context(), newClient(t, s, kgo.ProducerBatchCompression(kgo.NoCompression()))
	createTopic(t, producer, "page-views", 6)
	wg.Go(func() {
		for step := 0.0; ctx.Err() == nil; step++ {
			for i := range int32(120 + 45*math.Sin(step/70) + 25*math.Sin(step/23)) {
				producer.TryProduce(ctx, &kgo.Record{Topic: "page-views", Partition: i % 6, Value: make([]byte, 200)}, nil)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	for i, group := range []string{"analytics", "search-indexer"} {
		consumer := newClient(t, s, kgo.ConsumerGroup(group), kgo.ConsumeTopics("page-views"),
			kgo.ClientID(group+"-1"), kgo.AutoCommitInterval(time.Duration(1+2*i)*time.Second))
		wg.Go(func() {
			for ctx.Err() == nil {
				consumer.PollFetches(ctx)
			}
		})
	}
}

func TestBrowser_Kafka(t *testing.T) {
	nodes := startKafka(t, 3, "offsets.topic.num.partitions=6")
	client := newClient(t, nodes[0])
	first := fillOrders(t, client)
	keepBusy(t, nodes[0])
	b := startBrowser(t)
	b.open(nodes[0].url + "/group?name=search-indexer")
	b.expect("#graphs", `^Lag, records \d`)
	time.Sleep(*warmUp)
	b.open(nodes[0].url + "/group?name=search-indexer")
	b.inspectWideAndNarrow("group-graphs")
	for _, n := range nodes {
		b.open(n.url + "/topics/page-views")
		b.expect("#graphs", `^Records in [1-9].* Bytes out [1-9].* broker 1 broker 2 broker 3$`)
	}
	b.inspectWideAndNarrow("topic-graphs")

	for _, n := range nodes {
		b.open(n.url)
		b.expect("#brokers", `1 up .* 2 up .* 3 up `)
		b.expect("#quorum", `(\d (leader|follower) \S+ \d+ ?){3}`)
		b.expect(".charts", `Records in [1-9].* Bytes in [1-9].* Bytes out [1-9]`)
		b.expect("#health", `^(Healthy.*|Unhealthy disk-space-low .*)$`)
	}
	b.inspect("overview")
	b.emulate(400, "light")
	b.inspect("overview-narrow")
	b.emulate(1280, "light")
	browseTopics(b, first)
	compareLag(b, nodes)
	browseMarkup(b, client)

	b.open(nodes[0].url)
	suite.Must(t, nodes[2].Signal(syscall.SIGSTOP))
	b.expect("#brokers", `1 up .* 2 up .* 3 (unreachable|down) `)
	b.inspect("overview-paused")
	suite.Must(t, nodes[2].Kill())
	b.emulate(1280, "dark")
	b.expect("#health", `^Unhealthy .*Broker 3 is down.* controller 3 does not .* 16 partitions have replicas that are out of sync`)
	b.expect("#brokers", `1 up .* 2 up .* 3 down `)
	b.inspect("overview-killed")
	b.click("Show")
	b.click("orders")
	b.expect("#partitions", `(\d under-replicated [12] (\d ){3}[12] [12] 0 120 .*){3}`)
	b.inspect("topic-killed")
	compareLag(b, nodes[:2])
}

func browseTopics(b *browser, first time.Time) {
	b.click("Topics")
	b.expect("#topics", `orders in sync 3 3 9 of 9 360 [\d.]+ KiB .* page-views .* __consumer_offsets internal`)
	b.inspect("topics")
	b.submit("q", "ORD")
	b.expect("#topics tbody", `^orders [^a-z]*in sync[^B]*B( 0| [^/]*/s){3} Browse$`)
	b.click("orders")
	b.expect("#partitions", `(\d in sync (\d ){7}0 120 [\d.]+ (Ki)?B( 0| [^/]*/s){3} Browse ?){3}`)
	b.expect("#groups tbody", `^billing Empty classic 0 3 27 2\d min[ \ds]*$`)
	b.inspect("topic")
	b.click("Browse records")
	b.expect("#records tbody", `^(\d 119 \S+ \S+ order-35\d \S+ \d+ B ){3}\d 118 `)
	b.inspect("records")
	b.click("Browse by offset")
	b.expect("#records tbody", `^0 \S+ \S+ order-0 `)
	b.click("Newest")
	b.expect("#records tbody", `^70 .* order-210 .* 119 \S+ \S+ order-357 \S+ \d+ B$`)
	b.inspect("records-by-offset")
	b.click("Older")
	b.expect("#records tbody", `^20 `)
	b.submit("offset", "7")
	b.expect("#records tbody", `^7 \S+ \S+ order-21 `)
	b.click("Newer")
	b.expect("#records tbody", `^57 `)
	at := first.Add(33 * time.Minute).UTC().Format(time.DateTime)
	b.submit("time", at)
	b.expect("#records tbody", `^33 `+at)
	b.submit("time", "yesterday")
	b.expect("#error", `The time must look like`)
	b.inspect("error")
}

// compareLag checks the pages and the metrics against kafka-consumer-groups.
func compareLag(b *browser, nodes []server) {
	tool := []string{nodes[0].Env.Kalda, "consumer-groups"}
	if *groupsTool != "" {
		tool = strings.Fields(*groupsTool)
	}
	out := run(b.t, append(tool, "--bootstrap-server", nodes[0].addr, "--describe", "--group", "billing")...)
	rows := regexp.MustCompile(`billing +orders +(\d+) +(\d+) +(\d+) +(\d+)`).FindAllStringSubmatch(out, -1)
	if len(rows) != 3 {
		b.t.Fatal(out)
	}
	for _, n := range nodes {
		b.open(n.url + "/group?name=billing")
		for _, row := range rows {
			b.expect("#offsets", "orders "+strings.Join(row[1:], " ")+" ")
		}
	}
	for _, row := range rows {
		want := fmt.Sprintf(`kafka_consumergroup_lag{consumergroup="billing",partition=%q,topic="orders"} %s`, row[1], row[4])
		eventually(b.t, func() error {
			if n := strings.Count(strings.Join(scrape(b.t, nodes), ""), want+"\n"); n != 1 {
				return fmt.Errorf("%d nodes report %s", n, want)
			}
			return nil
		})
	}
}

func browseMarkup(b *browser, client *kgo.Client) {
	text, literal := []byte(markup), regexp.QuoteMeta(markup)
	createTopic(b.t, client, "odd", 1)
	suite.Must(b.t, client.ProduceSync(b.t.Context(),
		&kgo.Record{Topic: "odd", Key: text, Value: text, Headers: []kgo.RecordHeader{{Key: markup, Value: text}}},
		&kgo.Record{Topic: "odd", Value: []byte("\x00\xff" + markup)},
		&kgo.Record{Topic: "odd", Key: []byte("a\u202eb"), Value: []byte(strings.Repeat("x", 900<<10))},
	).FirstErr())
	commit(b.t, client, markup, "odd", 0, 0)
	b.click("Groups")
	b.expect("#groups", literal+` Empty classic 0 1 3 `)
	b.inspect("groups")
	b.click("analytics")
	b.expect("#members", `analytics-1 /127.0.0.1 \S+ 6`)
	b.inspect("group")
	b.click("Groups")
	b.submit("q", markup)
	b.inspect("groups-markup")
	b.click(markup)
	b.expect("#name", "^"+literal+"$")
	b.inspect("group-markup")
	b.click("0")
	b.expect("#records", "("+literal+` ){4}.* null \\x00\\xff"><img.* binary .* a\\u202eb x{512} first 512 B of 900 KiB`)
	b.inspect("records-markup")
	b.click("1")
	b.expect("#record", `00000000 00 ff 22 3e .*\|\.\."><img`)
	b.inspect("record")
}

func TestBrowser_ZooKeeper(t *testing.T) {
	servers := startZooKeeper(t, 3)
	name := strings.ReplaceAll(markup, "/", " ")
	for _, path := range []string{"/app", "/app/locks", "/app/" + name} {
		run(t, servers[0].Env.Kalda, "zkCli", "-server", servers[0].addr, "create", path, markup)
	}
	b := startBrowser(t)
	for _, s := range servers {
		b.open(s.url)
		b.expect("#servers", `follower.*follower`)
		b.expect("#servers", `leader`)
		b.expect("main", `^Partly checked .* hlth .* Requests to this server`) // The whitelist lacks that word.
	}
	b.inspect("ensemble")
	b.click("Znodes")
	b.expect("#children", `^app zookeeper$`)
	b.click("app")
	b.expect("#children", "^"+regexp.QuoteMeta(name)+" locks$")
	b.inspect("znodes")
	b.click(name)
	b.expect("h1", regexp.QuoteMeta(name)+"$")
	b.expect("#data", "^"+regexp.QuoteMeta(markup)+"$")
	b.inspect("znode-markup")

	suite.Must(t, servers[0].Kill())
	b.click("Ensemble")
	b.expect("#health", `^Unhealthy .*ZooKeeper server 1 is unreachable`)
	suite.Must(t, servers[1].Kill())
	b.expect("#health", `zookeeper-quorum-lost`)
	b.inspect("ensemble-killed")
}
