// Package kubernetes holds the commands that the Helm chart runs: the entry points of its pods, and the hooks
// around an upgrade.
//
// The chart passes every setting as an argument. A ConfigMap would change for all pods at once, so a pod that
// restarted during a failed upgrade would get the settings that the upgrade had failed on. This package adds
// what a template cannot know: a pod's id, roles, rack and address, and the users in a secret.
package kubernetes

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

const about = `Runs in the pods of Kalda's Helm chart, which supplies the arguments.
Usage: kalda kubernetes COMMAND [options] [key=value]...
  kafka, zookeeper   start the server with the id in KALDA_NODE_ID and these settings
  before-upgrade     refuse an unsafe change, drain the brokers that the upgrade removes,
                     and wait until the first pod can stop
  after-upgrade      unregister those brokers
  apply              wait until all pods are ready, and run kalda apply --execute
The last three take the settings of a Kafka client, or of a ZooKeeper server.`

func newSpec() *opt.Spec {
	return &opt.Spec{About: about, Flags: []opt.Flag{
		opt.Value("run-dir", "folder", "A writable folder for generated files."),
		opt.Value("cluster-id", "id", "The id with which an empty volume is formatted, and which a used one must have."),
		opt.Value("users", "folder", "A mounted secret with a file for each user, which holds the password."),
		opt.Value("rack-label", "label", "The label of the machine KALDA_MACHINE that gives broker.rack."),
		opt.Value("first-node-port", "port", "In advertised.listeners, {nodePort} stands for this port plus the id."),
		{Name: "node-super-user", Help: "Add the user of the nodes' certificate to super.users."},
		{Name: "dynamic-voters", Help: "Make the quorum dynamic once all voters run."},
		{Name: "dynamic-voters-if-new", Help: "Do that only if the StatefulSet has never been changed."},
		opt.Value("probe-listener", "host:port", "Where to answer the readiness probe, which paces a rollout."),
		opt.Value("pause", "seconds", "How long a rollout waits after this pod."),
		opt.Value("first-id", "id", "The lowest id in the StatefulSet."),
		opt.Value("brokers", "host:port,...", "Where a pod asks whether the next one can stop."),
		opt.Value("domain", "name", "What follows a pod's name in DNS."),
		{Name: "check", Help: "Write and check the configuration, but start nothing."},
		opt.Value("stateful-set", "namespace/name", "The StatefulSet that is upgraded."),
		opt.Value("replicas", "count", "Its size after the upgrade."),
		opt.Value("fixed", "text", "The values that no upgrade may change."),
		opt.Value("pods", "checksum", "The pods' definitions after the upgrade. If they change, the pods are replaced."),
		opt.Value("last-controller", "id", "The highest id of the dedicated controllers."),
		opt.Value("min-isr", "count", "The default of min.insync.replicas after the upgrade."),
		{Name: "explicit-min-isr", Help: "The values name that default themselves."},
		{Name: "raise-min-isr", Help: "Also replace a lower default that the cluster has stored."},
		opt.Value("throttle", "bytes/s", "Maximum rate at which a broker sends or receives replicas during a drain."),
		opt.Value("max-disk-percent", "percent", "How full a drain may make a disk."),
		opt.Value("files", "folder", "A mounted ConfigMap with the files to apply."),
		opt.Value("allow", "kinds", "As for kalda apply."),
		opt.Value("strimzi-cluster", "name", "As for kalda apply."),
	}}
}

// invocation is one run of a command.
type invocation struct {
	env      *cli.Env
	options  *opt.Options
	settings map[string]string
}

// Run is `kalda kubernetes`.
func Run(env *cli.Env, args []string) int {
	spec := newSpec()
	o, err := spec.Parse(args)
	switch {
	case err != nil:
		return env.PrintUsageError(spec, err.Error())
	case o.Has("help"):
		fmt.Fprintln(env.Out, about)
		spec.WriteHelp(env.Out)
		return 0
	case len(o.Positional) == 0:
		return env.PrintUsageError(spec, about)
	}
	in := &invocation{env: env, options: o, settings: map[string]string{}}
	for _, pair := range o.Positional[1:] {
		key, value, found := strings.Cut(pair, "=")
		if !found {
			return env.PrintUsageError(spec, fmt.Sprintf("Expected key=value, not %q.", pair))
		}
		in.settings[key] = value
	}
	exitCode := 0
	switch command := o.Positional[0]; command {
	case "kafka":
		exitCode, err = in.runKafka()
	case "zookeeper":
		exitCode, err = in.runZooKeeper()
	case "before-upgrade":
		err = in.runHook((*upgrade).before)
	case "after-upgrade":
		err = in.runHook((*upgrade).after)
	case "apply":
		exitCode, err = in.runApply()
	default:
		return env.PrintUsageError(spec, fmt.Sprintf("Unknown command %q.", command))
	}
	if err != nil {
		fmt.Fprintln(env.Err, "kalda kubernetes:", err)
		return 1
	}
	return exitCode
}
