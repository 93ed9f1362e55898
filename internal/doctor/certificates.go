package doctor

import (
	"net"

	"github.com/kalda/kalda/internal/security/certs"
)

// inspectCertificates reports on one pair of stores. where names their keys.
func (x *examination) inspectCertificates(where string, options certs.Options, use certs.Use) {
	for _, p := range certs.Inspect(options, use, x.host.Now()) {
		severity := Warning
		if p.Fatal {
			severity = Error
		}
		x.once(severity, "tls", x.file(where), p.What, p.Remedy)
	}
	x.checked("certificates of " + where)
}

// namedHosts returns host, or nothing for a wildcard.
func namedHosts(host string) []string {
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return nil
	}
	return []string{host}
}
