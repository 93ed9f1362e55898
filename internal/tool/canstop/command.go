// Package canstop is `kalda can-stop`, which says whether a cluster can do without a node. Package
// core/canstop makes its decision.
package canstop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/core/canstop"
	"github.com/kalda/kalda/internal/query/stopquery"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zkclient"
)

const about = `Exits with 0 if stopping a node now keeps the quorum and every partition's
min.insync.replicas. Otherwise it says why, and exits with 1. What has no
redundancy by design is named, and does not block. NODE is a node.id or a myid.
Before a restart, add --restart: the node must then also be able to start again.
Usage: kalda can-stop NODE [options]`

const (
	defaultWaitSeconds = 600
	maxWaitSeconds     = 1_000_000
	retryInterval      = time.Second
)

// question observes the cluster anew on each call.
type question func(context.Context) canstop.Verdict

// Run runs `kalda can-stop`.
func Run(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: about, Flags: []opt.Flag{
		opt.Target("bootstrap-server", "host:port,...", "The brokers to connect to (default: bootstrap.servers in --command-config)."),
		opt.Target("zookeeper", "host:port,...", "Ask about a server of this ZooKeeper ensemble instead."),
		opt.Value("command-config", "file", "Properties file for the Kafka or ZooKeeper client, such as TLS and SASL settings."),
		{Name: "restart", Help: "Also say no if the node reports that its files would not start it again. With --strict, also if it does not report."},
		{Name: "wait", Help: "Ask again until the node can stop."},
		opt.Value("timeout", "seconds", fmt.Sprintf("With --wait: when to give up (default: %d).", defaultWaitSeconds)),
	}}
	o, err := env.ParseWithArguments(spec, args)
	if err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	if o.Has("help") {
		fmt.Fprintln(env.Out, about)
		spec.WriteHelp(env.Out)
		return 0
	}
	if code := env.HandleHelpAndVersion(spec, o, args); code >= 0 {
		return code
	}
	node, wait, err := parseArguments(o)
	if err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	prepare := kafkaQuestion
	if o.Has("zookeeper") {
		prepare = zooKeeperQuestion
	}
	ask, err := prepare(env, o, node)
	if err != nil {
		fmt.Fprintln(env.Err, "kalda can-stop:", err)
		return 1
	}
	if o.Has("restart") {
		askOnce := ask
		ask = func(ctx context.Context) canstop.Verdict {
			return stopquery.AskForRestart(ctx, askOnce, env.Strict())
		}
	}
	return askUntil(env, ask, time.Now().Add(wait))
}

func parseArguments(o *opt.Options) (node int32, wait time.Duration, err error) {
	if len(o.Positional) != 1 {
		return 0, 0, opt.Errorf("Specify the ID of exactly one node.")
	}
	id, err := strconv.ParseInt(o.Positional[0], 10, 32)
	if err != nil || id < 0 {
		return 0, 0, opt.Errorf("%q is not a valid node ID.", o.Positional[0])
	}
	seconds, err := o.Int("timeout", defaultWaitSeconds)
	switch {
	case err != nil || seconds < 1 || seconds > maxWaitSeconds:
		return 0, 0, opt.Errorf("--timeout must be a single integer between 1 and %d.", maxWaitSeconds)
	case o.Has("wait"):
		wait = time.Duration(seconds) * time.Second
	case o.Has("timeout"):
		return 0, 0, opt.Errorf("--timeout needs --wait.")
	}
	return int32(id), wait, o.RejectWith("zookeeper", "bootstrap-server")
}

// askUntil prints the last verdict and returns the exit code. Earlier verdicts go to standard error.
func askUntil(env *cli.Env, ask question, deadline time.Time) int {
	var shown string
	for {
		v := ask(context.Background())
		text := v.Text(func(string) bool { return true }) // The brokers have applied the user's ACLs.
		switch {
		case v.CanStop():
			for _, remark := range v.Remarks {
				fmt.Fprintln(env.Err, "Warning:", remark)
			}
			fmt.Fprintln(env.Out, text)
			return 0
		case v.Final || !time.Now().Before(deadline):
			fmt.Fprintln(env.Out, text)
			return 1
		case text != shown:
			fmt.Fprintln(env.Err, "Waiting.", text)
			shown = text
		}
		time.Sleep(retryInterval)
	}
}

func kafkaQuestion(env *cli.Env, o *opt.Options, node int32) (question, error) {
	p, err := kclient.LoadOptionalProps(env.Err, o.ValueOr("command-config", ""))
	if err != nil {
		return nil, err
	}
	bootstrap := o.ValueOr("bootstrap-server", p["bootstrap.servers"])
	if bootstrap == "" {
		return nil, errors.New("give --bootstrap-server, --zookeeper, or a --command-config with bootstrap.servers")
	}
	servers, err := kclient.ParseBootstrapServers(bootstrap)
	if err != nil {
		return nil, err
	}
	security, err := kclient.LoadSecurity(env, p)
	if err != nil {
		return nil, err
	}
	security.Network = transport.NewAddressRotator(security.Network)
	return func(ctx context.Context) canstop.Verdict {
		v := stopquery.Cluster{Network: security, Bootstrap: servers}.Ask(ctx, node)
		if len(servers) > 1 { // The first server's list of brokers may be out of date.
			servers = slices.Concat(servers[1:], servers[:1])
		}
		return v
	}, nil
}

func zooKeeperQuestion(env *cli.Env, o *opt.Options, node int32) (question, error) {
	servers, _ := zkclient.ParseConnectString(o.ValueOr("zookeeper", ""))
	if len(servers) == 0 {
		return nil, errors.New("--zookeeper names no server")
	}
	jvm, err := startscript.KafkaTool.Read(env.Getenv)
	if err != nil {
		return nil, err
	}
	file := o.ValueOr("command-config", "")
	settings, err := zkclient.ReadClientFile(file)
	if err != nil {
		return nil, err
	}
	if len(settings) > 0 && !zkclient.HasClientSettings(settings) {
		env.Warnf("%s is not used: none of its keys is for ZooKeeper's client.", file)
	}
	security, err := zkclient.LoadSecurity(jvm.Properties(), settings, nil)
	if err != nil {
		return nil, err
	}
	ensemble := stopquery.Ensemble{Network: env.Network, Security: security, Servers: servers}
	return func(ctx context.Context) canstop.Verdict { return ensemble.Ask(ctx, int64(node)) }, nil
}
