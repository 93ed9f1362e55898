package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

// These tests keep the main results of the comparison with Apache's SslFactory in test/security.

func TestChainsAreJudgedAsInJava(t *testing.T) {
	root := certtest.NewCA(t)
	type cert = x509.Certificate
	usage := func(u x509.ExtKeyUsage) func(*cert) { return func(c *cert) { c.ExtKeyUsage = []x509.ExtKeyUsage{u} } }
	expiredRoot, pinned := certtest.NewCA(t, expiresIn(-time.Hour)), root.IssueWith(expiresIn(-time.Hour))
	both := certs.Store{Certificates: string(must(os.ReadFile(pinned.Path))) + string(must(os.ReadFile(root.TrustStore().Path)))}
	shortRoot := certtest.NewCA(t, func(c *cert) { c.MaxPathLenZero = true })
	for name, c := range map[string]struct {
		key, trust certs.Store
		want       string
	}{
		"expired anchor":       {expiredRoot.Issue("test"), expiredRoot.TrustStore(), "<nil>"},
		"anchor's path length": {shortRoot.Intermediate().Issue("test"), shortRoot.TrustStore(), "<nil>"},
		"pinned and expired":   {pinned, both, "<nil>"},
		"issuer's usage":       {root.Intermediate(usage(x509.ExtKeyUsageCodeSigning)).Issue("test"), root.TrustStore(), "<nil>"},
		"expired issuer":       {root.Intermediate(expiresIn(-time.Hour)).Issue("test"), root.TrustStore(), "expired"},
		"own usage":            {root.IssueWith(usage(x509.ExtKeyUsageServerAuth)), root.TrustStore(), "usage clientAuth"},
		"own key usage":        {root.IssueWith(func(c *cert) { c.KeyUsage = x509.KeyUsageKeyAgreement }), root.TrustStore(), "digitalSignature"},
		"SHA-1":                {root.IssueWith(func(c *cert) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 }), root.TrustStore(), "insecure algorithm"},
	} {
		t.Run(name, func(t *testing.T) {
			o := certs.Options{KeyStore: c.key, TrustStore: c.trust, ClientAuth: certs.ClientAuthRequired}
			expect(t, handshake(t, must(certs.New(o)).ServerConfig(), o, "test"), c.want)
		})
	}
	var log strings.Builder
	must(certs.New(certs.Options{TrustStore: expiredRoot.TrustStore(), Log: slog.New(slog.NewTextHandler(&log, nil))}))
	expect(t, errors.New(log.String()), "expired at")
}

func TestServerRefusesAnUntrustedCertificateThatAClientInsistsOn(t *testing.T) {
	ca, other := certtest.NewCA(t), certtest.NewCA(t)
	pair := must(other.Issue("me").KeyPairs())[0]
	for _, auth := range []certs.ClientAuth{certs.ClientAuthRequested, certs.ClientAuthRequired} {
		p := must(certs.New(certs.Options{KeyStore: ca.Issue("test"), TrustStore: ca.TrustStore(), ClientAuth: auth}))
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			client := p.ClientConfig("test")
			client.MaxVersion = version
			client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
			expect(t, connect(t, p.ServerConfig(), client), "unknown authority")
			expect(t, connect(t, p.AcceptConfig(), client), "unknown authority")
		}
	}
}

func TestSuitesOfTLS13(t *testing.T) {
	ca := certtest.NewCA(t)
	for _, suite := range []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384, tls.TLS_CHACHA20_POLY1305_SHA256} {
		o := certs.Options{KeyStore: ca.Issue("test"), TrustStore: ca.TrustStore(), CipherSuites: []string{tls.CipherSuiteName(suite)}}
		p := must(certs.New(o))
		expect(t, handshake(t, p.ServerConfig(), o, "test"), "<nil>")
		expect(t, handshake(t, p.AcceptConfig(), o, "test"), "<nil>")
	}
}

func TestAChainIsSentWhateverItsSignatures(t *testing.T) {
	store := certtest.NewCA(t).Intermediate().IssueWith(func(c *x509.Certificate) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })
	if n := len(must(store.KeyPairs())[0].Certificate); n != 2 {
		t.Errorf("%d certificates", n)
	}
}

func TestWildcards(t *testing.T) {
	for pattern, want := range map[string]bool{
		"kafka-*.a.test": true, "*.*.test": true, "K*1.A.test": true,
		"*.test": false, "*": false, "kafka-1.a.*": false, "kafka-?.a.test": false, "zk-*.a.test": false,
	} {
		if got := certs.VerifyHostname(&x509.Certificate{DNSNames: []string{pattern}}, "kafka-1.a.test") == nil; got != want {
			t.Errorf("%s: got %v", pattern, got)
		}
	}
}

// joinPKCS12 puts the safes of several files into one, in BER with indefinite lengths and without a checksum.
func joinPKCS12(files ...[]byte) []byte {
	type pfx struct {
		Version int
		Content struct {
			Type  asn1.ObjectIdentifier
			Safes []byte `asn1:"explicit,tag:0"`
		}
	}
	var parsed pfx
	safes := []byte{0x30, 0x80}
	for _, file := range files {
		var sequence asn1.RawValue
		must(asn1.Unmarshal(file, &parsed))
		must(asn1.Unmarshal(parsed.Content.Safes, &sequence))
		safes = append(safes, sequence.Bytes...)
	}
	return slices.Concat([]byte{0x30, 0x80, 2, 1, 3, 0x30, 0x80}, must(asn1.Marshal(parsed.Content.Type)),
		[]byte{0xa0, 0x80, 0x24, 0x80}, must(asn1.Marshal(safes)), must(asn1.Marshal([]byte{0, 0})), make([]byte, 8))
}

// mixedPKCS12 has two keys with their issuer, and a trusted certificate with a negative serial number.
func mixedPKCS12(t testing.TB, encoder *pkcs12.Encoder) []byte {
	ca := certtest.NewCA(t)
	var files [][]byte
	for _, name := range []string{"one", "two"} {
		pair := must(ca.Issue(name).KeyPairs())[0]
		files = append(files, must(encoder.Encode(pair.PrivateKey, pair.Leaf, []*x509.Certificate{ca.Certificate}, "hunter2")))
	}
	odd := must(ca.Issue("odd").KeyPairs())[0].Leaf
	odd.Raw[strings.Index(string(odd.Raw), "\xa0\x03\x02\x01\x02")+7] = 0x80 // the serial number's first byte
	return joinPKCS12(append(files, must(encoder.EncodeTrustStore([]*x509.Certificate{odd}, "hunter2")))...)
}

func TestPKCS12WithSeveralKeysAndATrustedCertificate(t *testing.T) {
	for _, encoder := range []*pkcs12.Encoder{pkcs12.Modern2023, pkcs12.LegacyRC2} {
		store := certs.Store{Path: write(t, mixedPKCS12(t, encoder)), Password: "hunter2"}
		var got []string
		for _, pair := range must(store.KeyPairs()) {
			got = append(got, fmt.Sprint(pair.Leaf.Subject, len(pair.Certificate)))
		}
		for _, c := range must(store.Trusted()) {
			got = append(got, c.Subject.CommonName)
		}
		if want := []string{"CN=one 2", "CN=two 2", "odd", "one", "two"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		store.Password = "hunter3"
		_, err := store.KeyPairs()
		expect(t, err, "store password is wrong")
	}
}

func TestAStoreOpensWithEitherReadingOfItsPassword(t *testing.T) {
	pair := must(certtest.NewCA(t).Issue("me").KeyPairs())[0]
	for password, want := range map[string]string{"grÃ¼n": "<nil>", "grün": "<nil>", "grun": "store password is wrong"} {
		path := write(t, must(pkcs12.Modern2023.Encode(pair.PrivateKey, pair.Leaf, nil, password)))
		_, err := certs.Store{Path: path, Password: "grÃ¼n"}.KeyPairs()
		expect(t, err, want)
	}
}

func TestASecretInPlaceOfAPathIsNotShown(t *testing.T) {
	key := string(must(os.ReadFile(certtest.NewCA(t).Issue("me").Path)))
	for store, want := range map[certs.Store]string{
		{Path: "hunter2"}:                     "no such file",
		{Path: "a/hunter.2"}:                  "may be a secret",
		{Path: "hunter" + key}:                "may be a secret",
		{Path: "a.jks", Type: "hunter2"}:      "type is unknown",
		{Path: "a", PasswordPath: "hunter2"}:  "may be a secret",
		{Path: "missing/node.jks"}:            "missing/node.jks",
		{Path: t.TempDir() + "/no-extension"}: "no-extension",
	} {
		_, err := store.KeyPairs()
		expect(t, err, want)
	}
}

func FuzzPKCS12(f *testing.F) {
	f.Add(mixedPKCS12(f, pkcs12.Modern2023.WithIterations(1)))
	f.Add(mixedPKCS12(f, pkcs12.LegacyDES.WithIterations(1)))
	path := write(f, nil)
	f.Fuzz(func(t *testing.T, data []byte) {
		check(os.WriteFile(path, data, 0o600))
		store := certs.Store{Path: path, Password: "hunter2"}
		if pairs, err := store.KeyPairs(); err == nil && pairs[0].Leaf == nil {
			t.Error("a key without a certificate")
		}
		_, _ = store.Trusted()
	})
}
