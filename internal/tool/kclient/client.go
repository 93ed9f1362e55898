package kclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// Kind says which of Apache's clients a tool's settings are for: each knows other keys.
type Kind uint8

const (
	Admin Kind = iota
	Producer
	Consumer
)

// Connect makes a client from bootstrap servers, settings in Apache's spelling and options of the tool's own,
// which win. It has waited for a server, as long as Apache's first request or record would, unless it
// consumes.
func Connect(env *cli.Env, k Kind, bootstrap string, p Props, own ...kgo.Opt) (*kgo.Client, error) {
	seeds, err := SeedBrokers(bootstrap)
	if err != nil {
		return nil, err
	}
	limit, err := p.Millis("default.api.timeout.ms", time.Minute)
	if err != nil {
		return nil, err
	}
	backoff, err := backoffOf(p)
	if err != nil {
		return nil, err
	}
	hook, err := onConnect(env, p)
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.DisableClientMetrics(),
		kgo.RetryTimeout(limit),
		kgo.RequestRetries(1 << 20),
		kgo.RetryBackoffFn(backoff),
		kgo.SoftwareNameAndVersion("kalda", cli.KafkaVersion),
		kgo.WithHooks(hook),
	}
	secure, err := securityOpts(p)
	if err != nil {
		return nil, err
	}
	opts = append(opts, secure...)
	mapped, err := mapProps(env, k, p)
	if err != nil {
		return nil, err
	}
	opts = append(append(opts, mapped...), own...)
	client, err := kgo.NewClient(opts...)
	if err != nil || k == Consumer {
		return client, err
	}
	if k == Producer {
		if limit, err = p.Millis("max.block.ms", time.Minute); err != nil {
			return nil, err
		}
	}
	if !reach(env, client, limit, backoff) {
		client.Close() // its requests fail at once, each saying that it found no node
	}
	return client, nil
}

// reach waits until a server answers, and says whether one did in time. Scripts that start a server run a
// tool to wait for it; the client's own requests fail at the first refusal.
func reach(env *cli.Env, client *kgo.Client, limit time.Duration, backoff func(int) time.Duration) bool {
	told := false
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for tries := 1; ; tries++ {
		err := ping(ctx, client)
		if err == nil || !isAway(err) && ctx.Err() == nil {
			return true // what else is wrong, a request says better
		}
		if isClosed(err) && !told {
			fmt.Fprintln(env.Err, "WARN The server closes connections at once. It may be about to start, or want "+
				"TLS or SASL: see security.protocol.")
			told = true
		}
		if env.NoWait {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(backoff(tries)):
		}
	}
}

// ping asks what brokers and controllers answer: a controller closes the connection on the client's own Ping.
func ping(ctx context.Context, client *kgo.Client) (err error) {
	for _, seed := range client.SeedBrokers() {
		if _, err = AskVersions(ctx, seed); err == nil || ctx.Err() != nil {
			return err
		}
	}
	return err
}

// AskVersions asks a node what it serves.
func AskVersions(ctx context.Context, at kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kalda", cli.KafkaVersion
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return nil, err
	}
	return resp, java.ErrorFor(resp.ErrorCode, nil)
}

// isAway says that nobody listens yet: the connection was refused, or closed as the proxy of a container does
// whose server is still to come.
func isAway(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return ok && dial.Op != "remote error" || isClosed(err)
}

func isClosed(err error) bool {
	_, first := errors.AsType[*kgo.ErrFirstReadEOF](err)
	return first || errors.Is(err, io.EOF)
}

// backoffOf is how long to wait before a request is repeated: longer each time.
func backoffOf(p Props) (func(tries int) time.Duration, error) {
	first, err1 := p.Millis("retry.backoff.ms", 100*time.Millisecond)
	most, err2 := p.Millis("retry.backoff.max.ms", time.Second)
	return func(tries int) time.Duration {
		return min(max(most, first), first<<min(max(tries-1, 0), 10))
	}, cli.FirstError(err1, err2)
}

// ApiContext bounds one command by default.api.timeout.ms.
func ApiContext(p Props) (context.Context, context.CancelFunc) {
	limit, err := p.Millis("default.api.timeout.ms", time.Minute)
	if err != nil {
		limit = time.Minute
	}
	return context.WithTimeout(context.Background(), limit)
}

// SeedBrokers checks bootstrap servers: each is host:port, and at least one name must resolve.
func SeedBrokers(bootstrap string) ([]string, error) {
	var seeds []string
	for s := range strings.SplitSeq(bootstrap, ",") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		s = s[strings.LastIndex(s, "://")+1:]
		s = strings.TrimPrefix(s, "//")
		host, port, err := net.SplitHostPort(s)
		if err == nil {
			_, err = strconv.ParseUint(port, 10, 16)
		}
		if err != nil || host == "" {
			return nil, fmt.Errorf("Invalid url in bootstrap.servers: %s", s)
		}
		seeds = append(seeds, s)
	}
	if len(seeds) == 0 {
		return nil, fmt.Errorf("No resolvable bootstrap urls given in bootstrap.servers")
	}
	for _, s := range seeds {
		host, _, _ := net.SplitHostPort(s)
		if _, err := net.DefaultResolver.LookupHost(context.Background(), host); err == nil {
			return seeds, nil
		}
	}
	return nil, fmt.Errorf("No resolvable bootstrap urls given in bootstrap.servers")
}

// dialed looks at connections: it says once a second that a broker does not answer, and sizes the buffers of
// the sockets of those that do.
type dialed struct {
	env           *cli.Env
	last          atomic.Int64
	read, written int // bytes; 0: as the system has them
}

func onConnect(env *cli.Env, p Props) (*dialed, error) {
	written, err1 := p.Number("send.buffer.bytes", 0)
	read, err2 := p.Number("receive.buffer.bytes", 0)
	return &dialed{env: env, read: int(max(read, 0)), written: int(max(written, 0))}, cli.FirstError(err1, err2)
}

// size sets the buffers of a socket. A system that refuses keeps its own.
func (d *dialed) size(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	socket, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	if d.read > 0 {
		_ = socket.SetReadBuffer(d.read)
	}
	if d.written > 0 {
		_ = socket.SetWriteBuffer(d.written)
	}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (d *dialed) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	now := time.Now().Unix()
	if err == nil {
		d.size(conn)
		return
	}
	if d.last.Swap(now) == now {
		return
	}
	id, addr := max(b.NodeID, -1), net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	if _, unknown := errors.AsType[*net.DNSError](err); unknown && id >= 0 {
		fmt.Fprintf(d.env.Err, "WARN Error connecting to node %s (id: %d): java.net.UnknownHostException: %s. The "+
			"broker says that clients reach it there: see its advertised.listeners.\n", addr, id, b.Host)
		return
	}
	fmt.Fprintf(d.env.Err, "WARN Connection to node %d (%s) could not be established. Node may not be "+
		"available.\n", id, addr)
}

func (p Props) Millis(key string, def time.Duration) (time.Duration, error) {
	n, err := p.Number(key, def.Milliseconds())
	return time.Duration(n) * time.Millisecond, err
}

func (p Props) Number(key string, def int64) (int64, error) {
	v, ok := p[key]
	if !ok {
		return def, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("Invalid value %s for configuration %s: Not a number of type LONG", v, key)
	}
	return n, nil
}

func (p Props) Bool(key string, def bool) (bool, error) {
	switch v, ok := p[key]; {
	case !ok:
		return def, nil
	case strings.EqualFold(v, "true"):
		return true, nil
	case strings.EqualFold(v, "false"):
		return false, nil
	default:
		return false, fmt.Errorf("Invalid value %s for configuration %s: Expected value to be either true or "+
			"false", v, key)
	}
}

func OneOf(key, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return fmt.Errorf("Invalid value %s for configuration %s: String must be one of: %s",
		value, key, strings.Join(allowed, ", "))
}

// Controller is asked only what it serves: else it closes the connection. The client sees to that with
// brokers, but takes a node that doesn't serve Produce for one that tells nothing of what it does.
type Controller struct{ *kgo.Broker }

// Request implements kmsg.Requestor.
func (c *Controller) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	served, err := AskVersions(ctx, c.Broker)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(served.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == req.Key()
	}) {
		return nil, java.ErrNotServed
	}
	return c.Broker.Request(ctx, req)
}

// ActiveController finds the leader of the metadata quorum from any controller. Controllers answer no
// Metadata, so the client cannot find it by itself: it is asked at the address that the others know of it.
func ActiveController(ctx context.Context, client *kgo.Client) (*Controller, error) {
	seeds := client.SeedBrokers()
	var last error
	for _, seed := range seeds {
		nodes, err := DescribeControllers(ctx, seed)
		if err != nil {
			last = err
			continue
		}
		for _, n := range nodes.Brokers {
			if n.NodeID != nodes.ControllerID {
				continue
			}
			if err := client.UpdateSeedBrokers(net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port)))); err != nil {
				return nil, err
			}
			return &Controller{client.SeedBrokers()[0]}, nil
		}
		return &Controller{seed}, nil
	}
	return nil, last
}

func DescribeControllers(ctx context.Context, at kmsg.Requestor) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = 2
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return nil, err
	}
	return resp, java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
}
