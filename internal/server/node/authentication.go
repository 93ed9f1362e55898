package node

import (
	"context"
	"fmt"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/security/authn"
	"github.com/kalda/kalda/internal/wire"
)

// loadSecurity runs first, so that a node that cannot be secured touches neither its data nor the network.
func (n *Node) loadSecurity(ctx context.Context) (err error) {
	n.security, err = authn.NewNode(ctx, authn.NodeConfig{
		Server: n.cfg, Properties: n.properties, Image: n.image.Load, Network: n.network,
		Log: n.logs.Named("security"),
	})
	return err
}

func (n *kraftNode) controllerNetwork() *authn.Client {
	return n.security.Client(n.cfg.ControllerListenerNames[0])
}

func (n *Node) reconfigureSecurity() {
	if err := n.security.Reconfigure(n.running, n.cfg.WithSecrets(n.dynamic())); err != nil {
		n.log.Error("cannot apply the dynamic security settings; keeping the previous ones", "error", err)
	}
}

// serveClients opens the broker's listeners, unless they would have the file's settings in place of dynamic
// ones, which may be stricter.
func (n *Node) serveClients() error {
	if err := n.security.Unapplied(); err != nil {
		return fmt.Errorf("this broker's dynamic configuration cannot be applied: %w", err)
	}
	return n.serve(n.cfg.BrokerListeners, n.broker.Table())
}

// validateSecurity checks the dynamic settings that this broker is about to get. The controller cannot: the
// key stores are on this machine.
func (n *Node) validateSecurity(values map[string]string) error {
	return n.security.Validate(n.running, n.cfg.WithSecrets(config.Dynamic{Broker: values}))
}

func (n *Node) registerAuthentication() {
	const prefix = "kafka_server_socket_server_metrics_"
	descs := []*obs.Desc{
		counter(prefix+"successful_authentication_total", "Connections that authenticated.", "listener"),
		counter(prefix+"failed_authentication_total", "Failed TLS handshakes and SASL logins.", "listener"),
		counter(prefix+"successful_reauthentication_total", "SASL sessions that were renewed.", "listener"),
		counter(prefix+"failed_reauthentication_total", "Failed renewals of SASL sessions.", "listener"),
		counter(prefix+"successful_authentication_no_reauth_total",
			"Logins of clients that are too old to re-authenticate.", "listener"),
		counter(prefix+"expired_connections_killed_count",
			"Connections closed because their SASL session had expired.", "listener"),
		counter(prefix+"authentication_timeout_total",
			"Connections that did not authenticate in time.", "listener"),
	}
	for listener, m := range n.security.Metrics() {
		for i, c := range authCounters(m) {
			n.reg.Counter(descs[i], c, listener)
		}
		if n.security.Certificate(listener) != nil {
			n.reg.Func(obs.CertificateExpiry, func() float64 {
				return float64(n.security.Certificate(listener).NotAfter.Unix())
			}, listener)
		}
	}
}

func authCounters(m *wire.AuthMetrics) []*obs.Counter {
	return []*obs.Counter{
		&m.Succeeded, &m.Failed, &m.Reauthenticated, &m.ReauthFailed, &m.WithoutReauth, &m.Expired, &m.TimedOut,
	}
}
