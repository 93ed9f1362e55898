package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/transport"
)

// plainNetwork connects without TLS, and remembers the addresses that did not answer.
func (x *examination) plainNetwork() transport.Network {
	if x.rotator == nil {
		x.rotator = transport.NewRotator(x.host.network())
	}
	return x.rotator
}

// ask sends one Kafka request. Without an answer it gives each other address of the name its turn, to which
// the transport.Rotator in via leads.
func (x *examination) ask(
	ctx context.Context, via transport.Network, addr string, req kmsg.Request,
) (resp kmsg.Response, err error) {
	addresses := 1
	ctx = transport.OnResolved(ctx, func(n int) { addresses = n })
	for turn := 0; turn < addresses; turn++ {
		if resp, err = x.host.Ask(ctx, via, addr, req); err == nil || isRefusal(err) {
			break
		}
	}
	return resp, err
}

// isRefusal excludes a hang-up during a TLS handshake, which a proxy without a backend causes too.
func isRefusal(err error) bool { return peer.IsRejected(err) && !peer.IsDisconnect(err) }

// bootstrapServer is what a first contact has shown about one entry of --bootstrap-server.
type bootstrapServer struct {
	addr     string
	dialErr  error
	security *authn.Client // the last one that was tried
	err      error         // of ApiVersions
}

func (s *bootstrapServer) isSilent() bool { return errors.Is(s.err, context.DeadlineExceeded) }

// rank is lower for a server that can tell more about the cluster, or about why it refuses.
func (s *bootstrapServer) rank() int {
	switch {
	case s.dialErr != nil:
		return 3
	case s.isSilent():
		return 2
	case s.err != nil:
		return 1
	}
	return 0
}

// contact tries the security settings in turn, until the server does not reject one.
func (x *examination) contact(ctx context.Context, s *bootstrapServer, settings []*authn.Client) {
	if s.dialErr = x.host.Dial(ctx, s.addr); s.dialErr != nil {
		return
	}
	for _, s.security = range settings {
		// A server that wants SASL answers ApiVersions too, so only Verify shows that it rejects a client.
		if _, s.err = x.ask(ctx, s.security, s.addr, kmsg.NewPtrApiVersionsRequest()); s.isSilent() {
			return
		}
		rejection := s.security.Verify(ctx, s.addr)
		if rejection == nil {
			return
		}
		s.err = rejection
	}
}

// clientSecurities returns the settings of --command-config, or else none and then the node's own.
func (x *examination) clientSecurities() ([]*authn.Client, error) {
	client, err := authn.NewClient(x.o.Client, jaas.SystemProperties(schema.KafkaFlags(x.host.Getenv)))
	if err != nil {
		return nil, err
	}
	client.Network = x.plainNetwork()
	if x.o.Client == nil && x.security != nil && x.cfg.Broker {
		return []*authn.Client{client, x.security.Client(x.cfg.InterBrokerListener)}, nil
	}
	return []*authn.Client{client}, nil
}

// chooseServer contacts all bootstrap servers at once and reports those that do not answer or reject the
// client. It returns the one to ask about the cluster and the settings that it accepts, which are nil if
// there is no such server.
func (x *examination) chooseServer(ctx context.Context) (string, *authn.Client) {
	const advice = "Give a client's settings for it with --command-config."
	settings, err := x.clientSecurities()
	if err != nil {
		x.add(Error, "security", x.o.Bootstrap, err.Error(), advice)
		return "", nil
	}
	var servers []*bootstrapServer
	var contacts sync.WaitGroup
	for addr := range strings.SplitSeq(x.o.Bootstrap, ",") {
		s := &bootstrapServer{addr: strings.TrimSpace(addr)}
		servers = append(servers, s)
		contacts.Go(func() { x.contact(ctx, s, settings) })
	}
	contacts.Wait()
	best := slices.MinFunc(servers, func(a, b *bootstrapServer) int { return a.rank() - b.rank() })
	for _, s := range servers {
		switch {
		case s.dialErr != nil:
			x.add(Error, "cluster", s.addr, "it can't be dialled: "+reason(s.dialErr).Error(),
				"Start the node, or correct the address; look for a firewall between.")
		case s != best && peer.IsRejected(s.err):
			x.add(Error, "security", s.addr, s.err.Error(), advice)
		case s.isSilent() && !best.isSilent():
			x.add(Warning, "cluster", s.addr, "it accepts connections but does not answer within "+
				dialTimeout.String(), "Check whether its process is paused or overloaded, and any proxy before it.")
		}
	}
	if best.isSilent() { // It may only be slow, as with a login whose KDC is down. Verify waits longer.
		for _, best.security = range settings {
			if best.err = best.security.Verify(ctx, best.addr); best.err == nil {
				break
			}
		}
	}
	if peer.IsRejected(best.err) {
		x.add(Error, "security", best.addr, best.err.Error(), advice)
		return "", nil
	}
	return best.addr, best.security
}
