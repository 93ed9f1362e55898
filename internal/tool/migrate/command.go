package migrate

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/transport"
)

const about = `Converts a stopped cluster from ZooKeeper mode to KRaft, or back. No records are copied.
Usage: kalda migrate [options] server.properties...
Run it on every host, with the ZooKeeper-mode files of that host's brokers, while ZooKeeper is running.
If it is interrupted, run it again.`

func spec() *opt.Spec {
	return &opt.Spec{About: about, Flags: []opt.Flag{
		opt.Value("to", "mode", "kraft (the default) or zookeeper."),
		{Name: "dry-run", Help: "Check everything and print the steps, but change nothing."},
		opt.Value("controllers", "id@host:port,...", "The brokers that also become controllers. Needed only on the first host, and not if all brokers are on this one."),
		{Name: "dedicated", Help: "The nodes in --controllers are new, and will not be brokers."},
		opt.Value("override", "key=value", "Sets a property in the new configuration files; repeatable."),
		opt.Value("output-dir", "folder", "Write node-ID.properties there instead of NAME.kraft.properties beside each file."),
		opt.Value("secret-from", "server.properties", "The file of a broker on another host, for its password.encoder.secret; repeatable."),
	}}
}

// Command is `kalda migrate`.
func Command(env *cli.Env, args []string) int {
	o, err := spec().Parse(args)
	if err != nil {
		return env.Usage(spec(), err.Error())
	}
	if o.Has("help") {
		fmt.Fprintln(env.Out, about)
		spec().WriteHelp(env.Out)
		return 0
	}
	if code := env.Preamble(spec(), o, args); code >= 0 {
		return code
	}
	if err := checkOptions(o); err != nil {
		return env.Usage(spec(), err.Error())
	}
	err = run(context.Background(), options{
		files: o.Rest, secretFiles: o.All("secret-from"), back: o.Or("to", "") == "zookeeper",
		dryRun: o.Has("dry-run"), controllers: strings.Join(o.All("controllers"), ","),
		dedicated: o.Has("dedicated"), overrides: o.All("override"), outputDir: o.Or("output-dir", ""),
		fs: vfs.OS(), network: transport.OS(), jvmFlags: schema.KafkaFlags(env.Getenv), out: env.Out,
		onRefused: cli.WarnZooKeeperRefused(env.Err),
	})
	if err != nil {
		fmt.Fprintln(env.Err, "kalda migrate:", err)
		return 1
	}
	return 0
}

func checkOptions(o *opt.Options) error {
	switch to := o.Or("to", "kraft"); {
	case len(o.Rest) == 0:
		return opt.Errorf("Name the server.properties of each broker on this host.")
	case to != "kraft" && to != "zookeeper":
		return opt.Errorf("--to must be kraft or zookeeper, not %q.", to)
	case to == "zookeeper" && o.Has("controllers", "dedicated", "override", "output-dir"):
		return opt.Errorf("--controllers, --dedicated, --override and --output-dir apply only with --to kraft.")
	case o.Has("dedicated") && !o.Has("controllers"):
		return opt.Errorf("--dedicated needs --controllers.")
	}
	for _, override := range o.All("override") {
		key, _, ok := strings.Cut(override, "=")
		if !ok {
			return opt.Errorf("--override needs key=value.")
		}
		switch key = strings.TrimSpace(key); key {
		case "log.dir", "log.dirs", "metadata.log.dir", "node.id", "broker.id":
			return opt.Errorf("Set %s in the ZooKeeper-mode file instead: the way back needs it too.", key)
		case "process.roles", "controller.quorum.voters":
			return opt.Errorf("%s follows from --controllers and --dedicated.", key)
		}
	}
	return nil
}
