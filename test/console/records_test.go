//go:build processes && unix

package console

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

func (b *browser) inspectBothWidths(name string) {
	b.t.Helper()
	b.emulate(360, "light")
	b.inspect(name + "-360")
	b.emulate(1280, "light")
	b.inspect(name + "-1280")
}

// fillRecords writes 120 orders to partitions 0 to 2, a minute apart. The newest four have odd values.
func fillRecords(t *testing.T, client *kgo.Client) {
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 4, 1, nil, "orders")
	suite.Must(t, err)
	var records []*kgo.Record
	for i := range 120 {
		records = append(records, &kgo.Record{
			Topic: "orders", Partition: int32(i % 3), Timestamp: time.Now().Add(time.Duration(i-120) * time.Minute),
			Key: fmt.Append(nil, "order-", i),
			Value: fmt.Appendf(nil, `{"id":%d,"customer":{"name":"Ada","vip":true},"items":[{"sku":"tea","price":%d.50}],"note":null}`,
				9007199254740993+i, i),
		})
	}
	records[118].Value = fmt.Appendf(nil, `{%q:%[1]q}`, markup)
	records[117].Value = fmt.Appendf(nil, `{"log":%q,"last":"the end"}`, strings.Repeat("a long line ", 60))
	records[116].Value = []byte("[INFO] plain text")
	records[115].Headers = []kgo.RecordHeader{{Key: "trace", Value: []byte("4bf92f35")}}
	suite.Must(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

func TestBrowser_Records(t *testing.T) {
	node := startKafka(t, 1)[0]
	client := newClient(t, node)
	fillRecords(t, client)
	b := startBrowser(t)
	b.open(node.url + "/topics/orders/records")
	b.expect("#records tbody", `^2 39 .* order-119 .* 1 39 .* order-118 .* 0 39 .* order-117 .* order-70 \S+ \d+ B$`)
	b.inspectBothWidths("records-all")
	foldJSON(b)
	checkJSONKeepsItsText(b)

	b.click("Older")
	b.await("#records tbody", `^0 23 \S+ \S+ order-69 `)
	b.click("Newest")
	b.fill("input[name=from]", "30m")
	b.submit("field", "items.price<100")
	b.await("#records tbody", `^0 33 \S+ \S+ order-99 .* order-9\d \S+ \d+ B$`)
	b.inspectBothWidths("records-search")

	b.click("Live tail")
	suite.Must(t, client.ProduceSync(t.Context(),
		&kgo.Record{Topic: "orders", Partition: 3, Value: []byte(`{"items":[{"price":7}]}`)},
		&kgo.Record{Topic: "orders", Partition: 3, Value: []byte(`{"items":[{"price":700}]}`)},
	).FirstErr())
	b.await("#records tbody", `^3 0 \S+ \S+ null {"items":\[{"price":7}\]} \d+ B 0 33 `)
	b.await("#records .json-number", `^7$`)
	b.inspectBothWidths("records-tail")
	b.click("Stop the tail")
	b.click("33")
	b.await("#record .json-tree", `^{ "id": 9007199254741092, "customer": { "name": "Ada",`)
	b.inspectBothWidths("records-one")
}

func foldJSON(b *browser) {
	row := func(n int) string { return fmt.Sprintf("#records tbody tr:nth-child(%d) ", n) }
	var colours int
	b.eval(`const kinds = [".value", ".json-name", ".json-string", ".json-number", ".json-literal"];
		return new Set(kinds.map(kind => getComputedStyle(document.querySelector(kind)).color)).size`, &colours)
	if colours != 5 {
		b.t.Errorf("text, names, strings, numbers and literals have %d colours; want 5", colours)
	}
	b.choose(row(1) + ".fold")
	b.await(row(1)+".json-tree", `^{ "id": 9007199254741112, "customer": { "name": "Ada", "vip": true }, "items": \[ {`)
	b.choose(row(1) + ".json-members .fold")
	b.await(row(1)+".json-tree", `"customer": { ?}, "items"`)
	b.inspectBothWidths("records-unfolded")
	b.emulate(1280, "dark")
	b.inspect("records-unfolded-dark")
	b.emulate(1280, "light")

	b.await(row(3), `first 512 B of`)
	b.choose("#unfold")
	b.await(row(2)+".json-tree", "^"+regexp.QuoteMeta(fmt.Sprintf(`{ %q: %[1]q }`, markup))+"$")
	b.await(row(3)+".record-value", `"last": "the end" }$`)
	b.await(row(4)+".record-value:not(:has(span))", `^\[INFO\] plain text$`)
	b.await(row(50)+".json-tree", `"note": null`)
	b.inspect("records-all-unfolded")
	b.choose("#unfold")
	b.await(row(1)+".record-value", `^{"id":9007199254741112,`)
}

// checkJSONKeepsItsText gives the script damaged and cut JSON. It may refuse a text, but must not change it.
func checkJSONKeepsItsText(b *browser) {
	const pieces = `{}[]",:\ -.e0tn<`
	deep := strings.Repeat("[", 40) + "1,2" + strings.Repeat("]", 40)
	whole := `{"a\"<":[1.50,-2e+9,true,false,null,{},[]], "a\"<":{"\u00fc\\":"x, y"},"deep":` + deep + `}`
	random := rand.New(rand.NewPCG(1, 2))
	var beginnings, damaged []string
	for i := range len(whole) {
		beginnings = append(beginnings, whole[:i+1])
	}
	for range 3000 {
		text := []byte(beginnings[random.IntN(len(whole))])
		for range 3 {
			text[random.IntN(len(text))] = pieces[random.IntN(len(pieces))]
		}
		damaged = append(damaged, string(text))
	}
	input, err := json.Marshal([][]string{beginnings, damaged})
	suite.Must(b.t, err)
	var failed []string
	b.eval(`const [beginnings, damaged] = `+string(input)+`;
		const packed = text => text.replace(/\s/g, "");
		const isKept = (text, tokens) =>
			jsonLine(tokens).textContent === text && packed(jsonTree(tokens).textContent) === packed(text);
		const changed = [...beginnings, ...damaged].filter(text => {
			const tokens = jsonTokens(text, true);
			return tokens && !isKept(text, tokens);
		});
		return [...changed, ...beginnings.filter(text => !jsonTokens(text, true))]`, &failed)
	if len(failed) > 0 {
		b.t.Errorf("the script changed or refused %d texts, such as %s; want none", len(failed), failed[0])
	}
}
