package doctor

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/daemon"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const about = `Looks for what will go wrong, in a configuration and its data folders (the node may run
or not) and in a running cluster. Changes nothing without --repair or --accept-loss.
Usage: kalda doctor [server.properties | zoo.cfg] [options]
Exit code: 0 all is well (there may be remarks), 1 warnings, 2 errors or a wrong command line.`

func commandSpec() *opt.Spec {
	return &opt.Spec{About: about, Flags: []opt.Flag{
		{
			Name: "bootstrap-server", Short: "b", Arity: opt.Required, Arg: "host:port",
			Help: "A running node to examine too; without a file, examine it alone.",
		},
		{
			Name: "command-config", Arity: opt.Required, Arg: "file",
			Help: "A client's TLS and SASL settings for --bootstrap-server. The default is the node's own.",
		},
		{
			Name: "override", Arity: opt.Required, Arg: "key=value",
			Help: "Replaces one property of the file; repeatable.",
		},
		{Name: "deep", Help: "Verify all batches of the logs, not only those past the recovery points."},
		{
			Name: "repair",
			Help: "Cut a metadata log that is damaged before its end, with which the node doesn't start. What is cut off is kept beside it.",
		},
		{
			Name: "accept-loss",
			Help: "Let a stopped Kafka node start without the data that is reported as missing now. Deletes nothing.",
		},
		{Name: "json", Help: "Write the findings as JSON."},
		{Name: "verbose", Short: "v", Help: "List the checks too, and mark those that passed with ok."},
	}}
}

// Command is `kalda doctor`.
func Command(env *cli.Env, args []string) int {
	spec := commandSpec()
	o, err := spec.Parse(args)
	if err == nil && len(o.Rest) > 1 {
		err = opt.Errorf("One file is expected, not %d", len(o.Rest))
	}
	switch {
	case err != nil:
		env.Usage(spec, err.Error())
		return 2
	case o.Has("help"):
		fmt.Fprintln(env.Out, spec.About)
		spec.WriteHelp(env.Out)
		return 0
	case o.Has("version"):
		fmt.Fprintln(env.Out, cli.VersionLine())
		return 0
	}
	in := &Options{
		Overrides: o.All("override"), Bootstrap: o.Or("bootstrap-server", ""),
		Deep: o.Has("deep"), Repair: o.Has("repair"), AcceptLoss: o.Has("accept-loss"),
	}
	if len(o.Rest) == 1 {
		in.File = o.Rest[0]
	}
	if err := execWithServerFlags(env, in.File, args); err != nil {
		fmt.Fprintln(env.Err, err)
		return 2
	}
	in.Offline = in.File != "" || in.Bootstrap == "" || len(in.Overrides) > 0
	if in.Bootstrap != "" {
		if _, err := kclient.SeedBrokers(in.Bootstrap); err != nil {
			fmt.Fprintln(env.Err, err)
			return 2
		}
	}
	if file := o.Or("command-config", ""); file != "" {
		if in.Client, err = kclient.LoadProps(env.Err, file); err != nil {
			fmt.Fprintln(env.Err, err)
			return 2
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	r := Run(ctx, in)
	if !o.Has("json") {
		r.Text(env.Out, o.Has("verbose"))
	} else if err := r.JSON(env.Out); err != nil {
		fmt.Fprintln(env.Err, err)
		return 2
	}
	return r.ExitCode()
}

// execWithServerFlags restarts the doctor with the flags that zkServer would give to a server. Like zkServer,
// it runs only the scripts of the configuration folder, never those that merely lie beside some file.
func execWithServerFlags(env *cli.Env, file string, args []string) error {
	dir := daemon.ZKConfigDir(env)
	if dir == "" || env.Getenv(daemon.ZKEnvSourcedVariable) != "" || !isZooKeeperConfig(file) ||
		!schema.SameFile(dir, filepath.Dir(file)) {
		return nil
	}
	return daemon.ExecWithZKEnv(dir, append([]string{"doctor"}, args...))
}
