package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// asked is the answer to req.
func asked[T kmsg.Response](t *testing.T, r *rig, req kmsg.Request) T {
	t.Helper()
	resp, err := ask[T](r, req)
	must(t, err)
	return resp
}

// ended makes four transactional ids: committed, aborted, open and empty.
func ended(t *testing.T, r *rig) (open *tx) {
	t.Helper()
	committed, aborted := &tx{r: r, id: "p-committed", v2: true}, &tx{r: r, id: "p-aborted", v2: true}
	open, empty := &tx{r: r, id: "p-open", v2: true}, &tx{r: r, id: "p-empty", v2: true}
	must(t, r.create("a", 2))
	for _, x := range []*tx{committed, aborted, open, empty} {
		must(t, x.init(time.Minute))
	}
	must(t, committed.send("a", 0, "1"), committed.end(true), aborted.send("a", 0, "2"), aborted.end(false))
	must(t, open.send("a", 0, "3"), open.send("a", 0, "4"))
	await(t, "the ends", func() bool {
		return len(listed(t, r, func(q *kmsg.ListTransactionsRequest) {
			q.StateFilters = []string{"CompleteCommit", "CompleteAbort"}
		})) == 2
	})
	return open
}

// listed is ListTransactions' answer as text.
func listed(t *testing.T, r *rig, with func(*kmsg.ListTransactionsRequest)) (out []string) {
	t.Helper()
	req := kmsg.NewPtrListTransactionsRequest()
	req.Version = 2
	with(req)
	resp := asked[*kmsg.ListTransactionsResponse](t, r, req)
	if resp.ErrorCode != 0 {
		return []string{kerr.Code(resp.ErrorCode).String()}
	}
	for _, x := range resp.TransactionStates {
		out = append(out, fmt.Sprintf("%s:%s", strings.TrimPrefix(x.TransactionalID, "p-"), x.TransactionState))
	}
	slices.Sort(out)
	for _, x := range resp.UnknownStateFilters {
		out = append(out, "?"+x)
	}
	return out
}

// What Apache 4.4.0 answers to the same requests in the same state.
func TestTxn_Listed(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	defer r.end()
	open := ended(t, r)
	all := "aborted:CompleteAbort committed:CompleteCommit empty:Empty open:Ongoing"
	type filter = *kmsg.ListTransactionsRequest
	pattern := func(s string) func(filter) { return func(q filter) { q.TransactionalIDPattern = &s } }
	for _, k := range []struct {
		name string
		with func(filter)
		want string
	}{
		{"all", func(filter) {}, all},
		{"states", func(q filter) {
			q.StateFilters = []string{"Ongoing", "ongoing", "Empty", "foo", "Dead", "PrepareEpochFence", "foo"}
		}, "empty:Empty open:Ongoing ?ongoing ?foo"},
		{"no state that exists", func(q filter) { q.StateFilters = []string{"foo"} }, "?foo"},
		{"producers", func(q filter) { q.ProducerIDFilters = []int64{open.pid, 99999} }, "open:Ongoing"},
		{"any duration", func(q filter) { q.DurationFilterMillis = -7 }, all},
		{"long", func(q filter) { q.DurationFilterMillis = 100_000 }, "empty:Empty"},
		{"too long for a time", func(q filter) { q.DurationFilterMillis = 1<<63 - 1 }, ""},
		{"no pattern", pattern(""), all},
		{"whole names", pattern("p-o"), ""},
		{"alternatives", pattern("a|p-open"), "open:Ongoing"},
		{"flags", pattern("(?i)P-E.*"), "empty:Empty"},
		{"a quotation without an end", pattern(`\Qp-open`), "open:Ongoing"},
		{"bad pattern", pattern("("), "INVALID_REGULAR_EXPRESSION"},
		{"unbalanced", pattern("p)|(p"), "INVALID_REGULAR_EXPRESSION"},
		{"Java's own", pattern("p-(?=o).*"), "INVALID_REGULAR_EXPRESSION"},
	} {
		if got := strings.Join(listed(t, r, k.with), " "); got != k.want {
			t.Errorf("%s: %q, want %q", k.name, got, k.want)
		}
	}
}

func TestTxn_Described(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	defer r.end()
	open := ended(t, r)
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{"p-open", "p-committed", "p-empty", "nope", "", "p-open"}
	got := asked[*kmsg.DescribeTransactionsResponse](t, r, req).TransactionStates
	var text []string
	for _, x := range got {
		topics, err := json.Marshal(x.Topics)
		must(t, err)
		began := x.StartTimestamp
		if began > 0 {
			began = 1
		}
		text = append(text, fmt.Sprintf("%s %d %s %d %d %d %s", x.TransactionalID, x.ErrorCode, x.State, x.TimeoutMillis,
			began, x.ProducerEpoch, topics))
	}
	topics := `[{"Topic":"a","Partitions":[0],"UnknownTags":{}}]`
	want := []string{
		"p-open 0 Ongoing 60000 1 0 " + topics, "p-committed 0 CompleteCommit 60000 1 1 null",
		"p-empty 0 Empty 60000 -1 0 null", "nope 105  0 0 0 null", " 42  0 0 0 null", "p-open 0 Ongoing 60000 1 0 " + topics,
	}
	if !slices.Equal(text, want) || got[0].ProducerID != open.pid {
		t.Errorf("%s\nwant\n%s", strings.Join(text, "\n"), strings.Join(want, "\n"))
	}
}

func TestTxn_ProducersDescribed(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	defer r.end()
	ended(t, r)
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, topic := range []string{"a", "nope", ""} {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: []int32{0, 1, 2, -1}})
	}
	var text []string
	for _, topic := range asked[*kmsg.DescribeProducersResponse](t, r, req).Topics {
		for _, p := range topic.Partitions {
			line := fmt.Sprintf("%s-%d %d", topic.Topic, p.Partition, p.ErrorCode)
			if p.ErrorMessage != nil {
				line += " " + *p.ErrorMessage
			}
			for _, x := range p.ActiveProducers {
				line += fmt.Sprintf(" (epoch %d, last %d, coordinator %d, open at %d)", x.ProducerEpoch, x.LastSequence,
					x.CoordinatorEpoch, x.CurrentTxnStartOffset)
				if time.Since(time.UnixMilli(x.LastTimestamp)).Abs() > time.Minute {
					t.Errorf("last at %d", x.LastTimestamp)
				}
			}
			text = append(text, line)
		}
	}
	elsewhere, noName := " 3 This server does not host this topic-partition.", " 17 Topic name is invalid: the empty string is not allowed"
	want := []string{
		"a-0 0 (epoch 1, last -1, coordinator 0, open at -1) (epoch 1, last -1, coordinator 0, open at -1) " +
			"(epoch 0, last 1, coordinator -1, open at 4)",
		"a-1 0", "a-2 3", "a--1 3",
		"nope-0" + elsewhere, "nope-1" + elsewhere, "nope-2" + elsewhere, "nope--1" + elsewhere,
		"-0" + noName, "-1" + noName, "-2" + noName, "--1" + noName,
	}
	if !slices.Equal(text, want) {
		t.Errorf("%s\nwant\n%s", strings.Join(text, "\n"), strings.Join(want, "\n"))
	}
}

// Two-phase commit came with version 6 of InitProducerId, which Apache 4.4 doesn't offer: who sends it all the
// same loses the connection, and the log says why. The key that would allow it changes nothing.
func TestTxn_NoTwoPhases(t *testing.T) {
	r := mustBoot(t, emptyDisk(t), "transaction.two.phase.commit.enable=true")
	defer r.end()
	x := &tx{r: r, id: "x"}
	must(t, x.init(time.Minute))
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 6, &x.id, -1, -1
	if _, err := ask[*kmsg.InitProducerIDResponse](r, req); !errors.Is(err, io.EOF) {
		t.Errorf("%v, want the end of the connection", err)
	}
	if said := "InitProducerID v6 is not supported"; !strings.Contains(r.log.String(), said) {
		t.Errorf("the log doesn't say %q", said)
	}
}
