//go:build long

package web_test

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/alloctest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// recordViews are all the ways to a topic's records.
var recordViews = []string{
	"records", "records?value=a", "records?offset=0", "records?single=1&offset=0", "search", "search?value=a", "tail",
	"download",
}

var nextLink = regexp.MustCompile(`rel="next" href="[^"?]*(\?[^"]*)"`)

// next returns the path that a page links to as the next one.
func (v visitor) next(path string) string {
	v.t.Helper()
	_, body := v.fetch(path)
	match := nextLink.FindStringSubmatch(body)
	if match == nil {
		v.t.Fatalf("%s has no next page: %s", path, body)
	}
	path, _, _ = strings.Cut(path, "?")
	return path + html.UnescapeString(match[1])
}

func (v visitor) download(path string) (lines []map[string]any) {
	v.t.Helper()
	_, body := v.fetch(path)
	for line := range strings.Lines(body) {
		var fields map[string]any
		check(v.t, json.Unmarshal([]byte(line), &fields))
		lines = append(lines, fields)
	}
	return lines
}

// This test does not run in parallel, because it counts the allocations of the whole process.
func TestHeadersAreNotDecodedIntoMemory(t *testing.T) {
	c := clustertest.New(t, clustertest.Config{Combined: 1, Properties: consoleProperties})
	c.CreateTopic("t", 1, 1)
	headers := append(make([]kgo.RecordHeader, 400_000), kgo.RecordHeader{Key: "last"})
	check(t, c.Producer().ProduceSync(t.Context(), &kgo.Record{Topic: "t", Headers: headers}).FirstErr())
	v := visit(t, c.Nodes[0])
	for _, path := range []string{"search?header=last", "tail", "records"} {
		var text string
		mib := alloctest.Bytes(func() { text = v.get("/topics/t/" + path) }) >> 20
		// Decoding them all allocates about 80 MiB.
		if mib > 32 || !strings.Contains(text, "399,997 more") {
			t.Errorf("%s allocated %d MiB: %s", path, mib, text)
		}
	}
}

func TestSearch(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 3, 1, "retention.ms=-1")
	var records []*kgo.Record
	for i := range 120 { // A second apart, from 2020-01-01 00:00:00 on.
		records = append(records, &kgo.Record{
			Topic: "t", Partition: int32(i % 3), Timestamp: time.Unix(1577836800+int64(i), 0),
			Key: fmt.Appendf(nil, "k%03d", i), Value: fmt.Appendf(nil, `{"n":[%d]}`, i),
			Headers: []kgo.RecordHeader{{Key: fmt.Sprint("h", i%2), Value: fmt.Appendf(nil, "trace-%03d", i)}},
		})
	}
	check(t, c.Producer().ProduceSync(t.Context(), records...).FirstErr())
	v := visit(t, c.Nodes[0])
	const search = "/topics/t/search?"
	for query, pattern := range map[string]string{
		"":                         `Searching: .* 50 records found.* 2 39 .* k119 .* 1 39 .* k118 .* k070 \S+ h0 trace-070 \d+ B Older Cluster`,
		"key=k007":                 `1 record found.* Read 120 .* no more.* 1 2 .* k007`,
		"value=[11":                `11 records found.* k119 .* k110 .* k011`,
		"key=k11&value=5":          `1 record found.* k115`,
		"header=h1&key=k00":        `5 records found`,
		"header=h0%3Dtrace-00":     `5 records found.* k008`,
		"header=%3Dtrace-00":       `10 records found`,
		"header=h":                 `0 records found.* No records found`,
		"partition=1-2&key=k00":    `6 records found`,
		"partition=2":              `40 records found`,
		"from=2020-01-01+00:01:50": `10 records found.* Read 10 `,
		"from=2020-01-01+00:00:10&to=2020-01-01T00:00:12Z": `3 records found.* Read 3 .* k012 .* k010`,
		"from=1h":                `0 records found.* Read 0 .* no more`,
		"from=x":                 `^400 .* time must look`,
		"from=1h&to=2h":          `^400 .* ends before`,
		"partition=3":            `^400 .* from 0 to 2`,
		"partition=-1":           `^400`,
		"mib=1025":               `^400 .* from 1 to 1024`,
		"before=1.2.3.4":         `^400 .* offsets in this link`,
		"after=zzzzzzzzzzzz.0.0": `50 records found`,
	} {
		v.expect(search+query, pattern)
	}
	for destination, status := range map[string]string{"document": "^200", "image": "^403", "empty": "^403"} {
		other := v
		other.header = http.Header{"Sec-Fetch-Site": {"cross-site"}, "Sec-Fetch-Dest": {destination}}
		other.expect(search, status)
	}
	v.expect(search+"from=7d", `0 records found`)
	if inDays := v.next(search + "to=1d"); !strings.Contains(inDays, "to=20") {
		t.Errorf("the next page is %s; want an absolute time, so that it covers the same range", inDays)
	}
	second := v.next(search)
	v.expect(second, `50 records found.* k069 .* k020`, "k070", "k019")
	v.expect(v.next(second), `20 records found.* no more.* k019 .* k000`, "k020")

	late := &kgo.Record{Topic: "t", Timestamp: time.Unix(1577836800, 0), Value: []byte("delayed")}
	tail := v.next("/topics/t/tail")
	v.expect(tail, `No records found`, "skipped")
	check(t, c.Producer().ProduceSync(t.Context(), late).FirstErr())
	v.expect(tail, `0 40 .* delayed`, "k119", "skipped")
	v.expect(v.next(tail), `No records found`)
	v.expect("/topics/t/tail?after=0.0.0", ` 71 offsets skipped`)
	v.expect("/topics/t/tail?key=k007", `k007`, "k008")
	v.expect(search+"to=2020-01-01&late=1", `2 records found.* delayed`)

	v.expect("/topics/t/records?single=1&offset=0", `Value { "n": \[ 0 \] } .* indented JSON`)
	v.expect("/topics/t/records?single=1&offset=0&raw=1", `Value {"n":\[0\]} `)
}

// One producer's clock runs ahead, so its record ends the range early.
func TestSearchAdmitsThatItSkipsLateRecords(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1, "retention.ms=-1")
	var records []*kgo.Record
	for i, second := range []int64{0, 3600, 1} {
		at := time.Unix(1577836800+second, 0)
		records = append(records, &kgo.Record{Topic: "t", Timestamp: at, Value: fmt.Appendf(nil, "v%d", i)})
	}
	check(t, c.Producer().ProduceSync(t.Context(), records...).FirstErr())
	v := visit(t, c.Nodes[0])
	const path = "/topics/t/records?to=2020-01-01T00:01:00Z"
	v.expect(path, `1 record found.* after the first one that is too new were not read`, "no more")
	_, page := v.fetch(path)
	withLate := html.UnescapeString(firstMatch(t, `id="late" href="([^"]*)"`, page))
	v.expect("/"+withLate, `2 records found.* no more.* v2 .* v0 `, "not read")
	v.expect("/topics/t/records?to=2020-01-02", `3 records found.* no more`, "not read")
}

func TestTailSkipsTheOldRecordsOfAPartitionThatReturns(t *testing.T) {
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 2})
	c.CreateTopic("t", 2, 1)
	c.Produce("t", 0, "old-0")
	c.Produce("t", 1, "old-1")
	staying, leaving := c.Leader("t", 0), c.Leader("t", 1)
	v := visit(t, staying)
	v.expect("/topics/t/tail", `old-1`)
	leaving.Stop()
	tail := v.next(v.next("/topics/t/tail")) // The partition also misses a poll.

	leaving.Start()
	c.Produce("t", 1, "new-1") // It precedes the next poll, as it does while a tail is paused.
	v.expect(tail, `new-1`, "old-0", "old-1")
	tail = v.next(tail)
	if strings.Contains(tail, "opened=") {
		t.Errorf("the next poll is %s; want only offsets, since every partition has answered", tail)
	}
	c.Produce("t", 1, "new-2")
	v.expect(tail, `new-2`, "new-1", "old-1")
	v.expect(tail+"&opened=never", `^400`)
}

func TestLimitOfBytes(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1, "compression.type=uncompressed")
	values := []string{"needle"}
	for range 200 {
		values = append(values, strings.Repeat("x", 30<<10))
	}
	for _, value := range values {
		c.Produce("t", 0, value)
	}
	v, path := visit(t, c.Nodes[0]), "/topics/t/search?mib=1&value=needle"
	v.expect(path, `0 records found.* Stopped at the limit of 1 MiB or 30 s, with 1\d\d offsets left. Continue`)
	for !strings.Contains(v.get(path), "1 record found") {
		path = v.next(path)
	}
	offset, parts := 0.0, 0
	for next := "download?mib=2"; next != ""; parts++ {
		lines := v.download("/topics/t/" + next)
		next = ""
		for _, line := range lines {
			if line["incomplete"] != nil {
				next, _ = line["continue"].(string)
			} else if offset++; line["offset"] != offset-1 {
				t.Fatalf("offset %v, want %v", line["offset"], offset-1)
			}
		}
	}
	if offset != 201 || parts < 2 {
		t.Errorf("%v records in %d downloads", offset, parts)
	}
}

func TestTextStaysText(t *testing.T) {
	const markup = `</code><script>alert("&amp;")</script>` + "\n\u2028"
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1)
	long := strings.Repeat("€", 20_000) // A chunk of the download ends inside a character.
	headers := []kgo.RecordHeader{{Key: markup, Value: []byte(markup)}, {Key: "\xff"}, {}}
	check(t, c.Producer().ProduceSync(t.Context(),
		&kgo.Record{Topic: "t", Key: []byte(markup), Value: fmt.Appendf(nil, "[%q]", markup), Headers: headers},
		&kgo.Record{Topic: "t", Key: []byte{}, Value: []byte("\xff\x00")},
		&kgo.Record{Topic: "t", Value: []byte(long)},
	).FirstErr())
	v := visit(t, c.Nodes[0])
	for _, view := range append(recordViews, "search?key="+url.QueryEscape(markup)) {
		if _, body := v.fetch("/topics/t/" + view); strings.Contains(body, "<script>") || !strings.Contains(body, "alert") {
			t.Errorf("%s: want the markup shown, but escaped, in:\n%s", view, body)
		}
	}
	resp, _ := v.fetch("/topics/t/download")
	h := resp.Header
	if got := h.Get("Content-Type") + h.Get("X-Content-Type-Options") + h.Get("Content-Disposition"); got !=
		`application/x-ndjsonnosniffattachment; filename="t.jsonl"` {
		t.Error(got)
	}
	type object = map[string]any
	got := v.download("/topics/t/download")
	for _, line := range got {
		delete(line, "timestamp")
	}
	want := []object{
		{"partition": 0.0, "offset": 0.0, "key": markup, "value": fmt.Sprintf("[%q]", markup), "headers": []any{
			object{"key": markup, "value": markup}, object{"key_base64": "/w==", "value": nil}, object{"key": "", "value": nil},
		}},
		{"partition": 0.0, "offset": 1.0, "key": "", "value_base64": "/wA=", "headers": []any{}},
		{"partition": 0.0, "offset": 2.0, "key": nil, "value": long, "headers": []any{}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestInternalTopicsAreDecoded(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1)
	producer := c.Producer(kgo.TransactionalID("payments"))
	check(t, producer.BeginTransaction())
	check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("a")}).FirstErr())
	check(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	commit(c, "t", map[string]int64{"billing": 77})
	c.Client(kgo.ShareGroup("queue"), kgo.ConsumeTopics("t"))
	v := visit(t, c.Nodes[0])
	for _, view := range []string{"records", "tail", `search?value="offset":77`} {
		v.expect("/topics/__consumer_offsets/"+view, `"type":"\w+","data":{"group`)
	}
	v.expect(`/topics/__consumer_offsets/search?key="billing"`, `"OffsetCommit".*"topic":"t".*"offset":77`)
	v.expect("/topics/__consumer_offsets/download", `OffsetCommit`)
	v.expect("/topics/__consumer_offsets/download?raw=1", `billing`, "OffsetCommit")
	v.expect("/topics/__transaction_state/search", `"transactionalId":"payments".*"CompleteAbort"`)
	v.expect("/topics/__share_group_state/search", `"ShareSnapshot".*"groupId":"queue"`)
	v.expect("/topics/t/download", `"transactional":true,"producer_id":(\d+),"key".*"note":"abort marker"`)
}

func TestPositionsInARecreatedTopic(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 2, 1)
	c.Produce("t", 0, "a", "b")
	v := visit(t, c.Nodes[0])
	v.expect("/topics/t/tail", `^200 .* b `)
	tail := v.next("/topics/t/tail")
	_, err := c.Admin().DeleteTopic(t.Context(), "t")
	check(t, err)
	v.expect("/topics/t", `^404`)
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "new-0", "new-1", "new-2")
	v.expect(tail, `^200 .*created again.* new-2 .* new-1 .* new-0 `)
	v.expect(v.next(tail), `^200`, "new-", "created again")
	v.expect(strings.Replace(tail, "/tail", "/download", 1), `^410`, "new-")
}
