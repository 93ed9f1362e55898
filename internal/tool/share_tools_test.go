package tool

import (
	"strings"
	"testing"
)

func TestShareTools_Refusals(t *testing.T) {
	const verifiable, perf = "verifiable-share-consumer --topic t --group-id g ", "share-consumer-perf-test "
	for line, want := range map[string]string{
		verifiable + "--ack-pattern accept":                                               "requires --acknowledgement-mode",
		verifiable + "--acknowledgement-mode sync --ack-pattern renew":                    "at least one non-RENEW type",
		verifiable + "--acknowledgement-mode sync --ack-pattern drop":                     "AcknowledgeType.DROP",
		verifiable + "--acknowledgement-mode later":                                       "AcknowledgementMode.LATER",
		perf + "--num-records 1":                                                          `Missing required argument "[topic]"`,
		perf + "--topic t":                                                                "[messages], [num-records]",
		perf + "--topic t --num-records 1 --threads 0":                                    "at least 1",
		perf + "--topic t --messages 1 --command-property isolation.level=read_committed": "cannot be set",
	} {
		_, errs, code := runKalda(t, "", strings.Fields("kalda "+line+" --bootstrap-server 127.0.0.1:1")...)
		if code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: %d %.300q, want 1 %q", line, code, errs, want)
		}
	}
}
