package balance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/kafka/balancer"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

const aboutBalance = `Prints a plan that drains cordoned brokers, repairs racks, relieves full disks,
and evens out replicas, bytes and leaders. With --execute it runs the plan.
If it is interrupted, run it again.`

const aboutDecommission = `Removes brokers: cordons them, moves their replicas away, takes them
out of the quorum, waits until you stop them, and unregisters them.
If it is interrupted, run it again.
Usage: kalda decommission [options] ID...`

func spec(about string, own ...opt.Flag) *opt.Spec {
	return &opt.Spec{About: about, Flags: slices.Concat([]opt.Flag{
		opt.Value("bootstrap-server", "host:port,...", "The brokers to connect to. Required."),
		opt.Value("command-config", "file", "Properties of the admin client, such as those for TLS and SASL."),
	}, own, []opt.Flag{
		opt.Value("throttle", "bytes/s", fmt.Sprintf("What each broker may send, and receive, for moves. 0 means no limit. Default: %d.", balance.DefaultRate)),
		opt.Value("moves-per-broker", "count", fmt.Sprintf("How many replicas a broker may send, and receive, at a time. Default: %d.", balance.DefaultMovesPerBroker)),
		opt.Value("max-disk-percent", "percent", fmt.Sprintf("How full a move may make a disk. Default: %d.",
			balance.DefaultMaxDiskPercent)),
		opt.Value("down-timeout", "seconds", fmt.Sprintf("How long to wait for a broker that goes down, and for a move that cannot end. Default: %.0f.", balance.DefaultDownTimeout.Seconds())),
	})}
}

// session is one run of either command.
type session struct {
	*balancer.Balancer
	cfg  balance.Config
	view *balancer.View // from before any change
	out  *printer
}

// Balance is `kalda balance`.
func Balance(env *cli.Env, args []string) int {
	s := spec(aboutBalance, opt.Flag{Name: "execute", Help: "Run the plan. Without it nothing changes."})
	return run(env, args, s, false, func(ctx context.Context, s *session, o *opt.Options) error {
		plan := balance.NewPlan(&s.view.Cluster, s.cfg.Goals)
		s.out.plan(&plan, s.view, !o.Has("execute"))
		if !o.Has("execute") {
			if len(plan.Moves) > 0 {
				s.out.notice("Nothing was changed. Add --execute to run this plan.")
			}
			return nil
		}
		s.out.announce(&plan, s.view, s.cfg.Rate)
		status, view, err := s.Run(ctx, s.cfg)
		if err != nil {
			return err
		}
		s.out.notice(fmt.Sprintf("Finished: %s, %s copied.", count(status.Finished, "move"),
			formatBytes(status.BytesCopied)))
		after := balance.NewPlan(&view.Cluster, s.cfg.Goals)
		if status.Finished > 0 {
			s.out.brokers(after.Brokers)
		}
		if s.out.blocked(status.Blocked); len(status.Blocked) > 0 {
			return fmt.Errorf("%s could not be moved", count(len(status.Blocked), "partition"))
		}
		return nil
	})
}

// Decommission is `kalda decommission`.
func Decommission(env *cli.Env, args []string) int {
	s := spec(aboutDecommission,
		opt.Flag{Name: "dry-run", Help: "Check and print the plan, but change nothing."},
		opt.Flag{Name: "no-unregister", Help: "End when the brokers can be stopped, without waiting for that."})
	return run(env, args, s, true, func(ctx context.Context, s *session, o *opt.Options) error {
		if err := s.CheckRemoval(ctx, s.view, s.cfg.Remove); err != nil {
			return err
		}
		plan := balance.NewPlan(&s.view.Cluster, s.cfg.Goals)
		if s.out.plan(&plan, s.view, o.Has("dry-run")); o.Has("dry-run") {
			return nil
		}
		s.out.announce(&plan, s.view, s.cfg.Rate)
		err := s.Decommission(ctx, s.cfg, !o.Has("no-unregister"))
		if blocked, ok := errors.AsType[*balancer.BlockedError](err); ok {
			s.out.blocked(blocked.Partitions)
		}
		return err
	})
}

func run(env *cli.Env, args []string, spec *opt.Spec, takesIDs bool,
	do func(context.Context, *session, *opt.Options) error,
) int {
	o, err := spec.Parse(args)
	if err != nil {
		return env.Usage(spec, err.Error())
	}
	if o.Has("help") {
		fmt.Fprintln(env.Out, spec.About)
		spec.WriteHelp(env.Out)
		return 0
	}
	if code := env.Preamble(spec, o, args); code >= 0 {
		return code
	}
	s := &session{out: newPrinter(env)}
	if s.cfg, err = configOf(o, takesIDs); err != nil {
		return env.Usage(spec, err.Error())
	}
	_, client, err := kclient.AdminFor(env, o)
	if err == nil {
		defer client.Close()
		ctx := context.Background()
		events := balancer.Events{Progress: s.out.progress, Notice: s.out.notice}
		s.Balancer = balancer.New(adminOver(client), events)
		if s.view, err = s.Read(ctx); err == nil {
			err = do(ctx, s, o)
		}
	}
	if s.out.endLine(); err != nil {
		fmt.Fprintf(env.Err, "kalda %s: %v\n", env.Name, err)
		return 1
	}
	return 0
}

func configOf(o *opt.Options, takesIDs bool) (cfg balance.Config, err error) {
	number := func(name string, def, least, most int64) int64 {
		n, bad := o.Int64(name, def)
		if err == nil && (bad != nil || n < least || n > most) {
			err = opt.Errorf("--%s needs one whole number from %d to %d.", name, least, most)
		}
		return n
	}
	cfg.Rate = number("throttle", balance.DefaultRate, 0, 1e12)
	cfg.MovesPerBroker = int(number("moves-per-broker", balance.DefaultMovesPerBroker, 1, 1000))
	cfg.MaxDiskPercent = int(number("max-disk-percent", balance.DefaultMaxDiskPercent, 1, 100))
	cfg.DownTimeout = time.Second *
		time.Duration(number("down-timeout", int64(balance.DefaultDownTimeout/time.Second), 0, 1e6))
	switch {
	case err != nil:
		return cfg, err
	case cfg.Rate > 0 && cfg.Rate < balance.MinRate:
		return cfg, opt.Errorf("--throttle is in bytes per second, and must be 0 or at least %d.", balance.MinRate)
	case takesIDs && len(o.Rest) == 0:
		return cfg, opt.Errorf("Name the id of the broker to remove.")
	case !takesIDs && len(o.Rest) > 0:
		return cfg, opt.Errorf("Unexpected argument %q.", o.Rest[0])
	}
	for _, word := range o.Rest {
		id, err := strconv.ParseInt(word, 10, 32)
		if err != nil || id < 0 {
			return cfg, opt.Errorf("%q is not a broker's id.", word)
		}
		cfg.Remove = append(cfg.Remove, int32(id))
	}
	cfg.Remove = slices.Compact(cli.Sorted(cfg.Remove))
	return cfg, o.Need("bootstrap-server")
}

func adminOver(client *kgo.Client) balancer.Admin {
	return func(ctx context.Context, broker int32, req kmsg.Request) (resp kmsg.Response, err error) {
		if broker == balancer.AnyBroker {
			resp, err = client.Request(ctx, req)
		} else {
			resp, err = client.Broker(int(broker)).Request(ctx, req)
		}
		switch {
		case errors.Is(err, kgo.ErrClientClosed): // kclient closes a client that has found no server.
			err = balancer.Permanent(errors.New("no bootstrap server answers"))
		case java.IsUnsupported(err):
			err = balancer.Permanent(fmt.Errorf("this needs a broker of Kafka 2.8 or later: %w", err))
		}
		return resp, err
	}
}
