//go:build processes

package security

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
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

// TestZooKeeper_MixedQuorum moves a loaded ensemble to a new certificate authority without a restart. It then
// kills the leader, so that the two kinds must form a quorum with the new certificates.
func TestZooKeeper_MixedQuorum(t *testing.T) {
	kdc := kdctest.Start(t)
	for _, mechanism := range []string{"GSSAPI", "DIGEST-MD5", "none"} {
		for _, k := range [][2]string{{launch.Kalda, launch.Apache}, {launch.Apache, launch.Kalda}} {
			if testing.Short() && (k[0] == launch.Apache || mechanism == "none") {
				continue
			}
			t.Run(fmt.Sprintf("%s_%s_leads", mechanism, k[0]), func(t *testing.T) {
				e, oldCA, newCA := zookeeper.NewEnsemble(t, k[0], k[0], k[1]), certtest.NewCA(t), certtest.NewCA(t)
				for _, s := range e {
					s.Flags = loginFlags(t, kdc, mechanism)
					configureSecureQuorum(s, e, mechanism != "none")
					installStores(s, oldCA, oldCA.TrustStore())
				}
				e[:2].Serve()
				e.Serve()
				w := zookeeper.StartWorkload(t, e, "/secure", zookeeper.Steady)
				both := oldCA.TrustStore(newCA)
				for _, step := range []struct {
					issuer *certtest.CA
					trust  certs.Store
				}{{oldCA, both}, {newCA, both}, {newCA, newCA.TrustStore()}} {
					for _, s := range e {
						installStores(s, step.issuer, step.trust)
					}
					for _, s := range e {
						awaitQuorumCertificate(s)
					}
					w.AwaitWrites(30)
				}
				leader := e.Serve()
				leader.Shutdown(syscall.SIGKILL)
				t.Logf("after %s, %s leads", leader.Kind, e.Without(leader).Serve().Kind)
				w.AwaitWrites(50)
				e.Serve()
				w.Finish()
				e.CheckDigests()
				suite.Eventually(t, func() error { // The doctor does not wait long for a busy server.
					out, _ := output(t, []string{"SERVER_JVMFLAGS=" + e[0].Flags}, e[0].Env.Kalda, "doctor", "-v", e[0].ConfigFile)
					if !strings.Contains(out, "server 2 at") || !strings.Contains(out, "server 3 at") {
						return fmt.Errorf("the doctor does not reach both kinds:\n%s", out)
					}
					return nil
				})
			})
		}
	}
}

func configureSecureQuorum(s *zookeeper.Server, e zookeeper.Ensemble, sasl bool) {
	settings := []string{
		"sslQuorum=true", "sslQuorumReloadCertFiles=true", "ssl.quorum.keyStore.location=" + s.Dir + "/key.pem",
		"ssl.quorum.trustStore.location=" + s.Dir + "/trust.pem", "quorum.auth.kerberos.servicePrincipal=zookeeper/_HOST",
	}
	for _, key := range []string{"enableSasl", "learnerRequireSasl", "serverRequireSasl"} {
		settings = append(settings, fmt.Sprint("quorum.auth.", key, "=", sasl))
	}
	for _, line := range e.MemberLines() { // Kerberos principals need names.
		settings = append(settings, strings.Replace(line, "127.0.0.1", "localhost", 1))
	}
	s.ConfigureMember(nil, settings...)
}

// installStores replaces both files atomically.
func installStores(s *zookeeper.Server, issuer *certtest.CA, trust certs.Store) {
	for _, file := range [][2]string{{trust.Path, "/trust.pem"}, {issuer.Issue("zk", "localhost", "127.0.0.1").Path, "/key.pem"}} {
		data, err := os.ReadFile(file[0])
		suite.Must(s.T, err, os.WriteFile(s.Dir+"/next", data, 0o600), os.Rename(s.Dir+"/next", s.Dir+file[1]))
	}
}

// awaitQuorumCertificate waits until the election port presents the certificate in the server's file.
func awaitQuorumCertificate(s *zookeeper.Server) {
	p, err := certs.New(certs.Options{KeyStore: certs.Store{Path: s.Dir + "/key.pem"}, TrustStore: certs.Store{Path: s.Dir + "/trust.pem"}})
	suite.Must(s.T, err)
	suite.Eventually(s.T, func() error {
		if s.Kind == launch.Apache { // Its two file watchers race, and the slower one may reinstall the old key.
			suite.Must(s.T, os.Chtimes(s.Dir+"/key.pem", time.Time{}, time.Now()))
		}
		conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", s.ElectionPort), p.ClientConfig("localhost"))
		if err != nil {
			return err
		}
		defer conn.Close()
		if !conn.ConnectionState().PeerCertificates[0].Equal(p.Leaf()) {
			return fmt.Errorf("server %d (%s) still presents its old certificate", s.ID, s.Kind)
		}
		return nil
	})
}
