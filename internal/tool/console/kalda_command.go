package console

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/registryclient"
)

// This file holds what `kalda produce` and `kalda consume` share. These commands have no counterpart in
// Apache Kafka, so they need not keep the defaults, messages and exit codes of Apache's tools.

const (
	defaultBootstrap = "localhost:9092"
	// serverWait is how long to wait for a broker, so that a script can start one and use it immediately.
	serverWait = 10 * time.Second
)

func serverWaitMillis() string { return fmt.Sprint(serverWait.Milliseconds()) }

func connectionFlags() []opt.Flag {
	return []opt.Flag{
		opt.Value("topic", "topic", "The topic, as an alternative to the TOPIC argument.").WithShort("t"),
		{
			Name: "bootstrap-server", Short: "b", Arity: opt.Required, Arg: "host:port,...", OnRepeat: opt.UseAll,
			Help: "The brokers to connect to (default: the property bootstrap.servers, or " + defaultBootstrap + ").",
		},
		opt.Value("command-config", "file", "A file of client properties, such as those for TLS and SASL."),
		opt.Values("command-property", "name=value", "A client property; repeatable."),
	}
}

// invocation is the parsed command line of `kalda produce` or `kalda consume`.
type invocation struct {
	*cli.Env
	options *opt.Options
	topic   string
	args    []string // the arguments after the topic
	props   kclient.Props
	// filesRegistry is the schema.registry.url of the client file itself, whatever the command line sets.
	filesRegistry string
}

// runKaldaCommand parses the command line and calls do. defaults holds the client properties that apply
// unless the user sets them.
func runKaldaCommand(env *cli.Env, spec *opt.Spec, args []string, defaults kclient.Props,
	do func(*invocation) (int, error),
) int {
	code := 1
	o, err := env.ParseWithArguments(spec, args)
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
		in := &invocation{Env: env, options: o, args: o.Positional}
		if err = in.resolveTopicAndProps(defaults); err == nil {
			code, err = do(in)
		}
	}
	if err == nil {
		return code
	}
	return env.PrintOwnError(err)
}

// resolveTopicAndProps sets in.topic and in.props from the options and the positional arguments.
func (in *invocation) resolveTopicAndProps(defaults kclient.Props) (err error) {
	if in.topic, err = in.options.SingleValue("topic"); err != nil {
		return err
	}
	if !in.options.Has("topic") && len(in.args) > 0 {
		in.topic, in.args = in.args[0], in.args[1:]
	}
	if in.topic == "" {
		return opt.Errorf("a topic is required")
	}
	in.props = make(kclient.Props)
	if file := in.options.ValueOr("command-config", ""); file != "" {
		if in.props, err = kclient.LoadProps(in.Err, file); err != nil {
			return err
		}
	}
	in.filesRegistry = in.props[registryclient.URLKey]
	in.props.AddPairs(in.options.AllValues("command-property"))
	for name, value := range defaults {
		in.props[name] = in.props.Get(name, value)
	}
	servers := strings.Join(in.options.AllValues("bootstrap-server"), ",")
	in.props["bootstrap.servers"] = cmp.Or(servers, in.props["bootstrap.servers"], defaultBootstrap)
	_, err = kclient.ParseBootstrapServers(in.props["bootstrap.servers"])
	return err
}

// property returns the value of a client property that is a single word, in lower case.
func (in *invocation) property(name string) string {
	return strings.ToLower(strings.TrimSpace(in.props[name]))
}

// explainTimeout takes the error from waiting for a bootstrap server. It replaces a timeout with an error
// that tells the user what to do, and returns other errors unchanged.
func (in *invocation) explainTimeout(err error) error {
	if !java.IsTimeout(err) {
		return err
	}
	return fmt.Errorf("no broker answers at %s; start one with `kalda`, or name another with --bootstrap-server",
		in.props["bootstrap.servers"])
}
