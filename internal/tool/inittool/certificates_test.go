package inittool

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
)

// writeAuthority writes a key to ca.pem, and a certificate for that key with each lifetime.
func writeAuthority(t *testing.T, issuer string, lifetimes ...time.Duration) {
	t.Helper()
	public, key, err := ed25519.GenerateKey(rand.Reader)
	check(t, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	check(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	for _, lifetime := range lifetimes {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: "company"}, IsCA: true, BasicConstraintsValid: true,
			NotBefore: time.Now().Add(-9 * day), NotAfter: time.Now().Add(lifetime),
		}
		parent := &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}
		der, err = x509.CreateCertificate(rand.Reader, template, parent, public, key)
		check(t, err)
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	check(t, writeFile("ca.pem", string(text)))
}

func expectText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("no %q in:\n%s", want, got)
	}
}

func TestAuthorityBundles(t *testing.T) {
	t.Chdir(t.TempDir())
	const options = " --nodes a,b,c --ca-cert ca.pem --ca-key ca.pem"
	writeAuthority(t, "company", -day, 900*day, day)
	if got := run(t, Run, "renewed"+options, 0); strings.Contains(got, "Warning") {
		t.Error(got)
	}
	writeAuthority(t, "company", -day)
	expectText(t, run(t, Run, "expired"+options, 1), "--renew-authority")
	writeAuthority(t, "root", 900*day)
	expectText(t, run(t, Run, "partial"+options, 0), "lacks the root")
}

func TestCertificatesNameTheAdvertisedHosts(t *testing.T) {
	t.Chdir(t.TempDir())
	expectHost := func(store, host string) {
		t.Helper()
		chain, err := certs.Store{Path: "c/a/tls/" + store}.Trusted()
		check(t, err)
		check(t, chain[0].VerifyHostname(host))
		check(t, chain[0].VerifyHostname("a"))
	}
	const override = " --override advertised.listeners=CLIENT://{host}.out:9092,INTERNAL://{host}.in:9091"
	run(t, Run, "c --nodes a,b,c"+override, 0)
	expectHost("server-1.pem", "a.out")
	expectHost("peer-1.pem", "a.in")
	if got := run(t, Run, "c --add d"+override, 0); strings.Contains(got, "you changed") {
		t.Error(got)
	}
	const file = "c/a/server.properties"
	check(t, writeFile(file, strings.Replace(content(t, file), "a.out", "192.0.2.1", 1)))
	check(t, os.RemoveAll("c/b")) // The operator has moved this folder to its machine.
	run(t, Run, "c --renew", 0)
	expectHost("server-1.pem", "192.0.2.1")
}

func TestPrintedCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	expectText(t, run(t, Run, "a --nodes 127.0.0.1 --config-dir /etc/k", 0), "server /etc/k/server.properties")
	expectText(t, run(t, Run, "b --nodes a --zookeeper --override dataDir=/r&d", 0), "cp ./myid '/r&d'")
	writeAuthority(t, "company", 900*day)
	output := run(t, Run, "a --renew-authority trust --ca-cert ca.pem --ca-key ca.pem", 0)
	expectText(t, output, "kalda profile trust")
	for range 2 {
		_, next, _ := strings.Cut(output, "their files, run: kalda init")
		output = run(t, Run, next, 0)
	}
	expectText(t, output, "only the new authority")
}
