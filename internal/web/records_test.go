//go:build long

package web_test

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestPagesOfACompactedTopic(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, "log.cleaner.backoff.ms=50", enableActions)
	c.CreateTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=60000", "min.cleanable.dirty.ratio=0")
	producer, old := c.Producer(), time.Now().Add(-time.Hour)
	var records []*kgo.Record
	for i := range 6000 { // Offsets 99, 199 and so on remain.
		records = append(records, &kgo.Record{Topic: "t", Key: fmt.Append(nil, "k", i/100), Value: []byte("v"), Timestamp: old})
	}
	check(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte("last")}).FirstErr())
	v := visit(t, c.Nodes[0])
	v.expect("/topics/t/records?before=6001", `Size 1,199 .* k11 .* k59 .* last`)
	v.expect("/topics/t/records", `Size 0 6,000 .* last .* k59 .* 1,199 .* k11 `, "k10 ")
	v.expect(v.next("/topics/t/records"), `11 records found.* no more.* k10 .* k0 `, "k11")
	_, page := v.fetch("/topics/t/records?before=6001")
	older := firstMatch(t, `rel="prev" href="\.([^"]*)"`, page)
	v.expect(older, `Size 99 .* k0 .* k10 `, "k11", "Older")

	form := v.form("/topics/t/resend?partition=0&offset=99")
	form.path = "/topics/t/resend?partition=0&offset=98"
	form.submit(`^409 .* no record at offset 98`)
}

func TestRecordsOfAllPartitionsNewestFirst(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 4, 1, "retention.ms=-1")
	v := visit(t, c.Nodes[0])
	const page = "/topics/t/records"
	v.expect(page, `^200 .* Value contains .* From .* 0 records found.* no more.* No records found`, "Older")

	var records []*kgo.Record
	var want []string
	for i := range 120 { // A second apart, from 2020-01-01 00:00:00 on. Partition 0 stays empty.
		key := fmt.Sprintf("k%03d", i)
		want = slices.Insert(want, 0, key)
		records = append(records, &kgo.Record{
			Topic: "t", Partition: int32(1 + i%3), Timestamp: time.Unix(1577836800+int64(i), 0), Key: []byte(key),
		})
	}
	check(t, c.Producer().ProduceSync(t.Context(), records...).FirstErr())
	var got []string
	for path := page; ; path = v.next(path) {
		text := v.get(path)
		got = append(got, regexp.MustCompile(`k\d{3}`).FindAllString(text, -1)...)
		if strings.Contains(text, "no more") || len(got) > len(want) {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages show %v; want %v", got, want)
	}
	for query, pattern := range map[string]string{
		"partition=0":           `0 records found`,
		"partition=2":           `40 records found.* k118 .* k001 `,
		"key=k00&partition=1-2": `Searching: .* 7 records found.* k009 .* k000 `,
		"from=2020-01-01+00:00:10&to=2020-01-01+00:00:12": `3 records found.* k012 .* k010 `,
		// These name a position in one partition, in decimal, and list its records by rising offset.
		"partition=1&offset=38":                `Size 38 .* k114 .* 39 .* k117 `,
		"partition=1&before=10":                `Size 0 .* k000 .* 9 \S+ \S+ k027 null 0 B Cluster`,
		"partition=1&time=2020-01-01+00:01:54": `Size 38 .* k114 .* k117 `,
		"offset=39":                            `Partition 1: .* Size 39 .* k117 `,
	} {
		v.expect(page+"?"+query, pattern)
	}
}

func TestRecordsOfATopicWithTooManyPartitions(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1002, 1)
	c.Produce("t", 999, "in-first-range")
	c.Produce("t", 1001, "in-second-range")
	v := visit(t, c.Nodes[0])
	v.expect("/topics/t/records", `partitions 0-999, out of 1,002. Partitions 1000-1001 .* in-first-range`, "in-second")
	v.expect("/topics/t/records?value=range", `partitions 0-999, out of 1,002.* 1 record found`)
	v.expect("/topics/t/records?partition=1000-1001", `in-second-range`, "in-first")
	v.expect("/topics/t/download", `^400 .* At most 1000 partitions`)
}

func TestRecordsAreReadableAndFound(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1)
	trace := kgo.RecordHeader{Key: "trace", Value: []byte(strings.Repeat("at x\n", 4000) + `Gr\u00fcnde`)}
	check(t, c.Producer().ProduceSync(t.Context(), &kgo.Record{
		Topic: "t", Key: []byte(`{"url":"a\/b"}`), Headers: slices.Repeat([]kgo.RecordHeader{trace}, 20),
		Value: []byte("\x00\x00\x00\x00\x07" + `{"name":"M\u00fcller","items":[{"id":9007199254740993}]}`),
	}).FirstErr())
	c.Produce("t", 0, `{"name":"Other","items":[{"id":9007199254740992}]}`)
	v := visit(t, c.Nodes[0])
	v.expect("/topics/t/records?offset=0&single=1", `fcnde .* first 512 B of .*\\a{"name".* 00000000 00 00`)
	v.expect("/topics/t/download?raw=1&partition=0&after=0&before=1", `"offset":0`, "Other")
	for _, query := range []url.Values{
		{"value": {"Müller"}},
		{"key": {"a/b"}},
		{"header": {"trace=Gründe"}},
		{"field": {"key:url=a/b"}},
		{"field": {"", "name", "items.id=9007199254740993"}},
	} {
		for _, view := range []string{"records", "search", "tail", "download"} {
			v.expect("/topics/t/"+view+"?"+query.Encode(), "fcller", "Other")
		}
	}
	v.expect("/topics/t/search?field=a..b", `^400 .* a name is missing`)
}

func TestNewestRecordsReadLittleOfEachPartition(t *testing.T) {
	const partitions = 100
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", partitions, 1, "retention.ms=-1")
	producer := c.Producer()
	for round := range 50 { // Each round adds one batch to each partition.
		var records []*kgo.Record
		for p := range partitions {
			i := round*partitions + p
			records = append(records, &kgo.Record{
				Topic: "t", Partition: int32(p), Timestamp: time.Unix(1577836800+int64(i), 0), Key: fmt.Appendf(nil, "k%04d", i),
			})
		}
		check(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	}
	v := visit(t, c.Nodes[0])
	v.expect("/topics/t/records", `50 records found.* k4999 .* k4950 `, "k4949")
	read := firstMatch(t, `Read ([\d,]+) `, v.get("/topics/t/records"))
	if n, _ := strconv.Atoi(strings.ReplaceAll(read, ",", "")); n > 1500 {
		t.Errorf("the page read %s records to show 50; want at most 1,500", read)
	}
}
