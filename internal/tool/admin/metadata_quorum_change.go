package admin

import (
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

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// quorumChanges are the sub-commands that change who votes in the metadata quorum (KIP-853).
func quorumChanges() []cli.Command {
	dry := opt.Flag{Name: "dry-run", Help: "Only show what would be done."}
	return []cli.Command{
		{
			Name: "add-controller", Spec: &opt.Spec{
				About: "Add a controller to the KRaft controller cluster. --command-config is its configuration.",
				Flags: []opt.Flag{dry},
			},
			Run: addController,
		},
		{
			Name: "remove-controller", Spec: &opt.Spec{
				About: "Remove a controller from the KRaft controller cluster", Flags: []opt.Flag{
					{Name: "controller-id", Short: "i", Arity: opt.Required, Arg: "id", Help: "The controller's node.id."},
					{
						Name: "controller-directory-id", Short: "d", Arity: opt.Required, Arg: "uuid",
						Help: "Its directory.id, as describe shows it.",
					},
					dry,
					{Name: "unregister", Help: "Forget its registration, too."},
				},
			},
			Required: []string{"controller-id", "controller-directory-id"},
			Run:      removeController,
		},
	}
}

// voter is a controller that is to vote, or isn't any more.
type voter struct {
	id        int32
	dir       [16]byte
	endpoints []kmsg.AddRaftVoterRequestListener
}

func addController(env *cli.Env, o *opt.Options) int {
	return onQuorum(env, o, func(p kclient.Props) error {
		if !o.Has("command-config") {
			return errors.New("You must supply the configuration file of the controller you are adding when using add-controller.")
		}
		v, err := newVoter(p)
		if err != nil {
			return err
		}
		if o.Has("dry-run") {
			v.added(env, "DRY RUN of adding")
			return nil
		}
		for key := range p { // it is a server's configuration
			if !kclient.Admin.Reads(key) {
				delete(p, key)
			}
		}
		return withCluster(env, o, p, func(ctx context.Context, c *cluster) error {
			wait := p.AdminTimeout("request.timeout.ms")
			at, err := c.node(ctx)
			if err != nil {
				return err
			}
			return addVoter(ctx, env, at, v, wait)
		})
	})
}

// newVoter reads who a controller is, and where it is reached, from its configuration and its log directory.
func newVoter(p kclient.Props) (*voter, error) {
	const valid = "Is this a valid controller configuration file?"
	id, ok := p["node.id"]
	if !ok {
		return nil, errors.New("node.id not found in configuration file. " + valid)
	}
	n, err := strconv.ParseInt(id, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("For input string: %q", id)
	}
	if n < 0 {
		return nil, errors.New("node.id was negative in configuration file. " + valid)
	}
	if !slices.Contains(listed(p["process.roles"]), "controller") {
		return nil, errors.New("process.roles did not contain 'controller' in configuration file. " + valid)
	}
	dir := p["metadata.log.dir"]
	if all := listed(p["log.dirs"]); dir == "" && len(all) > 0 {
		dir = all[0]
	}
	if dir == "" {
		return nil, errors.New("Neither metadata.log.dir nor log.dirs were found. " + valid)
	}
	v := &voter{id: int32(n)}
	if v.dir, err = directoryID(dir); err != nil {
		return nil, err
	}
	if p["controller.listener.names"] == "" {
		return nil, errors.New("controller.listener.names was not found. " + valid)
	}
	v.endpoints, err = controllerEndpoints(p)
	return v, err
}

// listed are the words of a list, which commas separate.
func listed(text string) (all []string) {
	for word := range strings.SplitSeq(text, ",") {
		if word = strings.TrimSpace(word); word != "" {
			all = append(all, word)
		}
	}
	return all
}

func directoryID(dir string) (id [16]byte, err error) {
	mine, err := seglog.LoadProperties(vfs.OS(), dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return id, fmt.Errorf("Unable to read meta.properties from %s", dir)
	case err != nil:
		return id, err
	case mine.DirectoryID == "":
		return id, fmt.Errorf("No directory id found in %s", dir)
	}
	if id, err = cli.ParseUUID(mine.DirectoryID); err != nil {
		return id, fmt.Errorf("Unable to read directory.id as a Uuid: %w", err)
	}
	return id, nil
}

// controllerEndpoints are the addresses of the controller's listeners: advertised ones, where there are.
func controllerEndpoints(p kclient.Props) (all []kmsg.AddRaftVoterRequestListener, err error) {
	byName := map[string]kmsg.AddRaftVoterRequestListener{}
	for _, entry := range append(listed(p["listeners"]), listed(p["advertised.listeners"])...) {
		name, at, named := strings.Cut(entry, "://")
		host, port, err := net.SplitHostPort(at)
		n, err2 := strconv.ParseUint(port, 10, 16)
		if !named || err != nil || err2 != nil {
			return nil, fmt.Errorf("Unable to parse %s to a broker endpoint", entry)
		}
		if host == "" {
			host = "localhost"
		}
		l := kmsg.NewAddRaftVoterRequestListener()
		l.Name, l.Host, l.Port = strings.ToUpper(name), host, uint16(n)
		byName[l.Name] = l
	}
	for _, name := range listed(p["controller.listener.names"]) {
		l, ok := byName[strings.ToUpper(name)]
		if !ok {
			return nil, fmt.Errorf("Cannot find information about controller listener name: %s", name)
		}
		all = append(all, l)
	}
	return all, nil
}

// added tells of the controller that was added.
func (v *voter) added(env *cli.Env, what string) {
	at := make([]string, len(v.endpoints))
	for i, l := range v.endpoints {
		at[i] = l.Name + "://" + net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}
	fmt.Fprintf(env.Out, "%s controller %d with directory id %s and endpoints: %s\n", what, v.id,
		cli.FormatUUID(v.dir), strings.Join(at, ", "))
}

const addVoterRetry = 250 * time.Millisecond

// addVoter asks for v to be added. The leader waits until v has caught up, and until its vote is committed.
func addVoter(ctx context.Context, env *cli.Env, at kmsg.Requestor, v *voter, wait time.Duration) error {
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.TimeoutMillis = int32(min(wait.Milliseconds(), math.MaxInt32))
	req.VoterID, req.VoterDirectoryID, req.Listeners = v.id, v.dir, v.endpoints
	deadline := time.Now().Add(wait)
	resp, err := req.RequestWith(ctx, at)
	// The leader answers so at once if v is still starting or another change is in progress.
	for err == nil && resp.ErrorCode == kerr.RequestTimedOut.Code && time.Until(deadline) > addVoterRetry {
		time.Sleep(addVoterRetry)
		resp, err = req.RequestWith(ctx, at)
	}
	if err != nil {
		return missing(err, "ADD_RAFT_VOTER")
	}
	if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	v.added(env, "Added")
	return nil
}

// missing names the request that a node of this release or an older one doesn't serve.
func missing(err error, api string) error {
	if java.IsUnsupported(err) {
		return &java.APIError{Code: kerr.UnsupportedVersion.Code, Message: "The node does not support " + api}
	}
	return err
}

func removeController(env *cli.Env, o *opt.Options) int {
	id, err := o.Int("controller-id", 0)
	if err != nil {
		return env.ArgumentError(cli.NotANumber("controller-id/-i", o.Or("controller-id", ""), "Integer").Error())
	}
	return onQuorum(env, o, func(p kclient.Props) error {
		if id < 0 {
			return fmt.Errorf("Invalid negative --controller-id: %d", id)
		}
		v := &voter{id: int32(id)}
		if v.dir, err = cli.ParseUUID(o.Or("controller-directory-id", "")); err != nil {
			return fmt.Errorf("Failed to parse --controller-directory-id: %w", err)
		}
		if o.Has("dry-run") {
			printRemoved(env, v, "DRY RUN of removing")
			if o.Has("unregister") {
				fmt.Fprintf(env.Out, "DRY RUN of unregistering KRaft controller %d\n", id)
			}
			warnOfRemoval(env, o, p, v)
			return nil
		}
		return withCluster(env, o, p, func(ctx context.Context, c *cluster) error {
			at, err := c.node(ctx)
			if err != nil {
				return err
			}
			// Apache's leader would carry such a removal out. A user who may not describe the quorum is not stopped.
			if q, err := askQuorum(ctx, at); err == nil && q.checkRemoval(v) != nil {
				return q.checkRemoval(v)
			}
			return removeVoter(ctx, env, at, v, o.Has("unregister"))
		})
	})
}

// dryRunTimeout is short because a dry run, like Apache's, succeeds without a cluster.
const dryRunTimeout = 3 * time.Second

// warnOfRemoval tells a dry run's user if the removal would end the quorum.
func warnOfRemoval(env *cli.Env, o *opt.Options, p kclient.Props, v *voter) {
	quiet := *env
	quiet.Err = io.Discard
	_ = withCluster(&quiet, o, p, func(ctx context.Context, c *cluster) error {
		ctx, cancel := context.WithTimeout(ctx, dryRunTimeout)
		defer cancel()
		at, err := c.node(ctx)
		if err != nil {
			return err
		}
		q, err := askQuorum(ctx, at)
		if err == nil && q.checkRemoval(v) != nil {
			fmt.Fprintln(env.Err, "WARN", q.checkRemoval(v))
		}
		return err
	})
}

func printRemoved(env *cli.Env, v *voter, what string) {
	fmt.Fprintf(env.Out, "%s KRaft controller %d with directory id %s\n", what, v.id, cli.FormatUUID(v.dir))
}

func removeVoter(ctx context.Context, env *cli.Env, at kmsg.Requestor, v *voter, unregister bool) error {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = v.id, v.dir
	resp, err := req.RequestWith(ctx, at)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
	}
	err = missing(err, "REMOVE_RAFT_VOTER")
	if err == nil {
		printRemoved(env, v, "Removed")
	}
	if !unregister {
		return err
	}
	what := "remove KRaft voter"
	if err == nil {
		what = "unregister controller"
		err = unregisterAt(ctx, at, v.id)
	}
	if err != nil {
		return fmt.Errorf("Failed to %s %d: %s. To unregister the controller from the cluster, run `kafka-cluster.sh unregister-controller --id %d`.", what, v.id, java.Message(err, "removeRaftVoter"),
			v.id)
	}
	fmt.Fprintf(env.Out, "Unregistered KRaft controller %d\n", v.id)
	return nil
}
