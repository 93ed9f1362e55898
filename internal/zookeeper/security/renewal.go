package security

import (
	"context"
	"crypto/x509"
	"net"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/transport"
)

// ownLookupTimeout bounds the DNS lookups for a certificate that does not name the server's own host.
const ownLookupTimeout = 500 * time.Millisecond

// guardRenewals makes a reload keep the quorum's certificate if the other servers would refuse the new one.
func (t *TLS) guardRenewals(z *zoocfg.Config) {
	use := certs.Use{BetweenNodes: true, CheckHost: t.checkOwnHost}
	for _, server := range z.Servers {
		for _, a := range server.Addrs {
			if server.ID == z.MyID && !net.ParseIP(a.Host).IsUnspecified() {
				use.Hosts = append(use.Hosts, a.Host)
			}
		}
	}
	t.use = use
	t.provider.SetUse(func() certs.Use { return use })
}

// SetPeers lets a reload ask the other servers, at their election addresses, whether they trust a new issuer.
func (q *Quorum) SetPeers(network transport.Network, addrs func() []string) {
	if q.TLS == nil {
		return
	}
	use := q.TLS.use
	use.Peers, use.Dial = addrs, network.Dial
	q.TLS.provider.SetUse(func() certs.Use { return use })
}

// checkOwnHost verifies a certificate as a server that dials host does. If host does not resolve, it passes.
func (t *TLS) checkOwnHost(c *x509.Certificate, host string) (err error) {
	if t.Options.SkipHostnameVerification || t.Options.VerifyHostname(c, host) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), ownLookupTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	for _, ip := range ips {
		err = t.verifyHost(ctx, c, &net.TCPAddr{IP: ip}, []string{host})
		if err == nil {
			break
		}
	}
	return err
}
