package console

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// This file holds what `kalda produce` and `kalda consume` share. They have no counterpart in Apache Kafka,
// so they need not keep its defaults, messages and exit codes.

const (
	defaultBootstrap = "localhost:9092"
	// serverWaitMillis lets a script start a server and use it on the next line.
	serverWaitMillis = "10000"
)

func connectionFlags() []opt.Flag {
	return []opt.Flag{
		{Name: "topic", Short: "t", Arity: opt.Required, Arg: "topic", Help: "Another way to name the topic."},
		{
			Name: "bootstrap-server", Short: "b", Arity: opt.Required, Arg: "host:port,...",
			Help: "The brokers to ask (default: bootstrap.servers of the properties, or " + defaultBootstrap + ").",
		},
		opt.Value("command-config", "file", "The client's properties, such as those for TLS and SASL."),
		opt.Value("command-property", "name=value", "One property of the client; repeatable."),
	}
}

// invocation is a command line of produce or consume.
type invocation struct {
	*cli.Env
	options *opt.Options
	topic   string
	words   []string // the arguments after the topic
	props   kclient.Props
}

// runShort parses a command line and runs do. defaults are the client's properties unless the user sets them.
func runShort(env *cli.Env, spec *opt.Spec, args []string, defaults kclient.Props,
	do func(*invocation) (int, error),
) int {
	code := 1
	o, err := spec.Parse(args)
	switch {
	case err != nil:
	case o.Has("help"):
		fmt.Fprintf(env.Out, "%s\n\n", spec.About)
		spec.WriteHelp(env.Out)
		return 0
	case o.Has("version"):
		fmt.Fprintln(env.Out, cli.VersionLine())
		return 0
	default:
		in := &invocation{Env: env, options: o, words: o.Rest}
		if err = in.complete(defaults); err == nil {
			code, err = do(in)
		}
	}
	if err == nil {
		return code
	}
	fmt.Fprintf(env.Err, "kalda %s: %v\n", env.Name, err)
	if _, ok := errors.AsType[*opt.Error](err); ok {
		fmt.Fprintf(env.Err, "`kalda help %s` shows the usage.\n", env.Name)
	}
	return 1
}

// complete finds the topic and the client's properties.
func (in *invocation) complete(defaults kclient.Props) (err error) {
	if in.topic, err = in.options.One("topic"); err != nil {
		return err
	}
	if !in.options.Has("topic") && len(in.words) > 0 {
		in.topic, in.words = in.words[0], in.words[1:]
	}
	if in.topic == "" {
		return opt.Errorf("name a topic")
	}
	in.props = make(kclient.Props)
	if file := in.options.Or("command-config", ""); file != "" {
		if in.props, err = kclient.LoadProps(in.Err, file); err != nil {
			return err
		}
	}
	in.props.AddPairs(in.options.All("command-property"))
	for name, value := range defaults {
		in.props[name] = in.props.Get(name, value)
	}
	servers := strings.Join(in.options.All("bootstrap-server"), ",")
	in.props["bootstrap.servers"] = cmp.Or(servers, in.props["bootstrap.servers"], defaultBootstrap)
	_, err = kclient.SeedBrokers(in.props["bootstrap.servers"])
	return err
}

// explainSilence words the outcome of waiting for a bootstrap server.
func (in *invocation) explainSilence(err error) error {
	if !java.IsTimeout(err) {
		return err
	}
	return fmt.Errorf("no broker answers at %s; start one with `kalda`, or name another with --bootstrap-server",
		in.props["bootstrap.servers"])
}

// countRecords counts records in words.
func countRecords(n int64) string {
	if n == 1 {
		return "1 record"
	}
	return fmt.Sprint(n, " records")
}
