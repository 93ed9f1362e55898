package tool

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
)

// wantWords runs a command line, compares the words of its output, and returns its standard error.
func wantWords(t *testing.T, addr, line, want string) string {
	t.Helper()
	out, errs, code := runKalda(t, "", withLongTimeout(line+" -b "+addr)...)
	if got := strings.Join(strings.Fields(out), " "); code != 0 || got != want {
		t.Errorf("%s: exit code %d, %q, %q; want %q", line, code, got, errs, want)
	}
	return errs
}

func createTopicWith(t *testing.T, addr, options string) {
	t.Helper()
	line := "kalda topics --create --topic t --bootstrap-server " + addr + " " + options
	if out, errs, code := runKalda(t, "", strings.Fields(line)...); code != 0 {
		t.Fatal(out, errs)
	}
}

func TestConsume_SelectsAmongTransactionsAndLateRecords(t *testing.T) {
	const epoch = 1700000000000
	addr := startDefaultNode(t)
	createTopicWith(t, addr, "--partitions 3 --config retention.ms=-1")
	wantWords(t, addr, "consume t --to-end", "")
	wantWords(t, addr, "consume t --last 3", "")
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("x"),
		kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	defer client.Close()
	begin := func(partition int32, times ...int64) { // The value is the time.
		check(client.BeginTransaction())
		for _, at := range times {
			r := &kgo.Record{Topic: "t", Partition: partition, Value: fmt.Append(nil, at)}
			r.Timestamp = time.UnixMilli(epoch + at)
			check(client.ProduceSync(t.Context(), r).FirstErr())
		}
	}
	begin(0, 1, 5, 2, 7)
	check(client.EndTransaction(t.Context(), kgo.TryCommit))
	begin(2, 3, 6)
	check(client.EndTransaction(t.Context(), kgo.TryCommit))
	begin(0, 8, 8, 8, 8, 8)
	check(client.EndTransaction(t.Context(), kgo.TryAbort))
	begin(2, 9)

	for _, c := range [][2]string{
		{"--to-end -n 2", "1 5"},
		{"--last 0", ""},
		{"--last 1", "7"},
		{"--last 2", "6 7"},
		{"--last 100", "1 5 2 3 6 7"},
		{"--last 2 --command-property isolation.level=read_uncommitted", "8 9"},
		{"--since 1700000000005 --to-end", "5 7 6"},
		{"--since 1700000000007 -n 1", "7"},
		{"--since 1h --to-end", ""},
		{"--until 1700000000005", "1 3 2"},
		{"--since 1700000000002 --until 1700000000003", "2"},
		{"--until 1700000000005 --last 2", "2 3"},
		{"--to-end -g g -n 3", "1 5 2"},
		{"--to-end -g g", "7 3 6"},
		{"--to-end -g g", ""},
	} {
		wantWords(t, addr, "consume t "+c[0], c[1])
	}
	errs := wantWords(t, addr, "consume t --to-end", "1 5 2 7 3 6")
	if !strings.Contains(errs, "partition 2 is read only up to the open transaction at offset 3") {
		t.Errorf("no warning in %q", errs)
	}
	for line, want := range map[string]string{
		"missing --to-end": "does not exist", "t --last 1 -g g": "with a group",
		"t --since 1h --until 2h": "later than", "t --from-end --to-end": "cannot be used",
	} {
		_, errs, code := runKalda(t, "", withLongTimeout("consume "+line+" -b "+addr)...)
		if code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %q", line, code, errs)
		}
	}
}

func TestConsume_LastCountsWhatCompactionHasLeft(t *testing.T) {
	addr := startNode(t, "127.0.0.1:0", "log.cleaner.backoff.ms=50").Addr("PLAINTEXT").String()
	createTopicWith(t, addr, "--config cleanup.policy=compact --config segment.ms=1 --config min.cleanable.dirty.ratio=0")
	wantWords(t, addr, "produce t --key-separator : a:1 b:2 "+strings.Repeat("c:0 ", 50)+"c:3", "")
	time.Sleep(5 * time.Millisecond) // longer than segment.ms
	wantWords(t, addr, "produce t -k d 4", "")
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if out, _, _ := runKalda(t, "", withLongTimeout("consume t --to-end -b "+addr)...); out == "1\n2\n3\n4\n" {
			break
		}
	}
	wantWords(t, addr, "consume t --last 3", "2 3 4")
}

func TestConsume_ToEndFailsIfUnreadRecordsAreDeleted(t *testing.T) {
	addr := startDefaultNode(t)
	moreThanOneFetch := strings.Repeat(strings.Repeat("x", 900_000)+" ", 6)
	wantWords(t, addr, "produce t "+moreThanOneFetch+"last", "")
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	var errs lockedText
	printed, out := io.Pipe()
	code := make(chan int, 1)
	go func() {
		defer out.Close()
		env := &cli.Env{Out: out, Err: &errs, Getenv: noVariables}
		code <- Dispatch(env, withLongTimeout("consume t --to-end -b "+addr))
	}()
	printed.Read(make([]byte, 1))
	if _, err := admin.DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {At: 6}}}); err != nil {
		t.Error(err)
	}
	rest, _ := io.ReadAll(printed)
	if got := <-code; got != 1 || !strings.HasSuffix(string(rest), "last\n") {
		t.Errorf("exit code %d after %d bytes: %s", got, len(rest), &errs)
	}
}

func TestProduceAndConsume_JSONKeepsBytesHeadersAndNulls(t *testing.T) {
	const records = `{"key":null,"value":"","headers":[]}
{"key":"","value":null,"headers":[{"key":"h","value":null},{"key":"h","value":""}]}
{"key_base64":"/wA=","value":"<é>\r\n\u0000","headers":[{"key":"","value_base64":"gA=="}]}
`
	addr := startDefaultNode(t)
	origin := regexp.MustCompile(`"topic":"\w+","partition":0,"offset":\d,"timestamp":\d{13},`)
	text := records
	for _, topic := range []string{"first", "copy"} {
		if _, errs, code := runKalda(t, text, withLongTimeout("produce --json "+topic+" -b "+addr)...); code != 0 {
			t.Fatal(errs)
		}
		text, _, _ = runKalda(t, "", withLongTimeout("consume --json --last 3 "+topic+" -b "+addr)...)
		if origin.ReplaceAllString(text, "") != records {
			t.Errorf("%s holds:\n%s", topic, text)
		}
	}
}
