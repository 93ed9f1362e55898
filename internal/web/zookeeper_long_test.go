//go:build long

package web_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestZooKeeperLogin(t *testing.T) {
	t.Parallel()
	ca, jaas := certtest.NewCA(t), filepath.Join(t.TempDir(), "jaas.conf")
	check(t, os.WriteFile(jaas, []byte(
		`Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_alice="a" user_bob="b"; };`), 0o600))
	server, v := startZooKeeper(t, "-Djava.security.auth.login.config="+jaas,
		"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
		"kalda.console.contents=all", "kalda.http.ssl.enable=true", "client.portUnification=true",
		"ssl.keyStore.location="+ca.Issue("server", "127.0.0.1").Path, "ssl.trustStore.location="+ca.TrustStore().Path)
	createZnodes(t, server, znodeFor("/sasl", "payload", "sasl", "alice"), znodeFor("/x509", "payload", "x509", "CN=dave"))
	v.tls = clientTLS(t, ca, certs.Store{})
	v.expect("/", `^401`)
	v.expect("/metrics", `kalda_ready 1`, `"open"`)
	v.as("carol", "c").expect("/znodes?path=/open", `^401`)
	v.as("alice", "b").expect("/znodes?path=/open", `^401`)
	v.as("bob", "b").expect("/znodes?path=/open", `payload`)
	v.as("bob", "b").expect("/znodes?path=/sasl", `^401`, "payload")
	v.as("alice", "a").expect("/znodes?path=/sasl", `payload`)
	v.tls = clientTLS(t, ca, ca.Issue("dave"))
	v.expect("/znodes?path=/x509", `payload`)
	v.expect("/znodes?path=/sasl", `^401`, "payload")
}
