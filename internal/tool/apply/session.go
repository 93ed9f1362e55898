package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/users"
)

func connectionFlags() []opt.Flag {
	return []opt.Flag{
		opt.Value("bootstrap-server", "host:port,...", "The brokers to connect to.").WithShort("b"),
		opt.Value("command-config", "file", "A file of client properties, such as those for TLS and SASL."),
	}
}

// session is a connection to a cluster.
type session struct {
	env     *cli.Env
	caller  users.Caller
	client  *kgo.Client
	brokers []kmsg.MetadataResponseBroker // sorted by id
	timeout time.Duration                 // of one request with its retries, and of one wait

	// throttledUntil is when a broker that has applied a quota will read the next request.
	throttledUntil time.Time
}

func connect(env *cli.Env, o *opt.Options) (*session, error) {
	props, err := kclient.LoadOptionalProps(env.Err, o.ValueOr("command-config", ""))
	if err != nil {
		return nil, err
	}
	servers := cmp.Or(kclient.BootstrapServers(o), props["bootstrap.servers"])
	if servers == "" {
		return nil, opt.Errorf("name the cluster with --bootstrap-server or %s", cli.ProfileVariable)
	}
	client, err := kclient.ConnectAdmin(env, servers, props)
	if err != nil {
		return nil, err
	}
	s := &session{
		env: env, caller: users.Caller{Env: env, Props: props}, client: client,
		timeout: props.AdminTimeout("default.api.timeout.ms"),
	}
	ctx, cancel := s.context()
	defer cancel()
	nodes, err := kclient.ClusterNodes(ctx, client)
	if java.IsTimeout(err) || err == nil && len(nodes.Brokers) == 0 {
		err = fmt.Errorf("no broker answers at %s", servers)
	}
	if err != nil {
		client.Close()
		return nil, err
	}
	s.brokers = slices.SortedFunc(slices.Values(nodes.Brokers), func(a, b kmsg.MetadataResponseBroker) int {
		return cmp.Compare(a.NodeID, b.NodeID)
	})
	return s, nil
}

// context limits one request. A run as a whole has no limit, because it may have any number of them.
func (s *session) context() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), s.timeout)
}

// maxThrottle bounds the wait that one response can ask for.
const maxThrottle = 15 * time.Minute

// request sends a request to one broker, or to the client as a whole, and returns its response.
func request[R kmsg.Response](s *session, to kmsg.Requestor, req kmsg.Request) (none R, _ error) {
	if wait := time.Until(s.throttledUntil); wait > 0 {
		if wait > 5*time.Second {
			fmt.Fprintf(s.env.Err, "Waiting %v for a quota of the cluster.\n", wait.Round(time.Second))
		}
		time.Sleep(wait)
	}
	if limited, hasTimeout := req.(kmsg.SetTimeoutRequest); hasTimeout {
		limited.SetTimeout(int32(min(s.timeout/2, time.Hour).Milliseconds()))
	}
	ctx, cancel := s.context()
	defer cancel()
	resp, err := to.Request(ctx, req)
	if err != nil {
		return none, fmt.Errorf("the request %s failed: %w", kmsg.NameForKey(req.Key()), err)
	}
	if throttled, canThrottle := resp.(kmsg.ThrottleResponse); canThrottle {
		millis, _ := throttled.Throttle()
		s.throttledUntil = time.Now().Add(min(time.Duration(millis)*time.Millisecond, maxThrottle))
	}
	return resp.(R), nil
}

// anyBroker sends each request to a node that can serve it.
func (s *session) anyBroker() kmsg.Requestor { return kclient.RetryingClient{Client: s.client} }

func isDenial(err error) bool {
	return java.HasCode(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed)
}
