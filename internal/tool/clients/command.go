// Package clients is `kalda clients`, which shows the recent traffic of a cluster's clients. It prints what
// kafkaquery.AskTraffic returns.
package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const about = `Shows who is connected, and the busiest topics and partitions. Rates cover the
last 15 seconds. It needs the Describe permission on the cluster, and exits
with 1 if a broker cannot answer, as Apache Kafka's cannot.
Usage: kalda clients [options]`

const (
	defaultTop    = 20
	brokerTimeout = 10 * time.Second // so that one silent broker does not hold back the others' answers
)

// result is the output of --json.
type result struct {
	traffic.Report
	Unanswered []unanswered `json:"unanswered"`
}

type unanswered struct {
	Broker meta.NodeID `json:"broker"`
	Reason string      `json:"reason"`
}

// Run runs `kalda clients`.
func Run(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: about, Flags: []opt.Flag{
		opt.Target("bootstrap-server", "host:port,...", "The brokers to connect to (default: bootstrap.servers in --command-config, or localhost:9092).").WithShort("b"),
		opt.Value("command-config", "file", "Properties file for the client, such as TLS and SASL settings."),
		opt.Value("user", "name", "Show only this user's clients, and no topics."),
		opt.Value("sort", "figure", "One of "+cli.Join(traffic.Orders, ", ")+" (default: bytes)."),
		opt.Value("top", "count", fmt.Sprintf("The rows of each table, or 0 for all (default: %d; with --json, all).", defaultTop)),
		{Name: "json", Help: "Print JSON."},
	}}
	o, err := env.ParseWithArguments(spec, args)
	if err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	switch {
	case o.Has("help"):
		fmt.Fprintln(env.Out, about)
		spec.WriteHelp(env.Out)
		return 0
	case o.Has("version"):
		return env.HandleHelpAndVersion(spec, o, args)
	}
	question, top, err := parseOptions(o)
	if err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	answer, err := ask(env, o, question)
	if err != nil {
		fmt.Fprintln(env.Err, "kalda clients:", err)
		return 1
	}
	if question.User != "" { // Topics are not counted by user.
		answer.Topics = []traffic.Topic{}
		if len(answer.Clients) == 0 && len(unansweredOf(answer)) == 0 {
			env.Warnf("--user: no client is connected as '%s'.", question.User)
		}
	}
	if showsAll := o.Has("json", "user") || top == math.MaxInt; !showsAll {
		if rows := answer.RemoveQuietNodes(); rows > 0 {
			fmt.Fprintf(env.Err, "Not shown: %s of the cluster's own nodes; --top 0 shows all.\n", cli.CountOf(rows, "quiet client"))
		}
	}
	return show(env, answer, top, o.Has("json"))
}

func parseOptions(o *opt.Options) (q traffic.Question, top int, err error) {
	q = traffic.Question{
		Clients: true, Partitions: !o.Has("user"),
		User:  strings.TrimPrefix(o.ValueOr("user", ""), "User:"),
		Order: traffic.Order(o.ValueOr("sort", "bytes")),
	}
	count, err := o.Int("top", defaultTop)
	switch {
	case len(o.Positional) > 0:
		return q, 0, opt.Errorf("Unexpected argument %q.", o.Positional[0])
	case err != nil || count < 0:
		return q, 0, opt.Errorf("--top must be a single integer, 0 or more.")
	case !slices.Contains(traffic.Orders, q.Order):
		return q, 0, opt.Errorf("--sort must be one of %s.", cli.Join(traffic.Orders, ", "))
	case o.Has("user") && q.User == "":
		return q, 0, opt.Errorf("--user needs a name.")
	case count == 0, o.Has("json") && !o.Has("top"):
		return q, math.MaxInt, nil
	}
	return q, count, nil
}

func ask(env *cli.Env, o *opt.Options, q traffic.Question) (answer kafkaquery.Traffic, err error) {
	p, err := kclient.LoadOptionalProps(env.Err, o.ValueOr("command-config", ""))
	if err != nil {
		return answer, err
	}
	bootstrap := o.ValueOr("bootstrap-server", cmp.Or(p["bootstrap.servers"], "localhost:9092"))
	client, err := kclient.ConnectAdmin(env, bootstrap, p)
	if err != nil {
		return answer, err
	}
	defer client.Close()
	ctx, cancel := kclient.APITimeoutContext(p)
	defer cancel()
	ids, err := kclient.BrokerIDs(ctx, client)
	if java.IsTimeout(err) {
		return answer, fmt.Errorf("no broker answers at %s", bootstrap)
	}
	if err != nil {
		return answer, fmt.Errorf("listing the brokers of %s: %w", bootstrap, err)
	}
	if len(ids) == 0 {
		return answer, fmt.Errorf("%s knows of no running broker", bootstrap)
	}
	brokers := map[meta.NodeID]kmsg.Requestor{}
	for _, id := range ids {
		brokers[meta.NodeID(id)] = client.Broker(int(id))
	}
	ctx, cancel = context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	return kafkaquery.AskTraffic(ctx, brokers, q), nil
}

// show prints an answer and what it lacks, and returns the exit code.
func show(env *cli.Env, answer kafkaquery.Traffic, top int, asJSON bool) int {
	missing := unansweredOf(answer)
	var err error
	switch {
	case asJSON:
		err = env.PrintJSON(result{answer.Top(top), missing})
	case len(missing) < len(answer.Outcomes):
		err = printTables(env.Out, &answer.Report, top)
	}
	if err != nil {
		fmt.Fprintln(env.Err, "kalda clients:", err)
		return 1
	}
	if answer.Truncated {
		fmt.Fprintf(env.Err, "Each broker has reported only its first %d clients and partitions.\n", traffic.MaxRows)
	}
	for _, m := range missing {
		fmt.Fprintf(env.Err, "kalda clients: broker %d is not included: %s\n", m.Broker, m.Reason)
	}
	if len(missing) > 0 {
		return 1
	}
	return 0
}

func unansweredOf(answer kafkaquery.Traffic) []unanswered {
	missing := []unanswered{}
	for _, id := range slices.Sorted(maps.Keys(answer.Outcomes)) {
		switch err := answer.Outcomes[id]; {
		case kafkaquery.IsDenial(err):
			missing = append(missing, unanswered{id, "you lack the Describe permission on the cluster"})
		case errors.Is(err, context.DeadlineExceeded):
			missing = append(missing, unanswered{id, "it did not answer in time"})
		case err != nil:
			missing = append(missing, unanswered{id, err.Error()})
		}
	}
	return missing
}
