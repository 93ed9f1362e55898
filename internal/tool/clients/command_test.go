package clients

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/tool/cli"
)

type fakeBroker struct {
	report *traffic.Report
	code   kerr.Code
}

func (b fakeBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	resp := &kmsg.DescribeLogDirsResponse{ErrorCode: int16(b.code)}
	if b.report != nil {
		tags.SetJSON(&resp.UnknownTags, tags.Traffic, b.report)
	}
	return resp, nil
}

func TestShow_NamesTheBrokersThatCannotAnswer(t *testing.T) {
	current := fakeBroker{report: &traffic.Report{Clients: []traffic.Client{
		{User: "quiet"},
		{User: "u", ClientID: "a\n\x1b", Connections: 1, BytesIn: 1000, ThrottleMs: 1500},
	}}}
	answer := kafkaquery.AskTraffic(t.Context(), map[meta.NodeID]kmsg.Requestor{
		1: current, 2: current, 3: fakeBroker{}, 4: fakeBroker{code: kerr.ClusterAuthorizationFailed},
	}, traffic.Question{})
	for want, asJSON := range map[string]bool{
		`u a\n\x1b - - 2 0 2.0 kB 0 B 1.5s 0 ... and 1 more`:                       false,
		`broker 3 is not included: it runs Apache Kafka`:                           false,
		`broker 4 is not included: you lack the Describe`:                          false,
		`"bytes_in_per_second":2000,`:                                              true,
		`"topics":[],"partitions":[],"truncated":false,"unanswered":[{"broker":3,`: true,
	} {
		var out strings.Builder
		code := show(&cli.Env{Out: &out, Err: &out}, answer, 1, asJSON)
		withoutSpaces := func(s string) string { return strings.Join(strings.Fields(s), "") }
		if code != 1 || !strings.Contains(withoutSpaces(out.String()), withoutSpaces(want)) {
			t.Errorf("want exit code 1 and %s, got %d:\n%s", want, code, &out)
		}
	}
}

func TestRun_RefusesBadOptions(t *testing.T) {
	for args, want := range map[string]string{
		"--sort size": "--sort must be", "--top=-1": "--top must be", "--user User:": "needs a name", "list": `"list"`,
	} {
		var out strings.Builder
		code := Run(&cli.Env{Out: &out, Err: &out}, strings.Fields(args))
		if code == 0 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit code %d:\n%s", args, code, &out)
		}
	}
}
