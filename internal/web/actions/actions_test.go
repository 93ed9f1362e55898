package actions

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

func newGuard(t *testing.T, audience access.Audience) *Guard {
	g, err := NewGuard(audience, []string{"http://Listed.test:80/kafka/"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestAdmit(t *testing.T) {
	const local = "http://127.0.0.1:9404"
	for name, c := range map[string]struct {
		audience          access.Audience
		url, origin, site string
		admitted          bool
	}{
		"off":                       {access.Nobody, local, local, "same-origin", false},
		"own page":                  {access.Loopback, local, local, "same-origin", true},
		"by address, plain HTTP":    {access.Everybody, "http://[::1]:9404", "http://[::1]:9404", "", true},
		"proxy with TLS":            {access.Everybody, local, "https://proxy.test", "same-origin", true},
		"listed proxy":              {access.Everybody, local, "http://listed.test", "", true},
		"not local":                 {access.Loopback, "http://listed.test", "http://listed.test", "", false},
		"another site":              {access.Everybody, local, "https://other.test", "cross-site", false},
		"another site, plain HTTP":  {access.Everybody, local, "https://other.test", "", false},
		"another port":              {access.Everybody, local, "http://127.0.0.1:3000", "", false},
		"another scheme":            {access.Everybody, "https://127.0.0.1", "http://127.0.0.1", "", false},
		"proxy that rewrote Origin": {access.Everybody, local, local, "same-site", false},
		"proxy that removed Origin": {access.Everybody, local, "", "", false},
		"sandboxed frame":           {access.Everybody, local, "null", "", false},
		"rebinding":                 {access.Everybody, "http://other.test", "http://other.test", "", false},
		"rebinding behind a proxy":  {access.Everybody, local, "http://other.test", "same-origin", false},
	} {
		r := httptest.NewRequest(http.MethodPost, c.url+"/new-topic", nil)
		r.RemoteAddr, r.Header = "127.0.0.1:1", http.Header{"Origin": {c.origin}, "Sec-Fetch-Site": {c.site}}
		if err := newGuard(t, c.audience).Admit(r); (err == nil) != c.admitted {
			t.Errorf("%s: Admit() = %v; want success: %t", name, err, c.admitted)
		}
	}
	if _, err := NewGuard(access.Everybody, []string{"kafka1:9404"}, slog.Default()); err == nil {
		t.Error("an origin without a scheme is accepted")
	}
}

func TestAFormThatTimedOutIsNotRunAgain(t *testing.T) {
	g := newGuard(t, access.Everybody)
	var runs atomic.Int32
	submit := func(user, nonce string) {
		r := httptest.NewRequest(http.MethodPost, "/new-topic", nil)
		r.PostForm = url.Values{NonceField: {nonce}}
		o, err := g.Once(r, &access.User{Name: user}, func() (Outcome, error) {
			runs.Add(1)
			return Outcome{}, resultOf(int16(kerr.RequestTimedOut), nil)
		})
		if err == nil || !o.Repeated && !errors.Is(err, kafkaquery.ErrUncertain) {
			t.Errorf("got %v", err)
		}
	}
	var wg sync.WaitGroup
	for range 5 {
		wg.Go(func() { submit("alice", "n") })
		wg.Go(func() { submit("bob", "n") })
	}
	wg.Wait()
	if runs.Load() != 2 {
		t.Errorf("%d runs for two users", runs.Load())
	}
	for i := range maxReceipts {
		submit("alice", fmt.Sprint(i))
	}
	if len(g.receipts) != maxReceipts {
		t.Errorf("%d receipts", len(g.receipts))
	}
}

// franz-go's default for a key is that of Java's producer.
func TestPartitionForAKey(t *testing.T) {
	topic, key := &meta.Topic{Partitions: make([]*meta.Partition, 997)}, []byte{}
	for i := range 50 {
		want := kgo.StickyKeyPartitioner(nil).ForTopic("t").Partition(&kgo.Record{Key: key}, 997)
		if got := partitionFor(topic, key); int(got) != want {
			t.Errorf("key %x: partition %d, want %d", key, got, want)
		}
		key = append(key, byte(i*101))
	}
	topic.Partitions = []*meta.Partition{{Leader: meta.NoNode}, {Leader: 1}, {Leader: meta.NoNode}}
	if got := partitionFor(topic, nil); got != 1 {
		t.Errorf("without a key: partition %d, which is offline", got)
	}
}

func TestNewOffsetsStayWithinTheLog(t *testing.T) {
	for target, want := range map[Target]int64{
		{ToEarliest, 0}: 10, {ToLatest, 0}: 90, {ToTime, 1}: 90, {ToOffset, 0}: 10, {ToOffset, 11}: 11,
		{ToOffset, 91}: 90, {ByShift, -5}: 45, {ByShift, math.MaxInt64}: 90, {ByShift, math.MinInt64}: 10,
	} {
		if got := target.offsetFor(Move{From: 50, Start: 10, End: 90}, -1); got != want {
			t.Errorf("%v: %d, want %d", target, got, want)
		}
	}
}

func TestDataLoss(t *testing.T) {
	for change, warns := range map[[3]string]bool{
		{"retention.ms", "10", "9"}: true, {"retention.ms", "9", "10"}: false, {"retention.ms", "9", "-1"}: false,
		{"retention.bytes", "-1", "+99"}: true, {"retention.bytes", "-1", "0"}: true,
		{"cleanup.policy", "delete", "compact"}: true, {"cleanup.policy", "compact", "compact, delete"}: true,
		{"cleanup.policy", "compact,delete", "delete"}: false, {"max.message.bytes", "9", "1"}: false,
		{"remote.storage.enable", "true", "FALSE"}: true, {"remote.storage.enable", "false", "false"}: false,
		{"unclean.leader.election.enable", "false", "true"}: true,
	} {
		got := DataLoss(map[string]string{change[0]: change[1]}, []Change{{change[0], &change[2]}})
		if (len(got) > 0) != warns {
			t.Errorf("DataLoss(%v) = %q; want a warning: %t", change, got, warns)
		}
	}
	if got := DataLoss(nil, []Change{{"retention.ms", nil}, {"retention.bytes", new("1")}}); len(got) != 2 {
		t.Errorf("for values that are not known: %q", got)
	}
}
