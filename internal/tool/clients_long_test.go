//go:build long

package tool

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each tool's clients have the effective settings that Apache Kafka 4.4.0 logs for the same command line.
// test/tools/ClientSettings.java recorded those that differ from the defaults, which kclient compares.
func TestClientSettings_AsApache(t *testing.T) {
	t.Parallel()
	golden, err := os.ReadFile("testdata/client-settings.txt")
	if err != nil {
		t.Fatal(err)
	}
	run, number := toolsOnNode(t), regexp.MustCompile(`\d+`)
	for _, entry := range strings.Split(string(golden), "$ ")[1:] {
		command, settings, _ := strings.Cut(entry, "\n")
		want := slices.Collect(strings.Lines(settings))
		if strings.Contains(command, "compression.type=lz4") {
			// On purpose: Apache's console producer overwrites the user's property with its flag's default.
			want = append(want, "producer compression.type=lz4\n")
		}
		_, errs := run("run-class "+command, "")
		var got []string
		for line := range strings.Lines(errs) {
			if strings.Contains(line, ".id=") {
				line = number.ReplaceAllString(line, "N")
			}
			if setting, ok := strings.CutPrefix(line, "INFO "); ok {
				got = append(got, setting)
			}
		}
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", command, got, want)
		}
	}
}

// Every line that the topic can hold is stored in order, and only the others fail.
func TestConsoleProducer_BatchesFitTheTopic(t *testing.T) {
	t.Parallel()
	run := toolsOnNode(t)
	for i, c := range []struct {
		limit, long int
		flags       string
	}{
		{262144, 100, ""},
		{262144, 200000, ""},
		{262144, 300000, ""},
		{262144, 200000, "--request-required-acks 0"},
		{4000, 5000, ""},
	} {
		topic := fmt.Sprint(" --topic t", i, " ")
		run(fmt.Sprint("topics --create", topic, "--config max.message.bytes=", c.limit), "")
		var short strings.Builder
		for n := range 3000 {
			fmt.Fprintf(&short, "%100d\n", n)
		}
		input := short.String() + strings.Repeat("x", c.long) + "\n" + short.String()
		want, failures := input, 0
		if c.long > c.limit {
			want, failures = short.String()+short.String(), 1
		}
		if _, errs := run("console-producer"+topic+c.flags, input); strings.Count(errs, "ERROR") != failures {
			t.Fatalf("%+v: want %d errors from console-producer, which printed:\n%.900s", c, failures, errs)
		}
		read := fmt.Sprint("--partition 0 --offset 0 --timeout-ms 60000 --max-messages ", 6001-failures)
		if got, _ := run("console-consumer"+topic+read, ""); got != want {
			t.Errorf("%+v: read %d bytes, want %d in order", c, len(got), len(want))
		}
	}
	if out, _ := run("verifiable-producer --topic t0 --max-messages 2 --message-create-time 1000", ""); !strings.Contains(out, `"acked":2`) {
		t.Errorf("records with old timestamps expired: %s", out)
	}
}

// A run commits its position even if it prints nothing, and nothing beyond what it printed.
func TestConsoleConsumer_CommitsItsPosition(t *testing.T) {
	t.Parallel()
	run := toolsOnNode(t)
	const consume = "console-consumer --topic t --group g --timeout-ms "
	consumeUntilCommitted := func(offset string) {
		t.Helper()
		for ms := 300; ms < 60000; ms *= 2 { // a slow machine needs longer to join
			run(fmt.Sprint(consume, ms), "")
			out, _ := run("consumer-groups --describe --group g", "")
			if strings.Contains(strings.Join(strings.Fields(out), " "), "g t 0 "+offset+" ") {
				return
			}
		}
		t.Fatalf("offset %s was not committed", offset)
	}
	run("console-producer --topic t", "old\n")
	consumeUntilCommitted("1")
	run("console-producer --topic t", "a\rb\r\nc\nd")
	for _, want := range []string{"a\n", "b\n"} {
		if got, _ := run(consume+"60000 --max-messages 1", ""); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	// An offset that is out of range is reset, and a transaction marker leaves no lag.
	run("delete-records --offset-json-file "+writeDeletionPlan(t, `{"topic":"t","partition":0,"offset":4}`), "")
	consumeUntilCommitted("5")
	run("producer-perf-test --topic t --num-records 1 --record-size 1 --throughput 0.5 --transactional-id x", "")
	consumeUntilCommitted("7")
}
