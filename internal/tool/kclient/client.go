package kclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// ConnectAdmin creates an admin client, and waits for a bootstrap server to answer, for at most
// default.api.timeout.ms. If none answers, it returns a closed client and no error. It adds the bootstrap
// servers and the running tool's defaults to p.
func ConnectAdmin(env *cli.Env, bootstrap string, p Props) (*kgo.Client, error) {
	return connectAdmin(env, bootstrap, p, true)
}

// ConnectByTopicNames is like ConnectAdmin, but its Fetch and OffsetFetch requests stay at the versions that
// identify topics by name.
func ConnectByTopicNames(env *cli.Env, bootstrap string, p Props) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9)
	return connectAdmin(env, bootstrap, p, true, kgo.MaxVersions(versions))
}

// ConnectControllers is like ConnectAdmin, but for --bootstrap-controller: it does not warn if the server is
// a controller.
func ConnectControllers(env *cli.Env, bootstrap string, p Props) (*kgo.Client, error) {
	return connectAdmin(env, bootstrap, p, false)
}

func connectAdmin(
	env *cli.Env, bootstrap string, p Props, wantBroker bool, extraOpts ...kgo.Opt,
) (*kgo.Client, error) {
	p["bootstrap.servers"] = bootstrap
	for name, value := range adminDefaults(env.Name) {
		p[name] = p.Get(name, value)
	}
	s, err := loadSettings(env, Admin, p)
	if err != nil {
		return nil, err
	}
	client, err := newClient(env, s, extraOpts...)
	if err == nil {
		// Ignore a failure here. The tool's first request will fail in the same way, and the tool then prints the
		// same message as Apache's tool.
		_ = awaitServer(env, s, client, wantBroker)
	}
	return client, err
}

// adminDefaults returns the settings for which one of Apache's tools overrides the admin client's defaults.
func adminDefaults(tool string) Props {
	return map[string]Props{
		"kafka-get-offsets":         {"client.id": "GetOffsetShell"},
		"kafka-leader-election":     {"default.api.timeout.ms": "30000", "request.timeout.ms": "15000"},
		"kafka-log-dirs":            {"client.id": "log-dirs-tool"},
		"kafka-reassign-partitions": {"client.id": "reassign-partitions-tool"},
	}[tool]
}

// AdminTimeout returns the effective value of one of an admin client's timeouts. p must have been validated
// by ConnectAdmin.
func (p Props) AdminTimeout(name string) time.Duration {
	s, err := resolveSettings(Admin, p)
	if err != nil {
		panic(err)
	}
	return s.duration(name)
}

// APITimeoutContext returns a context that expires after default.api.timeout.ms. p must have been validated
// by ConnectAdmin.
func APITimeoutContext(p Props) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), p.AdminTimeout("default.api.timeout.ms"))
}

// Options returns the options of an admin client, for a long-running tool that makes its own clients. They
// keep all bootstrap servers. It fails if a server refuses the login, but not if none answers.
func Options(env *cli.Env, bootstrap string, p Props) ([]kgo.Opt, error) {
	p["bootstrap.servers"] = bootstrap
	p["client.id"] = p.Get("client.id", "kalda-"+env.Name)
	s, err := loadSettings(env, Admin, p)
	if err != nil {
		return nil, err
	}
	return connectionOptions(env, s)
}

func newClient(env *cli.Env, s *settings, extraOpts ...kgo.Opt) (*kgo.Client, error) {
	opts, err := connectionOptions(env, s)
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(append(opts, extraOpts...)...)
}

func connectionOptions(env *cli.Env, s *settings) ([]kgo.Opt, error) {
	seeds, err := ParseBootstrapServers(s.values["bootstrap.servers"])
	if errors.Is(err, errUnresolvable) && len(seeds) > 0 && s.number("bootstrap.resolve.timeout.ms") > 0 {
		err = nil // each dial resolves the names again (KIP-909)
	}
	if err != nil && s.kind != Admin {
		err = fmt.Errorf("org.apache.kafka.common.KafkaException: Failed to construct kafka %s\nCaused by: %w",
			s.kind, configError("%w", err))
	}
	if err != nil {
		return nil, err
	}
	if s.retries == nil {
		s.retries = &retryLog{Out: env.Err}
	}
	security, err := securityOptions(env, s, seeds[0])
	if err != nil {
		return nil, err
	}
	// A buffer size that is not set explicitly is left to the kernel, whose automatic sizing performs better
	// than the fixed defaults of Java's clients.
	hook := &connectHook{env: env}
	if s.isSet("send.buffer.bytes") {
		hook.writeBufferBytes = int(s.number("send.buffer.bytes"))
	}
	if s.isSet("receive.buffer.bytes") {
		hook.readBufferBytes = int(s.number("receive.buffer.bytes"))
	}
	slow := &slowAnswers{retryLog: s.retries, pending: map[requestKind]*pendingRequests{}}
	if s.kind == Consumer {
		slow.fetchWait = s.duration("fetch.max.wait.ms")
	}
	opts := append(s.clientOptions(),
		kgo.SeedBrokers(seeds...), kgo.WithHooks(hook, slow), kgo.WithLogger(slow))
	return slices.Clip(append(opts, security...)), nil
}

// awaitServer waits until a bootstrap server answers, because scripts that start a server rely on the tools
// to wait for it. On a timeout it closes the client, whose requests then fail immediately as timed out. If
// wantBroker is set, it prints a warning if the server turns out to be a controller.
func awaitServer(env *cli.Env, s *settings, client *kgo.Client, wantBroker bool) error {
	var first int
	var versions *kmsg.ApiVersionsResponse
	err := retryTransient(context.Background(), env, s, func(ctx context.Context) (err error) {
		first, versions, err = firstToAnswer(ctx, client.SeedBrokers())
		return err
	})
	// An admin client keeps only the seed that answered. Otherwise the client would try a dead seed again and
	// again, and wait for that seed each time. A producer keeps all seeds, because it may run for so long that
	// all the brokers it has learned about are gone.
	if seeds := client.OptValue(kgo.SeedBrokers).([]string); err == nil && s.kind == Admin && len(seeds) > 1 {
		_, err = UseOnlySeed(client, seeds[first])
	}
	if java.IsTimeout(err) {
		client.Close()
	}
	if err == nil && wantBroker && !supportsAPI(versions, kmsg.Metadata.Int16()) { // Controllers lack that API.
		fmt.Fprintln(env.Err, "WARN The remote node is not a BROKER: the bootstrap server is a controller's listener. Use a broker's port.")
	}
	return err
}

// supportsAPI reports whether a node's ApiVersions response lists the API key.
func supportsAPI(versions *kmsg.ApiVersionsResponse, key int16) bool {
	return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == key
	})
}

// retryTransient repeats call while call fails with a transient error. When ctx ends or s.callTimeout() has
// passed, retryTransient gives up and returns context.DeadlineExceeded. If env.NoWait is set, it gives up as
// soon as the server is unreachable.
func retryTransient(ctx context.Context, env *cli.Env, s *settings, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.callTimeout())
	defer cancel()
	warned := false
	for attempt := 1; ctx.Err() == nil; attempt++ {
		err := call(ctx)
		if !isTransient(err) {
			return err
		}
		if isClosedByPeer(err) && !warned {
			fmt.Fprintln(env.Err, "WARN The server closed the connection immediately. It may still be starting, be at its limit max.connections.per.ip, or require TLS or SASL: check security.protocol.")
			warned = true
		}
		if env.NoWait && isUnreachable(err) {
			break
		}
		if !isUnreachable(err) {
			s.retries.onFailure("Metadata", err)
		}
		clock.Sleep(ctx.Done(), s.backoff(attempt))
	}
	return context.DeadlineExceeded
}

func isTransient(err error) bool {
	return isUnreachable(err) || kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// RequestAPIVersions sends an ApiVersions request to node.
func RequestAPIVersions(ctx context.Context, node kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kalda", cli.KafkaVersion
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return nil, err
	}
	return resp, java.ErrorFor(resp.ErrorCode, nil)
}

// isUnreachable reports whether err is a network error other than a TLS alert, or means that the peer closed
// the connection. Either may mean that the server has not started yet: a container's port proxy accepts and
// closes connections while its server is not listening.
func isUnreachable(err error) bool {
	netErr, ok := errors.AsType[*net.OpError](err)
	return ok && netErr.Op != "remote error" || isClosedByPeer(err)
}

func isClosedByPeer(err error) bool {
	_, closedBeforeResponse := errors.AsType[*kgo.ErrFirstReadEOF](err)
	return closedBeforeResponse || errors.Is(err, io.EOF)
}

var errUnresolvable = errors.New("No resolvable bootstrap urls given in bootstrap.servers")

// ParseBootstrapServers parses a list of bootstrap servers, and fails unless at least one of their host names
// resolves. As in Java, the port follows the last colon, so an IPv6 address needs no brackets.
func ParseBootstrapServers(bootstrap string) (seeds []string, err error) {
	err = errUnresolvable
	for url := range strings.FieldsSeq(strings.ReplaceAll(bootstrap, ",", " ")) {
		address := url
		if _, after, ok := strings.Cut(url, "://"); ok {
			address = after
		}
		colon := strings.LastIndex(address, ":")
		port := address[colon+1:]
		if _, parseErr := strconv.ParseUint(port, 10, 16); parseErr != nil || colon < 0 {
			return nil, fmt.Errorf("Invalid url in bootstrap.servers: %s", url)
		}
		host := cmp.Or(strings.Trim(address[:colon], "[]"), "localhost")
		seeds = append(seeds, net.JoinHostPort(host, port))
		if err == nil {
			continue
		}
		if _, lookupErr := net.DefaultResolver.LookupHost(context.Background(), host); lookupErr == nil {
			err = nil
		}
	}
	return seeds, err
}

// connectHook sets the socket buffer sizes of new connections and reports failed connection attempts. It
// prints at most one failure per second, but always prints the first "connection refused" of each address.
type connectHook struct {
	env                               *cli.Env
	lastFailure                       atomic.Int64 // the Unix time, in seconds, of the latest failure
	refused                           sync.Map     // the addresses whose refusal has been reported
	readBufferBytes, writeBufferBytes int          // 0 for the system's default
}

// setBufferSizes sets the socket's buffer sizes. If the system rejects them, its defaults stay in effect.
func (h *connectHook) setBufferSizes(conn net.Conn) {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		h.setBufferSizes(wrapper.NetConn())
		return
	}
	socket, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	if h.readBufferBytes > 0 {
		_ = socket.SetReadBuffer(h.readBufferBytes)
	}
	if h.writeBufferBytes > 0 {
		_ = socket.SetWriteBuffer(h.writeBufferBytes)
	}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (h *connectHook) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	now := time.Now().Unix()
	id, addr := max(b.NodeID, -1), net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	isAbandoned := errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed)
	isLoginRefused := peer.IsSecurityError(err) || errors.Is(err, kerr.SaslAuthenticationFailed)
	if isLoginRefused {
		h.env.NoteConnection(addr, nil)
	} else if !isAbandoned {
		h.env.NoteConnection(addr, err)
	}
	if err == nil {
		h.setBufferSizes(conn)
		return
	}
	cause, firstRefusal := "", false
	if peer.IsConnRefused(err) {
		_, reported := h.refused.LoadOrStore(addr, true)
		cause, firstRefusal = " Cause: connection refused.", !reported
	}
	if isAbandoned || h.lastFailure.Swap(now) == now && !firstRefusal {
		return
	}
	if isLoginRefused {
		fmt.Fprintf(h.env.Err, "ERROR Connection to node %d (%s) failed authentication due to: %v\n", id, addr, err)
		return
	}
	if _, unknown := errors.AsType[*net.DNSError](err); unknown && id >= 0 {
		fmt.Fprintf(h.env.Err, "WARN Error connecting to node %s (id: %d): java.net.UnknownHostException: %s. "+
			"The broker advertises this address to clients: check its advertised.listeners.\n", addr, id, b.Host)
		return
	}
	// The cause comes last, so that scripts still find Apache's message unchanged.
	fmt.Fprintf(h.env.Err, "WARN Connection to node %d (%s) could not be established. Node may not be available.%s\n", id, addr, cause)
}

// Controller sends requests to a KRaft controller. It first checks that the controller supports the API,
// because a controller closes the connection on an unsupported request. franz-go makes that check only for
// brokers: if a node does not support Produce, franz-go treats its supported APIs as unknown.
type Controller struct{ *kgo.Broker }

// Request implements kmsg.Requestor.
func (c *Controller) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	versions, err := RequestAPIVersions(ctx, c.Broker)
	if err != nil {
		return nil, err
	}
	if !supportsAPI(versions, req.Key()) {
		return nil, java.ErrNotServedByController
	}
	return c.Broker.Request(ctx, req)
}

// ActiveController finds the leader of the metadata quorum, starting from any controller. Controllers do not
// answer Metadata requests, so franz-go cannot find the leader itself. The leader is contacted at the address
// that DescribeCluster reports, which becomes the client's only seed. If the leader does not answer there,
// ActiveController waits for a new leader. If the first DescribeCluster response names no leader, the result
// is the controller at the client's first seed.
func ActiveController(ctx context.Context, client *kgo.Client) (*Controller, error) {
	var nodeErr error
	for seed := client.SeedBrokers()[0]; ; {
		nodes, err := DescribeControllers(ctx, seed)
		if err != nil {
			return nil, cmp.Or(nodeErr, err)
		}
		var addresses []string
		for _, n := range nodes.Brokers {
			address := net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port)))
			addresses = append(addresses, address)
			if n.NodeID != nodes.ControllerID {
				continue
			}
			leader, err := UseOnlySeed(client, address)
			if err != nil {
				return nil, err
			}
			if _, err = RequestAPIVersions(ctx, leader); !isTransient(err) {
				return &Controller{leader}, nil
			}
			nodeErr = &java.NodeError{Node: n.NodeID, Cause: err}
		}
		if nodeErr == nil {
			return &Controller{seed}, nil
		}
		if !sleepBeforeRetry(ctx) || client.UpdateSeedBrokers(addresses...) != nil {
			return nil, nodeErr
		}
		first, _, _ := firstToAnswer(ctx, client.SeedBrokers()) // If none answers, the loop's next request fails.
		seed = client.SeedBrokers()[first]
	}
}

var errNotAController = errors.New("it is not among the cluster's controllers")

// ControllerWithID waits until the controller with the given id, active or not, answers. It makes that
// controller the client's only seed, so a Controller obtained earlier can no longer be used.
func ControllerWithID(ctx context.Context, client *kgo.Client, id int32) (*Controller, error) {
	nodes, err := DescribeControllers(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(nodes.Brokers, func(n kmsg.DescribeClusterResponseBroker) bool {
		return n.NodeID == id
	})
	if i < 0 {
		return nil, &java.NodeError{Node: id, Cause: errNotAController}
	}
	n := nodes.Brokers[i]
	node, err := UseOnlySeed(client, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
	if err != nil {
		return nil, err
	}
	for {
		if _, err = RequestAPIVersions(ctx, node); !isTransient(err) {
			return &Controller{node}, nil
		}
		if !sleepBeforeRetry(ctx) {
			return nil, &java.NodeError{Node: id, Cause: err}
		}
	}
}

// DescribeControllers asks a controller for the endpoints of all controllers.
func DescribeControllers(
	ctx context.Context, controller kmsg.Requestor,
) (*kmsg.DescribeClusterResponse, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = 2 // controllers instead of brokers
	resp, err := req.RequestWith(ctx, controller)
	if err != nil {
		return nil, err
	}
	return resp, java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
}
