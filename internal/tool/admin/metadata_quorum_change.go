package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// voterCommands returns the subcommands that change the voters of the metadata quorum (KIP-853).
func voterCommands() []cli.Command {
	dryRun := opt.Flag{Name: "dry-run", Help: "Show what would be done, but change nothing."}
	return []cli.Command{
		{
			Name: "add-controller", Spec: &opt.Spec{
				About: "Add a controller to the KRaft controller cluster. Pass its configuration file as --command-config.",
				Flags: []opt.Flag{dryRun},
			},
			Run: addController,
		},
		{
			Name: "remove-controller", Spec: &opt.Spec{
				About: "Remove a controller from the KRaft controller cluster", Flags: []opt.Flag{
					opt.Value("controller-id", "id", "The controller's node.id.").WithShort("i"),
					opt.Value("controller-directory-id", "uuid", "The controller's directory.id, as shown by the describe command.").WithShort("d"),
					dryRun,
					{Name: "unregister", Help: "Also unregister the controller from the cluster."},
				},
			},
			Required: []string{"controller-id", "controller-directory-id"},
			Run:      removeController,
		},
	}
}

// voter is a controller to add to the quorum or remove from it.
type voter struct {
	id          int32
	directoryID [16]byte
	endpoints   []kmsg.AddRaftVoterRequestListener
}

func addController(env *cli.Env, o *opt.Options) int {
	return runQuorumCommand(env, o, func(p kclient.Props) error {
		if !o.Has("command-config") {
			return errors.New("You must supply the configuration file of the controller you are adding when using add-controller.")
		}
		v, err := newVoter(p)
		if err != nil {
			return err
		}
		if o.Has("dry-run") {
			v.printAdded(env, "DRY RUN of adding")
			return nil
		}
		p = clientOfNode(env, o, p)
		return withCluster(env, o, p, func(ctx context.Context, c *clusterClient) error {
			timeout := p.AdminTimeout("request.timeout.ms")
			requestor, err := c.requestor(ctx)
			if err != nil {
				return err
			}
			return addVoter(ctx, env, requestor, v, timeout)
		})
	})
}

// newVoter reads a controller's ID and endpoints from its configuration, and its directory ID from its
// metadata log directory.
func newVoter(p kclient.Props) (*voter, error) {
	const hint = "Is this a valid controller configuration file?"
	id, ok := p["node.id"]
	if !ok {
		return nil, errors.New("node.id not found in configuration file. " + hint)
	}
	n, err := strconv.ParseInt(id, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("For input string: %q", id)
	}
	if n < 0 {
		return nil, errors.New("node.id was negative in configuration file. " + hint)
	}
	if !slices.Contains(textfile.SplitList(p["process.roles"]), "controller") {
		return nil, errors.New("process.roles did not contain 'controller' in configuration file. " + hint)
	}
	dir := p["metadata.log.dir"]
	if all := textfile.SplitList(p["log.dirs"]); dir == "" && len(all) > 0 {
		dir = all[0]
	}
	if dir == "" {
		return nil, errors.New("Neither metadata.log.dir nor log.dirs were found. " + hint)
	}
	v := &voter{id: int32(n)}
	if v.directoryID, err = readDirectoryID(dir); err != nil {
		return nil, err
	}
	if p["controller.listener.names"] == "" {
		return nil, errors.New("controller.listener.names was not found. " + hint)
	}
	v.endpoints, err = controllerEndpoints(p)
	return v, err
}

func readDirectoryID(dir string) (id [16]byte, err error) {
	props, err := sidefile.LoadProperties(vfs.OS(), dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return id, fmt.Errorf("Unable to read meta.properties from %s", dir)
	case err != nil:
		return id, err
	case props.DirectoryID == "":
		return id, fmt.Errorf("No directory id found in %s", dir)
	}
	if id, err = cli.ParseUUID(props.DirectoryID); err != nil {
		return id, fmt.Errorf("Unable to read directory.id as a Uuid: %w", err)
	}
	return id, nil
}

// controllerEndpoints returns the addresses of the controller's listeners, preferring advertised ones.
func controllerEndpoints(p kclient.Props) (all []kmsg.AddRaftVoterRequestListener, err error) {
	byName := map[string]kmsg.AddRaftVoterRequestListener{}
	for _, entry := range textfile.SplitList(p["listeners"] + "," + p["advertised.listeners"]) {
		name, address, named := strings.Cut(entry, "://")
		host, port, err := net.SplitHostPort(address)
		n, err2 := strconv.ParseUint(port, 10, 16)
		if !named || err != nil || err2 != nil {
			return nil, fmt.Errorf("Unable to parse %s to a broker endpoint", entry)
		}
		host = cmp.Or(host, "localhost")
		l := kmsg.NewAddRaftVoterRequestListener()
		l.Name, l.Host, l.Port = strings.ToUpper(name), host, uint16(n)
		byName[l.Name] = l
	}
	for _, name := range textfile.SplitList(p["controller.listener.names"]) {
		l, ok := byName[strings.ToUpper(name)]
		if !ok {
			return nil, fmt.Errorf("Cannot find information about controller listener name: %s", name)
		}
		all = append(all, l)
	}
	return all, nil
}

// printAdded prints the message for an added voter. action begins it: "Added" or "DRY RUN of adding".
func (v *voter) printAdded(env *cli.Env, action string) {
	endpoints := make([]string, len(v.endpoints))
	for i, l := range v.endpoints {
		endpoints[i] = l.Name + "://" + net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}
	fmt.Fprintf(env.Out, "%s controller %d with directory id %s and endpoints: %s\n", action, v.id,
		cli.FormatUUID(v.directoryID), strings.Join(endpoints, ", "))
}

const addVoterBackoff = 250 * time.Millisecond

// addVoter asks the leader to add v. The leader responds once v has caught up and the change is committed.
func addVoter(
	ctx context.Context, env *cli.Env, requestor kmsg.Requestor, v *voter, timeout time.Duration,
) error {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.TimeoutMillis = int32(min(timeout.Milliseconds(), math.MaxInt32))
	req.VoterID, req.VoterDirectoryID, req.Listeners = v.id, v.directoryID, v.endpoints
	deadline := time.Now().Add(timeout)
	resp, err := req.RequestWith(ctx, requestor)
	retries := cli.Retries{Out: env.Err}
	// The leader returns REQUEST_TIMED_OUT at once if v is still starting or another change is in progress.
	for err == nil && resp.ErrorCode == kerr.RequestTimedOut.Code && time.Until(deadline) > addVoterBackoff {
		retries.Failed("add", java.ErrorFor(resp.ErrorCode, resp.ErrorMessage).Error())
		time.Sleep(addVoterBackoff)
		resp, err = req.RequestWith(ctx, requestor)
	}
	if err != nil {
		return explainUnsupported(err, "ADD_RAFT_VOTER")
	}
	if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	v.printAdded(env, "Added")
	return nil
}

// explainUnsupported replaces err with an UNSUPPORTED_VERSION error that names the API, if err means that the
// node does not support the request. It returns other errors unchanged.
func explainUnsupported(err error, api string) error {
	if java.IsUnsupported(err) {
		return &java.APIError{Code: kerr.UnsupportedVersion.Code, Message: "The node does not support " + api}
	}
	return err
}

func removeController(env *cli.Env, o *opt.Options) int {
	id, err := o.Int("controller-id", 0)
	if err != nil {
		return env.PrintArgumentError(cli.NotANumberError("controller-id/-i", o.ValueOr("controller-id", ""),
			"Integer").Error())
	}
	return runQuorumCommand(env, o, func(p kclient.Props) error {
		if id < 0 {
			return fmt.Errorf("Invalid negative --controller-id: %d", id)
		}
		v := &voter{id: int32(id)}
		if v.directoryID, err = cli.ParseUUID(o.ValueOr("controller-directory-id", "")); err != nil {
			return fmt.Errorf("Failed to parse --controller-directory-id: %w", err)
		}
		if o.Has("dry-run") {
			printRemoved(env, v, "DRY RUN of removing")
			if o.Has("unregister") {
				fmt.Fprintf(env.Out, "DRY RUN of unregistering KRaft controller %d\n", id)
			}
			warnOfUnsafeRemoval(env, o, p, v)
			return nil
		}
		return withCluster(env, o, p, func(ctx context.Context, c *clusterClient) error {
			requestor, err := c.requestor(ctx)
			if err != nil {
				return err
			}
			// An Apache Kafka leader would accept a removal that leaves no live majority, so the tool checks for that.
			// The check is skipped if the quorum cannot be described, for example for lack of permission.
			if q, err := fetchQuorum(ctx, requestor); err == nil && q.checkMajorityWithout(v) != nil {
				return q.checkMajorityWithout(v)
			}
			return removeVoter(ctx, env, requestor, v, o.Has("unregister"))
		})
	})
}

// dryRunTimeout limits how long a dry run waits for the state of the quorum. It is short because, as with
// Apache's tool, a dry run also succeeds if no cluster is running.
const dryRunTimeout = 3 * time.Second

// warnOfUnsafeRemoval prints a warning, in a dry run, if the removal would leave no live majority.
func warnOfUnsafeRemoval(env *cli.Env, o *opt.Options, p kclient.Props, v *voter) {
	quiet := *env
	quiet.Err = io.Discard
	_ = withCluster(&quiet, o, p, func(ctx context.Context, c *clusterClient) error {
		ctx, cancel := context.WithTimeout(ctx, dryRunTimeout)
		defer cancel()
		requestor, err := c.requestor(ctx)
		if err != nil {
			return err
		}
		q, err := fetchQuorum(ctx, requestor)
		if err == nil && q.checkMajorityWithout(v) != nil {
			fmt.Fprintln(env.Err, "WARN", q.checkMajorityWithout(v))
		}
		return err
	})
}

// printRemoved prints the message for a removed voter. action begins it: "Removed" or "DRY RUN of removing".
func printRemoved(env *cli.Env, v *voter, action string) {
	fmt.Fprintf(env.Out, "%s KRaft controller %d with directory id %s\n", action, v.id, cli.FormatUUID(v.directoryID))
}

func removeVoter(
	ctx context.Context, env *cli.Env, requestor kmsg.Requestor, v *voter, unregister bool,
) error {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = v.id, v.directoryID
	resp, err := req.RequestWith(ctx, requestor)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
	}
	err = explainUnsupported(err, "REMOVE_RAFT_VOTER")
	if err == nil {
		printRemoved(env, v, "Removed")
	}
	if !unregister || err != nil && !shouldAdviseUnregistering(err) {
		return err
	}
	step := "remove KRaft voter"
	if err == nil {
		step = "unregister controller"
		err = sendUnregisterController(ctx, requestor, v.id)
	}
	if err != nil {
		return fmt.Errorf("Failed to %s %d: %s. To unregister the controller from the cluster, run `kafka-cluster.sh unregister-controller --id %d`.",
			step, v.id, java.Message(err, "removeRaftVoter"), v.id)
	}
	fmt.Fprintf(env.Out, "Unregistered KRaft controller %d\n", v.id)
	return nil
}

// shouldAdviseUnregistering reports whether unregistering a controller is worth advising after its
// removal failed with err: the controller is not a voter, or the quorum is static.
// After any other error, it may still be a voter whose removal has to be repeated.
func shouldAdviseUnregistering(err error) bool {
	e, ok := errors.AsType[*java.APIError](err)
	return ok && (e.Code == kerr.VoterNotFound.Code || e.Code == kerr.UnsupportedVersion.Code)
}
