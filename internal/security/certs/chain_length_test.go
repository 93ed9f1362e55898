package certs

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

func TestTheJVMsLimitOnChains(t *testing.T) {
	jvm := JVMSettingsOf(map[string]string{"jdk.tls.maxCertificateChainLength": "2"})
	p, _ := jvm.server.policyFor(&Options{})
	for length, admitted := range map[int]bool{2: true, 3: false} {
		err := p.verify(tls.ConnectionState{PeerCertificates: make([]*x509.Certificate, length)})
		if (err == nil) != admitted {
			t.Errorf("%d certificates: %v", length, err)
		}
	}
}
