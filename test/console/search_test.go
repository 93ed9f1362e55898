//go:build processes && unix

package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

func jsonEvent(id int64, customer, note string) []byte {
	return fmt.Appendf(nil, `{"id":%d,"customer":"%s","note":"%s"}`, id, customer, note)
}

// fillMillion writes a million records to the four partitions of topic "events", and returns the size of
// their keys and values. The needle is at offset 30,864 of partition 1.
func fillMillion(
	t testing.TB, client *kgo.Client, padding int, encode func(id int64, customer, note string) []byte,
	needle *kgo.Record,
) (size int64) {
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 4, 1, nil, "events")
	suite.Must(t, err)
	random, note := rand.New(rand.NewPCG(1, 2)), strings.Repeat("lorem ipsum ", padding)[:padding]
	results := kgo.AbortingFirstErrPromise(client)
	for i := range 1_000_000 {
		r := &kgo.Record{
			Key:   fmt.Append(nil, "event-", i),
			Value: encode(int64(i), fmt.Sprintf("%016x", random.Uint64()), note),
		}
		if i == 123_457 {
			r = needle
		}
		r.Topic, r.Partition, size = "events", int32(i%4), size+int64(len(r.Key)+len(r.Value))
		client.Produce(t.Context(), r, results.Promise())
	}
	suite.Must(t, results.Err())
	return size
}

func TestBrowser_Search(t *testing.T) {
	node := startKafka(t, 1)[0]
	client := newClient(t, node)
	text, literal := []byte(markup), regexp.QuoteMeta(markup)
	value := `{"customer":"needle","note":"<img/src=x><marquee><script>alert(1)</script>","items":[1,2]}`
	fillMillion(t, client, 0, jsonEvent, &kgo.Record{
		Key: text, Value: []byte(value), Headers: []kgo.RecordHeader{{Key: markup, Value: text}},
	})
	b := startBrowser(t)
	b.open(node.url + "/topics/events")
	b.click("Browse records")
	b.expect("#outcome", `^50 records found`)
	b.inspect("search-newest")

	b.submit("key", markup)
	for b.match("#outcome", "Stopped at the limit") == nil && b.match("#outcome", "^0 records") == nil {
		b.click("Continue") // A slow machine reaches the limit of time.
	}
	b.await("#records tbody", `^1 30,864 \S+ \S+ `+literal+" "+regexp.QuoteMeta(value)+" "+literal+" "+literal+` \d+ B$`)
	b.await("main", `^events / records .* Search More conditions 1 record found`) // The progress is hidden again.
	b.inspect("search-found")

	file := b.download("Download JSON Lines", "events.jsonl")
	var got struct {
		Partition, Offset int
		Key, Value        string
		Headers           []struct{ Key, Value string }
	}
	suite.Must(t, json.Unmarshal(file, &got)) // It refuses a second line.
	if want := fmt.Sprintf("{1 30864 %s %s [{%[1]s %[1]s}]}", markup, value); fmt.Sprint(got) != want || bytes.ContainsAny(file, "<>") {
		t.Errorf("downloaded %s", file)
	}

	b.click("30,864")
	b.expect("#record", `Value { "customer": "needle", "note": "<img/src=x><marquee><script>.* as indented JSON`)
	b.inspect("record-json")

	b.click("Live tail")
	b.submit("key", "live")
	b.await("#records tbody", `^No records found\.$`)
	rows := "$"
	for i := range int32(2) {
		record := &kgo.Record{Topic: "events", Partition: i, Key: fmt.Append(nil, "live-", i), Value: text}
		suite.Must(t, client.ProduceSync(t.Context(), record).FirstErr())
		rows = fmt.Sprintf(`%d 250,000 \S+ \S+ live-%[1]d %s \d+ B ?%s`, i, literal, rows)
		b.await("#records tbody", "^"+rows)
	}
	b.inspect("tail")
	_, err := kadm.NewClient(client).DeleteTopic(t.Context(), "events")
	suite.Must(t, err)
	b.await("#outcome", `^Stopped: There is no topic events`)
}
