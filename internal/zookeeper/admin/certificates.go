package admin

import (
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// RegisterCertificateExpiry adds a gauge for each listener with TLS.
func RegisterCertificateExpiry(registry *obs.Registry, s *security.Settings) {
	register := func(listener string, t *security.TLS) {
		if t != nil {
			expiry := func() float64 { return float64(t.Certificate().NotAfter.Unix()) }
			registry.Func(obs.CertificateExpiry, expiry, listener)
		}
	}
	register("client", s.Clients.TLS)
	register("quorum", s.Quorum.TLS)
	register("admin", s.Admin)
	register("metrics", s.Metrics)
	register("http", s.Console)
}
