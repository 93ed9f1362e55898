//go:build processes

package zab

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/kerberos/kdctest"
)

// TestSecure_MixedQuorum moves a loaded ensemble to a new certificate authority without a restart. It then
// kills the leader, so that the two kinds must form a quorum with the new certificates.
func TestSecure_MixedQuorum(t *testing.T) {
	kdc := kdctest.Start(t)
	for _, mechanism := range []string{"GSSAPI", "DIGEST-MD5", "none"} {
		for _, k := range [][2]kind{{kalda, apache}, {apache, kalda}} {
			if testing.Short() && (k[0] == apache || mechanism == "none") {
				continue
			}
			t.Run(fmt.Sprintf("%s_%s_leads", mechanism, k[0]), func(t *testing.T) {
				e, oldCA, newCA := newEnsemble(t, k[0], k[0], k[1]), certtest.NewCA(t), certtest.NewCA(t)
				for _, s := range e {
					s.flags = loginFlags(t, kdc, mechanism)
					s.configureSecureQuorum(e, mechanism != "none")
					s.installStores(oldCA, oldCA.TrustStore())
				}
				e[:2].serve()
				e.serve()
				w := startWorkload(t, e, "/secure", steady)
				both := oldCA.TrustStore(newCA)
				for _, step := range []struct {
					issuer *certtest.CA
					trust  certs.Store
				}{{oldCA, both}, {newCA, both}, {newCA, newCA.TrustStore()}} {
					for _, s := range e {
						s.installStores(step.issuer, step.trust)
					}
					for _, s := range e {
						s.awaitCertificate()
					}
					w.awaitWrites(30)
				}
				leader := e.serve()
				leader.stop(syscall.SIGKILL)
				t.Logf("after %s, %s leads", leader.kind, e.without(leader).serve().kind)
				w.awaitWrites(50)
				e.serve()
				w.finish()
				e.checkDigests()
				eventually(t, func() error { // The doctor does not wait long for a busy server.
					out, _ := output(t, []string{"SERVER_JVMFLAGS=" + e[0].flags}, *kaldaPath, "doctor", "-v", e[0].dir+"/zoo.cfg")
					if !strings.Contains(out, "server 2 at") || !strings.Contains(out, "server 3 at") {
						return fmt.Errorf("the doctor does not reach both kinds:\n%s", out)
					}
					return nil
				})
			})
		}
	}
}

func (s *server) configureSecureQuorum(e ensemble, sasl bool) {
	settings := []string{
		"sslQuorum=true", "sslQuorumReloadCertFiles=true", "ssl.quorum.keyStore.location=" + s.dir + "/key.pem",
		"ssl.quorum.trustStore.location=" + s.dir + "/trust.pem", "quorum.auth.kerberos.servicePrincipal=zookeeper/_HOST",
	}
	for _, key := range []string{"enableSasl", "learnerRequireSasl", "serverRequireSasl"} {
		settings = append(settings, fmt.Sprint("quorum.auth.", key, "=", sasl))
	}
	for _, line := range e.lines() { // Kerberos principals need names.
		settings = append(settings, strings.Replace(line, "127.0.0.1", "localhost", 1))
	}
	s.configure(nil, settings...)
}

// installStores replaces both files atomically.
func (s *server) installStores(issuer *certtest.CA, trust certs.Store) {
	for _, file := range [][2]string{{trust.Path, "/trust.pem"}, {issuer.Issue("zk", "localhost", "127.0.0.1").Path, "/key.pem"}} {
		data, err := os.ReadFile(file[0])
		must(s.t, err, os.WriteFile(s.dir+"/next", data, 0o600), os.Rename(s.dir+"/next", s.dir+file[1]))
	}
}

// awaitCertificate waits until the election port presents the certificate in the server's file.
func (s *server) awaitCertificate() {
	p, err := certs.New(certs.Options{KeyStore: certs.Store{Path: s.dir + "/key.pem"}, TrustStore: certs.Store{Path: s.dir + "/trust.pem"}})
	must(s.t, err)
	eventually(s.t, func() error {
		if s.kind == apache { // Its two file watchers race, and the slower one may reinstall the old key.
			must(s.t, os.Chtimes(s.dir+"/key.pem", time.Time{}, time.Now()))
		}
		conn, err := tls.Dial("tcp", loopback(s.electionPort), p.ClientConfig("localhost"))
		if err != nil {
			return err
		}
		defer conn.Close()
		if !conn.ConnectionState().PeerCertificates[0].Equal(p.Leaf()) {
			return fmt.Errorf("server %d (%s) still presents its old certificate", s.id, s.kind)
		}
		return nil
	})
}
