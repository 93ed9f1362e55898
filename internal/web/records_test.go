//go:build long

package web_test

import (
	"fmt"
	"net/url"
	"slices"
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
	v.expect("/topics/t/records", `Size 1,199 .* k11 .* k59 .* last`)
	_, page := v.fetch("/topics/t/records")
	older := firstMatch(t, `rel="prev" href="\.([^"]*)"`, page)
	v.expect(older, `Size 99 .* k0 .* k10 `, "k11", "Older")

	form := v.form("/topics/t/resend?partition=0&offset=99")
	form.path = "/topics/t/resend?partition=0&offset=98"
	form.submit(`^409 .* no record at offset 98`)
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
		for _, view := range []string{"search", "tail", "download"} {
			v.expect("/topics/t/"+view+"?"+query.Encode(), "fcller", "Other")
		}
	}
	v.expect("/topics/t/search?field=a..b", `^400 .* a name is missing`)
}
