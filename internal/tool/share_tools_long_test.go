//go:build long

package tool

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The events are those of Apache Kafka 4.4.0's tool, which lists acknowledged offsets in any order.
func TestVerifiableShareConsumer(t *testing.T) {
	t.Parallel()
	run := toolsOnNode(t)
	run("console-producer --topic t", "a\nb\nc\n")
	const tool = "verifiable-share-consumer --topic t --group-id g "
	out, _ := run(tool+"--offset-reset-strategy earliest --max-messages 4 --acknowledgement-mode sync "+
		"--ack-pattern renew,accept,reject", "")
	const want = `"name":"startup_complete"}
"name":"offset_reset_strategy_set","offsetResetStrategy":"earliest"}
"name":"records_consumed","count":3,"partitions":[{"topic":"t","partition":0,"count":3,"offsets":[0,1,2]}]}
"name":"offsets_acknowledged","count":3,"partitions":[{"topic":"t","partition":0,"count":3,"offsets":[0,1,2]}],` +
		`"success":true,"ackTypeCounts":{"ACCEPT":1,"REJECT":1,"RENEW":1}}
"name":"records_consumed","count":1,"partitions":[{"topic":"t","partition":0,"count":1,"offsets":[0]}]}
"name":"offsets_acknowledged","count":1,"partitions":[{"topic":"t","partition":0,"count":1,"offsets":[0]}],` +
		`"success":true,"ackTypeCounts":{"ACCEPT":1}}
"name":"shutdown_complete"}
"name":"shutdown_requested"}
`
	if diff := cmp.Diff(want, regexp.MustCompile(`\{"timestamp":\d+,`).ReplaceAllString(out, "")); diff != "" {
		t.Error(diff)
	}
	// The first three records are settled. The next is delivered again after a release, and after a run that
	// ends while it is renewed.
	run("console-producer --topic t", "d\n")
	for _, pattern := range []string{"release", "accept,renew", "accept"} {
		out, _ = run(tool+"--verbose --max-messages 1 --acknowledgement-mode async --ack-pattern "+pattern, "")
		if strings.Count(out, "record_data") != 1 ||
			!strings.Contains(out, `"key":null,"value":"d","topic":"t","partition":0,"offset":3}`) {
			t.Errorf("--ack-pattern %s: want only the record \"d\" at offset 3 in:\n%s", pattern, out)
		}
	}
	if out, _ = run("share-groups --describe --group g", ""); !strings.HasSuffix(out, " 0\n") {
		t.Errorf("the group lags:\n%s", out)
	}
}

func TestShareConsumerPerf(t *testing.T) {
	t.Parallel()
	run := toolsOnNode(t)
	run("console-producer --topic t", strings.Repeat(strings.Repeat("x", 1024)+"\n", 1024))
	run("configs --alter --entity-type groups --entity-name perf-share-consumer "+
		"--add-config share.auto.offset.reset=earliest", "")
	const tool = "share-consumer-perf-test --topic t --date-format yyyy "
	out, _ := run(tool+"--num-records 1024 --threads 2 --show-consumer-stats --timeout 60000 --print-metrics", "")
	want := `^start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms\n` +
		`Share consumer 1 having client id perf-share-consumer-client-1 consumption metrics- \d{4}, .*\n` +
		`Share consumer 2 having client id perf-share-consumer-client-2 consumption metrics- \d{4}, .*\n` +
		`\d{4}, \d{4}, 1\.0000, [\d.]+, [\d.]+, 1024, \d+\n` +
		`(?s:.*)consumer-share-fetch-manager-metrics:records-consumed-total:\S+ +: [1-9]`
	if !regexp.MustCompile(want).MatchString(out) {
		t.Error(out)
	}
	if out, _ = run("share-groups --describe --group perf-share-consumer", ""); !strings.HasSuffix(out, " 0\n") {
		t.Errorf("the group lags:\n%s", out)
	}
	out, _ = run(tool+"--num-records 1 --timeout 300 --hide-header", "")
	want = `^WARNING: Exiting before .* \(300 ms\) .*\n\d{4}, \d{4}, 0\.0000, 0\.0000, 0\.0000, 0, \d+\n$`
	if !regexp.MustCompile(want).MatchString(out) {
		t.Error(out)
	}
}
