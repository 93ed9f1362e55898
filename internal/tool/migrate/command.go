package migrate

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
	"github.com/kalda/kalda/internal/transport"
)

const about = `Converts a stopped cluster from ZooKeeper mode to KRaft, or back. No records are copied.
Usage: kalda migrate [options] server.properties...
Run it on every host, with the ZooKeeper-mode files of that host's brokers, while ZooKeeper is running.
If it is interrupted, run it again.`

func spec() *opt.Spec {
	return &opt.Spec{About: about, Flags: []opt.Flag{
		opt.Value("to", "mode", "The mode to convert to: kraft (the default) or zookeeper."),
		{Name: "dry-run", Help: "Check everything and print the steps, but change nothing."},
		opt.Values("controllers", "id@host:port,...", "The brokers that also become controllers. Required on the first host that you convert, unless that host has all the brokers."),
		{Name: "dedicated", Help: "The nodes in --controllers are new, dedicated controllers, not brokers."},
		opt.Values("override", "key=value", "Set a property in the new configuration files; repeatable."),
		opt.Value("output-dir", "folder", "Write node-ID.properties to this folder, instead of NAME.kraft.properties next to each input file."),
		opt.Values("secret-from", "server.properties", "A copy of the configuration file of a broker on another host. Its password.encoder.secret decrypts that broker's dynamic passwords; repeatable."),
	}}
}

// Command is `kalda migrate`.
func Command(env *cli.Env, args []string) int {
	o, err := env.ParseWithArguments(spec(), args)
	if err != nil {
		return env.PrintUsageError(spec(), err.Error())
	}
	if o.Has("help") {
		fmt.Fprintln(env.Out, about)
		spec().WriteHelp(env.Out)
		return 0
	}
	if code := env.HandleHelpAndVersion(spec(), o, args); code >= 0 {
		return code
	}
	if err := checkOptions(o); err != nil {
		return env.PrintUsageError(spec(), err.Error())
	}
	jvm, err := startscript.KaldaServer.Read(env.Getenv)
	if err != nil {
		fmt.Fprintln(env.Err, "kalda migrate:", err)
		return 1
	}
	err = run(context.Background(), options{
		files: o.Positional, secretFromFiles: o.AllValues("secret-from"),
		rollback: o.ValueOr("to", "") == "zookeeper",
		dryRun:   o.Has("dry-run"), controllersOption: strings.Join(o.AllValues("controllers"), ","),
		dedicated: o.Has("dedicated"), overrides: o.AllValues("override"), outputDir: o.ValueOr("output-dir", ""),
		fs: vfs.OS(), network: transport.OS(), jvmFlags: jvm.Flags(), out: env.Out,
		onRefused: cli.WarnZooKeeperRefused(env.Err), onWaiting: cli.WarnZooKeeperWaiting(env.Err),
	})
	if err != nil {
		fmt.Fprintln(env.Err, "kalda migrate:", err)
		return 1
	}
	return 0
}

func checkOptions(o *opt.Options) error {
	switch to := o.ValueOr("to", "kraft"); {
	case len(o.Positional) == 0:
		return opt.Errorf("Specify the server.properties file of each broker on this host.")
	case to != "kraft" && to != "zookeeper":
		return opt.Errorf("--to must be kraft or zookeeper, not %q.", to)
	case to == "zookeeper" && o.Has("controllers", "dedicated", "override", "output-dir"):
		return opt.Errorf("--controllers, --dedicated, --override and --output-dir apply only with --to kraft.")
	case o.Has("dedicated") && !o.Has("controllers"):
		return opt.Errorf("--dedicated requires --controllers.")
	}
	for _, override := range o.AllValues("override") {
		key, _, ok := strings.Cut(override, "=")
		if !ok {
			return opt.Errorf("--override must have the form key=value.")
		}
		switch key = strings.TrimSpace(key); key {
		case "log.dir", "log.dirs", "metadata.log.dir", "node.id", "broker.id":
			return opt.Errorf("%s cannot be overridden. Set it in the ZooKeeper-mode file, because --to zookeeper needs it too.", key)
		case "process.roles", "controller.quorum.voters":
			return opt.Errorf("%s cannot be overridden. It is derived from --controllers and --dedicated.", key)
		}
	}
	return nil
}
