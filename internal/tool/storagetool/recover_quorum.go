package storagetool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/doctor"
	"github.com/kalda/kalda/internal/tool/opt"
)

const recoverQuorumAbout = `Rebuilds a metadata quorum that has permanently lost its majority, or was restored
from a backup. This controller becomes the only voter. It continues the newest log among its own metadata
log and the logs given with --from. Its previous log is kept under another name.
Run this on one controller, while all nodes are stopped.
Usage: kalda recover-quorum server.properties [options]`

// maxListedNames bounds the printed lists of topics and folders that the rebuilt metadata lacks.
const maxListedNames = 20

func recoverQuorumSpec() *opt.Spec {
	return &opt.Spec{About: recoverQuorumAbout, Flags: []opt.Flag{
		{Name: "dry-run", Help: "Show the metadata logs and what may be lost, without changing anything. Also works on a broker."},
		opt.Values("from", "directory", "A copy of another controller's or a broker's metadata directory, with meta.properties and "+storage.MetadataFolder+"; repeatable."),
		{Name: "ignore-own-log", Help: "Choose only among the logs given with --from, and ignore this node's own."},
		{
			Name: "join",
			Help: "Run this on the other nodes once the rebuilt controller is running. It adds the suffix -stray to the folder of the node's metadata log, so that the node fetches the rebuilt log. Changes that only this node has seen are lost.",
		},
		opt.Values("override", "key=value", "Override one property of the file; repeatable."),
	}}
}

// RecoverQuorum is `kalda recover-quorum`.
func RecoverQuorum(env *cli.Env, args []string) int {
	spec := recoverQuorumSpec()
	o, err := env.ParseWithArguments(spec, args)
	switch {
	case err != nil:
		return env.PrintUsageError(spec, err.Error())
	case o.Has("help"):
		fmt.Fprintln(env.Out, spec.About)
		spec.WriteHelp(env.Out)
		return 0
	case o.Has("version"):
		fmt.Fprintln(env.Out, cli.VersionLine())
		return 0
	case len(o.Positional) != 1:
		return env.PrintUsageError(spec, "Expected one argument: the node's server.properties file.")
	case o.Has("join") && o.Has("from", "ignore-own-log"):
		return env.PrintUsageError(spec, "--join cannot be combined with --from or --ignore-own-log.")
	}
	if err := recoverQuorum(context.Background(), env.Out, o); err != nil {
		fmt.Fprintln(env.Err, "kalda recover-quorum:", err)
		return 1
	}
	if o.Has("dry-run") {
		fmt.Fprintln(env.Out, "This was a dry run. Nothing was changed.")
	}
	return 0
}

func recoverQuorum(ctx context.Context, out io.Writer, o *opt.Options) error {
	cfg, _, err := config.Load(o.Positional[0], o.AllValues("override"))
	if err != nil {
		return err
	}
	node, dryRun := storage.NodeOf(cfg), o.Has("dry-run")
	leader, err := doctor.FindLeader(ctx,
		&doctor.Options{File: o.Positional[0], Overrides: o.AllValues("override")})
	switch {
	case err != nil:
		return err
	case o.Has("join") && leader < 0 && !node.ZooKeeper:
		return errors.New("none of the controllers in controller.quorum.* is the leader; start the rebuilt controller first")
	case o.Has("join"):
		if err = storage.JoinQuorum(vfs.OS(), node, dryRun); err == nil {
			fmt.Fprintf(out, "The node's metadata log is kept as %s.*-stray. At its next start the node fetches the log of controller %d.\n", storage.MetadataFolder, leader)
		}
		return err
	case leader >= 0:
		return fmt.Errorf("controller %d is running and leads the quorum, and a second quorum would split the cluster. "+
			"To make this node follow it, use --join; to rebuild, stop all controllers first", leader)
	}
	r, err := storage.RebuildQuorum(vfs.OS(), node, &storage.RebuildOptions{
		From: o.AllValues("from"), IgnoreOwn: o.Has("ignore-own-log"), DryRun: dryRun,
	})
	printLogCopies(out, r)
	switch {
	case err != nil:
		return err
	case r.Resumed:
		fmt.Fprintln(out, "An earlier rebuild was interrupted. This run completes it with the log that was chosen then.")
	case !node.Controller:
		fmt.Fprintln(out, "This node is a broker, so it cannot become a voter. If its log is the newest, copy its metadata directory to a controller and pass it there with --from.")
		return nil
	default:
		printRebuild(out, r, node)
	}
	if dryRun {
		return nil
	}
	return printNextSteps(out, node, o.Positional[0])
}

// printLogCopies prints a line for each metadata log that the rebuild has examined.
func printLogCopies(out io.Writer, r *storage.Rebuild) {
	for _, c := range r.Copies {
		printLogCopy(out, c)
	}
	if r.Replaced != nil {
		printLogCopy(out, r.Replaced)
		fmt.Fprint(out, `The last log above is not used, because a snapshot has replaced it.
That snapshot came from the quorum's leader. If most voters had new, empty disks at that time, the replaced
log is the better one: run this command with --ignore-own-log, and pass that log with --from.
Brokers that ran with those voters may have added the suffix -stray to their partition folders;
docs/how-to/recover.md says how to bring the folders back.
`)
	}
}

func printLogCopy(out io.Writer, c *storage.LogCopy) {
	if c.Err != nil {
		fmt.Fprintf(out, "%s: not usable: %v\n", c.Path, c.Err)
		return
	}
	fmt.Fprintf(out, "%s: epoch %d, end offset %d, last written %s, %d topics\n", c.Path, c.Epoch, c.End,
		c.Written.UTC().Format(time.RFC3339), c.Image.TopicCount())
}

func printRebuild(out io.Writer, r *storage.Rebuild, node *storage.Node) {
	fmt.Fprintf(out, "Node %d becomes the only voter, with the log %s, in epoch %d.\n", node.ID, r.Source.Path, r.Epoch)
	if r.Dynamic && r.Source.Voters == nil {
		fmt.Fprintln(out, "The quorum becomes dynamic (kraft.version=1). "+
			"To keep it static, list only this node in controller.quorum.voters before the rebuild; "+
			"this node then stays the only controller.")
	}
	fmt.Fprintf(out, `What may be lost: every metadata change after %s.
To lose less, look on the other controllers and the brokers for a metadata log with a higher epoch, or the
same epoch and a higher end offset, and pass it with --from. Lost changes have these effects:
  - Topics and partitions created since are not served. Their folders get the suffix -stray and are kept.
  - Configs, ACLs, credentials and reassignments revert. If retention was shorter then, records are deleted.
  - Topics deleted since come back empty.
`, r.Source.Written.UTC().Format(time.RFC3339))
	if n := len(r.Missing); n > 0 {
		fmt.Fprintf(out, `The chosen log lacks %d topics that another log has:
  %s
If these topics were not deleted, the chosen log only looks newer, for example because its controller was
started from a backup. To exclude that log, pass --ignore-own-log, and give only the other logs with --from.
`, n, strings.Join(r.Missing[:min(n, maxListedNames)], "\n  "))
	}
	if r.SeenOffset > 0 {
		fmt.Fprintf(out, "This node's broker has seen offset %d, which the chosen log lacks, so some metadata changes are certainly lost.\n", r.SeenOffset)
	}
	if n := len(r.UnknownFolders); n > 0 {
		fmt.Fprintf(out, "%d partitions with records on this node are missing from the chosen log:\n  %s\n", n,
			strings.Join(r.UnknownFolders[:min(n, maxListedNames)], "\n  "))
	}
}

func printNextSteps(out io.Writer, node *storage.Node, file string) error {
	fmt.Fprintf(out, "The quorum is rebuilt. The node's previous log is kept as %s.*-stray.\n",
		storage.MetadataFolder)
	inspection, err := storage.Inspect(vfs.OS(), node)
	if err != nil {
		return err
	}
	for _, f := range inspection.Findings {
		if f.Severity != startup.Warning {
			fmt.Fprintf(out, "Problems in the data directories keep the node from starting: run `kalda doctor %s` first.\n", file)
			break
		}
	}
	fmt.Fprint(out, `Next:
  1. Start this node. Do not run this rebuild on another controller.
  2. On every other controller that still has its data, run kalda recover-quorum --join.
     Wherever controller.quorum.voters lists several nodes, replace it with
     controller.quorum.bootstrap.servers, and format new disks with --no-initial-controllers.
     Otherwise controllers with empty logs can form a second quorum. A controller without
     controller.quorum.voters needs its own address in advertised.listeners.
  3. Start all other nodes. A broker that has seen newer metadata refuses to start, and says what to do.
     A partition serves only once all its replicas are up, because any of them may hold the most records.
     If a broker or a disk will not return, end that wait with
     kalda leader-election --election-type unclean --all-topic-partitions.
  4. In a dynamic quorum, make the other controllers voters with kalda metadata-quorum add-controller.
`)
	return nil
}
