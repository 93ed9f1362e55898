// Package inittool is `kalda init`, which writes the folder from which a secured cluster is deployed, and
// later changes it. It contacts no node. The settings come from core/setup.
package inittool

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/security/authority"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

const about = `Writes the settings, certificates and logins of a secured cluster into DIR.
Keep DIR private: you need it to add or replace nodes, and to renew the certificates.
Usage: kalda init DIR --nodes HOST,HOST,HOST [options]
       kalda init DIR --add HOST | --replace HOST | --remove HOST
       kalda init DIR --renew | --renew-authority STEP | --client NAME`

const (
	day         = 24 * time.Hour
	defaultDays = 365
	maxDays     = int(authority.Lifetime / day)
)

func spec() *opt.Spec {
	return &opt.Spec{About: about, Flags: []opt.Flag{
		opt.Target("nodes", "host[@rack],...", "Make a cluster of these machines. Up to five of them vote."),
		{Name: "zookeeper", Help: "Make a ZooKeeper ensemble in place of a Kafka cluster."},
		opt.Target("data", "path", "The data folder on each machine; may contain {host}. "+
			"The default is /var/lib/kalda, or DIR/data/{host} for loopback hosts."),
		opt.Target("config-dir", "path", "Name the certificates by absolute paths, "+
			"for a node's folder at this path; may contain {host}."),
		{Name: "bind-host", Help: "Listen only on each host's own address, as loopback hosts always do."},
		opt.Target("port-offset", "number", "Add this to every port."),
		{Name: "schema-registry", Help: "Serve the schema registry on port 8081."},
		opt.Values("override", "key=value", "A setting for each new node; may contain {host}; repeatable."),
		opt.Target("ca-cert", "file", "Your own authority, with its chain, for the certificates that clients see."),
		opt.Target("ca-key", "file", "The PEM key of your own authority, which is not copied. "+
			"Set "+passwordVariable+" if it is encrypted."),
		opt.Target("days", "number", "How long new certificates are valid. The default is 365."),
		opt.Target("add", "host[@rack],...", "Add brokers or observers, with the first node's settings."),
		{Name: "voter", Help: "With --add: the new nodes also vote."},
		opt.Target("replace", "host[=new host]", "Prepare a node to start again with empty disks."),
		opt.Target("remove", "host", "Take a node that has left the cluster out of the files."),
		{Name: "renew", Help: "Give every node new keys and certificates."},
		opt.Target("renew-authority", "step", "Replace the authorities, in the steps trust, sign and retire."),
		opt.Target("client", "name", "Issue a certificate for a client of a ZooKeeper ensemble."),
	}}
}

// action is one use of the command.
type action struct {
	flag    string
	options []string // besides --ca-key and --days, which all actions take
	plan    func(*change) error
}

var actions = []action{
	{"nodes", []string{
		"zookeeper", "data", "config-dir", "bind-host", "port-offset", "schema-registry", "override", "ca-cert",
	}, (*change).create},
	{"add", []string{"voter", "override"}, (*change).add},
	{"replace", nil, (*change).replace},
	{"remove", nil, (*change).remove},
	{"renew", nil, (*change).renew},
	{"renew-authority", []string{"ca-cert"}, (*change).renewAuthority},
	{"client", nil, (*change).addClient},
}

// Run is `kalda init`.
func Run(env *cli.Env, args []string) int {
	s := spec()
	o, err := env.ParseWithArguments(s, args)
	switch {
	case err != nil:
		return env.PrintUsageError(s, err.Error())
	case o.Has("help"):
		fmt.Fprintln(env.Out, s.About)
		s.WriteHelp(env.Out)
		return 0
	case o.Has("version"):
		fmt.Fprintln(env.Out, cli.VersionLine())
		return 0
	}
	i := slices.IndexFunc(actions, func(a action) bool { return o.Has(a.flag) })
	if i < 0 || len(o.Positional) != 1 {
		return env.PrintUsageError(s, "Expected one folder and what to do, as in: kalda init DIR --nodes A,B,C")
	}
	if err := actions[i].run(env, o); err != nil {
		if errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w: run the command as the owner of these files", err)
		}
		fmt.Fprintln(env.Err, "kalda init:", err)
		return 1
	}
	return 0
}

func (a action) run(env *cli.Env, o *opt.Options) error {
	allowed := append([]string{a.flag, "ca-key", "days"}, a.options...)
	for _, f := range spec().Flags {
		if o.Has(f.Name) && !slices.Contains(allowed, f.Name) {
			return fmt.Errorf("--%s cannot be combined with --%s", f.Name, a.flag)
		}
	}
	days, err := o.Int("days", defaultDays)
	if err != nil || days < 1 || days > maxDays {
		return fmt.Errorf("--days must be a number from 1 to %d", maxDays)
	}
	c := &change{env: env, options: o, root: o.Positional[0], now: time.Now()}
	c.expiry = c.now.Add(time.Duration(days) * day)
	if a.flag != "nodes" {
		if err := c.load(); err != nil {
			return err
		}
	}
	if err := a.plan(c); err != nil {
		return err
	}
	if err := c.putJSON(stateFile, c.state); err != nil {
		return err
	}
	if err := c.commit(); err != nil {
		return err
	}
	fmt.Fprint(env.Out, c.report.String())
	return nil
}
