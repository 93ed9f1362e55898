// Package replicacheck is kafka-replica-verification: it reads every replica of some partitions, and reports
// where they differ below the high watermark.
package replicacheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/security/javaregex"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func spec() *opt.Spec {
	return &opt.Spec{
		About: "Checks that all replicas of a set of topics hold the same data, until it is interrupted.",
		Flags: []opt.Flag{
			opt.Values("broker-list", "host:port,...", "REQUIRED: the brokers to connect to."),
			opt.Values("bootstrap-server", "host:port,...", "The same as --broker-list."),
			opt.Value("command-config", "file", "A file of client properties, such as those for TLS and SASL."),
			opt.Value("fetch-size", "bytes", "The maximum amount to fetch per partition in one request (default: 1048576)."),
			opt.Value("max-wait-ms", "ms", "How long a fetch request waits for new records (default: 1000)."),
			opt.Value("report-interval-ms", "ms", "The interval between reports of the maximum lag (default: 30000)."),
			opt.Value("time", "timestamp",
				"The timestamp to start at, -1 for the end or -2 for the beginning (default: -1, or -2 with --once)."),
			opt.Value("topics-include", "Java regex", "A regular expression for the topics to verify (default: .*)."),
			opt.Value("topic-white-list", "Java regex", "Deprecated; use --topics-include."),
			{Name: "once", Help: "Stop at the current end of each partition. Exit with 1 unless everything was verified and matched."},
		},
	}
}

// Run is kafka-replica-verification.
func Run(env *cli.Env, args []string) int {
	o, exitCode := env.ParseArgs(spec(), args)
	if o == nil {
		return exitCode
	}
	v, err := newVerifier(env, o)
	if err != nil {
		return env.PrintUsageError(spec(), err.Error())
	}
	client, err := v.connect(o)
	if err == nil {
		defer client.Close()
		v.admin = kadm.NewClient(client)
		err = v.run(context.Background())
	}
	if err != nil {
		fmt.Fprintln(env.Err, java.Message(err, env.Name))
		return 1
	}
	return 0
}

func (v *verifier) connect(o *opt.Options) (client *kgo.Client, err error) {
	props := kclient.Props{}
	if file := o.ValueOr("command-config", ""); file != "" {
		if props, err = kclient.LoadProps(v.env.Err, file); err != nil {
			return nil, err
		}
	}
	network, err := kclient.LoadSecurity(v.env, props)
	if err != nil {
		return nil, err
	}
	v.brokers = &peer.Pool[int32]{Timeout: v.fetchTimeout(), Client: peer.Config{
		Network: network, ClientID: "replica-verification", Idempotent: true,
		MaxVersions: map[kmsg.Key]int16{kmsg.Fetch: fetchVersion},
	}}
	return kclient.ConnectAdmin(v.env, kclient.BootstrapServers(o), props)
}

func newVerifier(env *cli.Env, o *opt.Options) (*verifier, error) {
	if kclient.BootstrapServers(o) == "" {
		return nil, cmp.Or(o.Require("broker-list"), errors.New("--broker-list is empty"))
	}
	v := &verifier{env: env, once: o.Has("once")}
	start := int64(-1) // In ListOffsets, timestamp -1 is the log's end, and -2 is its start.
	if v.once {        // Starting at the end would leave nothing to check.
		start = -2
	}
	var errs [4]error
	v.fetchSize, errs[0] = o.Int("fetch-size", 1<<20)
	v.maxWaitMs, errs[1] = o.Int("max-wait-ms", 1000)
	v.reportIntervalMs, errs[2] = o.Int64("report-interval-ms", 30000)
	v.startTime, errs[3] = o.Int64("time", start)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	if v.fetchSize < 1 || v.maxWaitMs < 0 || v.startTime < -2 {
		return nil, errors.New("--fetch-size must be at least 1, --max-wait-ms at least 0 and --time at least -2")
	}
	// As in Apache's topic filters, a comma separates alternatives.
	expr := o.ValueOr("topics-include", o.ValueOr("topic-white-list", ".*"))
	topics, err := javaregex.Compile(strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(expr), `"'`))
	if err != nil {
		return nil, fmt.Errorf("%s is an invalid regex: %w", expr, err)
	}
	v.topicPattern = topics
	return v, nil
}
