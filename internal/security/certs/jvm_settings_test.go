package certs_test

import (
	"crypto/tls"
	"testing"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestJVMSettingsRestrictTheHandshake(t *testing.T) {
	key := certtest.NewCA(t).Issue("test")
	for _, c := range []struct {
		property, value string
		admitted        bool
	}{
		{"namedGroups", "ffdhe2048, x25519, secp256r1", true},
		{"namedGroups", "secp384r1", false},
		{"server.protocols", "TLSv1.3", false},
		{"server.cipherSuites", "ECDHE-RSA-AES128-GCM-SHA256", true},
		{"client.protocols", "TLSv1.3", true},
		{"server.cipherSuites", "TLS_AES_256_GCM_SHA384", false},
	} {
		jvm := certs.JVMSettingsOf(map[string]string{"jdk.tls." + c.property: c.value})
		server := must(certs.New(certs.Options{KeyStore: key, JVM: jvm})).ServerConfig()
		client := &tls.Config{
			InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CurvePreferences: []tls.CurveID{tls.CurveP256},
		}
		if err := connect(t, server, client); (err == nil) != c.admitted {
			t.Errorf("jdk.tls.%s=%s: connect() = %v; want success: %t", c.property, c.value, err, c.admitted)
		}
	}
	expect(t, certs.CheckSystemProperties(map[string]string{"jdk.tls.server.SignatureSchemes": "ed25519"}), "not supported")
}

func TestZooKeeperHasItsOwnDefaults(t *testing.T) {
	jvm := certs.JVMSettingsOf(map[string]string{
		"jdk.tls.client.protocols": "TLSv1.2", "jdk.tls.server.cipherSuites": "TLS_AES_128_GCM_SHA256",
	}).ForZooKeeper()
	must(certs.New(certs.Options{JVM: jvm, CipherSuites: []string{"TLS_AES_128_GCM_SHA256"}}))
	must(certs.New(certs.Options{JVM: jvm, Protocols: []string{"TLSv1.2"}}))
}
