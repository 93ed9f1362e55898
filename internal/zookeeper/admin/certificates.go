package admin

import (
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// RegisterCertificateExpiry adds the gauges for each listener with TLS.
func RegisterCertificateExpiry(registry *obs.Registry, s *security.Settings) {
	EachTLSListener(s, func(listener string, t *security.TLS) {
		expiry := func() float64 { return float64(t.Certificate().NotAfter.Unix()) }
		registry.Func(obs.CertificateExpiry, expiry, listener)
		registry.Func(obs.ChainExpiry, func() float64 { return float64(t.Stores().ChainExpiry().Unix()) }, listener)
	})
}

// EachTLSListener calls fn for each listener with TLS.
func EachTLSListener(s *security.Settings, fn func(listener string, t *security.TLS)) {
	visit := func(listener string, t *security.TLS) {
		if t != nil {
			fn(listener, t)
		}
	}
	visit("client", s.Clients.TLS)
	visit("quorum", s.Quorum.TLS)
	visit("admin", s.Admin)
	visit("metrics", s.Metrics)
	visit("http", s.Console)
}
