package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
	"github.com/kalda/kalda/internal/zkclient"
)

const cubUsage = `USAGE: cub kafka-ready BROKERS SECONDS (-b HOST:PORT | -z HOST:PORT) [-c client.properties]
       cub zk-ready HOST:PORT SECONDS
       cub sr-ready|connect-ready HOST PORT SECONDS
Waits until a server is ready. The other commands of Confluent's cub are not supported.
`

const probePause = 200 * time.Millisecond

// probe checks once whether a server is ready.
type probe func(context.Context) error

// cub imitates the command of that name in Confluent's images, which waits until a server is ready. Compose
// files use it in health checks and to wait for other services.
func cub(env *cli.Env, args []string) int {
	check, seconds, err := parseCub(env, args)
	limit, limitErr := strconv.ParseUint(seconds, 10, 31)
	if err == nil && limitErr != nil {
		err = fmt.Errorf("%q is not a number of seconds", seconds)
	}
	if err != nil {
		fmt.Fprintf(env.Err, "cub: %v\n%s", err, cubUsage)
		return 2
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(limit)*time.Second)
	defer cancel()
	cause, retries := context.DeadlineExceeded, cli.Retries{Out: env.Err}
	for ctx.Err() == nil {
		stop := retries.ReportIfSlow("no server has answered yet")
		err = check(ctx)
		stop()
		if err == nil {
			return 0
		}
		if ctx.Err() == nil || errors.Is(cause, context.DeadlineExceeded) {
			// The previous error is more useful than the error of an attempt that the deadline cut short.
			cause = err
		}
		retries.Failed("probe", cause.Error())
		time.Sleep(probePause)
	}
	fmt.Fprintf(env.Err, "cub %s: not ready after %d s: %v\n", args[0], limit, cause)
	return 1
}

func parseCub(env *cli.Env, args []string) (check probe, seconds string, err error) {
	spec := &opt.Spec{Flags: []opt.Flag{
		{Name: "bootstrap_broker_list", Short: "b", Arity: opt.Required, OnRepeat: opt.UseLast},
		{Name: "zookeeper_connect", Short: "z", Arity: opt.Required, OnRepeat: opt.UseLast},
		{Name: "config", Short: "c", Arity: opt.Required, OnRepeat: opt.UseLast},
		{Name: "security-protocol", Short: "s", Arity: opt.Required, OnRepeat: opt.UseLast}, // ignored
	}}
	o, err := spec.Parse(args)
	if err != nil {
		return nil, "", err
	}
	fmt.Fprint(env.Err, o.Warnings)
	httpPaths := map[string]string{"sr-ready": "/config", "connect-ready": "/"}
	switch words := o.Positional; {
	case len(words) == 3 && words[0] == "zk-ready":
		check, err = zooKeeperProbe(env, words[1], 0)
		return check, words[2], err
	case len(words) == 3 && words[0] == "kafka-ready":
		check, err = kafkaProbe(env, o, words[1])
		return check, words[2], err
	case len(words) == 4 && httpPaths[words[0]] != "":
		return httpProbe("http://" + net.JoinHostPort(words[1], words[2]) + httpPaths[words[0]]), words[3], nil
	}
	return nil, "", fmt.Errorf("unknown command, or the wrong number of arguments: %q", o.Positional)
}

func kafkaProbe(env *cli.Env, o *opt.Options, count string) (probe, error) {
	brokers, err := strconv.Atoi(count)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%q is not a number of brokers", count)
	case o.Count("bootstrap_broker_list", "zookeeper_connect") != 1:
		return nil, errors.New("kafka-ready needs either -b or -z")
	case o.Has("zookeeper_connect"):
		return zooKeeperProbe(env, o.ValueOr("zookeeper_connect", ""), brokers)
	}
	settings := kclient.Props{}
	if file := o.ValueOr("config", ""); file != "" {
		// The file is often a broker's server.properties, so the warnings about keys that a client does not know
		// are discarded.
		if settings, err = kclient.LoadProps(io.Discard, file); err != nil {
			return nil, err
		}
	}
	quiet := *env
	quiet.Err = io.Discard
	return func(ctx context.Context) error {
		deadline, _ := ctx.Deadline()
		p, left := maps.Clone(settings), strconv.FormatInt(max(time.Until(deadline).Milliseconds(), 1), 10)
		p["default.api.timeout.ms"], p["request.timeout.ms"] = left, left
		client, err := kclient.ConnectAdmin(&quiet, o.ValueOr("bootstrap_broker_list", ""), p)
		if err != nil {
			return err
		}
		defer client.Close()
		ids, err := kclient.BrokerIDs(ctx, client)
		if err != nil && ctx.Err() != nil {
			return errors.New("no broker answers; if the listener uses TLS or SASL, pass the client properties with -c")
		} else if err != nil {
			return err
		}
		return checkBrokerCount(len(ids), brokers)
	}, nil
}

// zooKeeperProbe returns a probe that opens a session. If brokers is positive, the probe also requires that
// many registered brokers.
func zooKeeperProbe(env *cli.Env, connect string, brokers int) (probe, error) {
	jvm, err := startscript.KafkaTool.Read(env.Getenv)
	if err != nil {
		return nil, err
	}
	flags := jvm.Flags()
	if strings.EqualFold(env.Getenv("ZOOKEEPER_SASL_ENABLED"), "false") {
		flags += " -Dzookeeper.sasl.client=false"
	}
	security, err := zkclient.LoadToolSecurity(flags, "")
	return func(ctx context.Context) error {
		client, err := kafkazk.Connect(ctx, connect, zkclient.Config{Security: security})
		if err != nil {
			return err
		}
		defer client.Close()
		if brokers <= 0 {
			return nil
		}
		ids, err := client.ListChildren(ctx, znode.BrokersPath)
		if err != nil {
			return err
		}
		return checkBrokerCount(len(ids), brokers)
	}, err
}

func checkBrokerCount(found, wanted int) error {
	if found < wanted {
		return fmt.Errorf("found %d of %d brokers", found, wanted)
	}
	return nil
}

func httpProbe(url string) probe {
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode/100 != 2 {
			return fmt.Errorf("%s returned %s", url, resp.Status)
		}
		return nil
	}
}
