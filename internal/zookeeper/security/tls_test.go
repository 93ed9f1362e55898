package security

import (
	"crypto/x509"
	"net"
	"testing"

	"github.com/kalda/kalda/internal/security/zkauth"
)

func TestSeveralWildcardsNeedFIPSMode(t *testing.T) {
	cert, remote := &x509.Certificate{DNSNames: []string{"*.*.test"}}, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	for mode, want := range map[string]bool{"": true, "true": true, "false": false} {
		options, _ := zkauth.TLSOptions("ssl.quorum.", func(key string) string { return map[string]string{"fips-mode": mode}[key] })
		err := (&TLS{Options: options}).verifyHost(t.Context(), cert, remote, []string{"zk-1.a.test"})
		if (err == nil) != want {
			t.Errorf("fips-mode=%s: %v", mode, err)
		}
	}
}
