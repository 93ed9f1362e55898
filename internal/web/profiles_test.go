//go:build long

package web_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

const enableProfiles, stacks = "kalda.http.pprof.enable=true", "/debug/pprof/goroutine?debug=1"

func TestProfilesOfKafkaNeedAnAdministrator(t *testing.T) {
	ca := certtest.NewCA(t)
	for _, n := range startSecured(t, ca).Nodes {
		v := visit(t, n)
		v.tls = clientTLS(t, ca, certs.Store{})
		v.expect(stacks, `^401`)
		v.as("node", "n").expect(stacks, `^200 goroutine profile`)
		v.as("alice", "a").expect(stacks, `^403 .* ALTER`)
	}
}

func TestProfilesOfZooKeeperNeedASuperuser(t *testing.T) {
	t.Parallel()
	_, v := startZooKeeper(t, "")
	v.expect(stacks, `^404 Profiles are off`)

	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	check(t, os.WriteFile(jaas, []byte(
		`Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_alice="a" user_bob="b"; };`), 0o600))
	_, v = startZooKeeper(t, "-Djava.security.auth.login.config="+jaas, enableProfiles, "superUser=alice",
		"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
	v.expect(stacks, `^401`)
	v.as("bob", "b").expect(stacks, `^403`)
	for path, want := range map[string]string{
		"": "heap", "heap": "^200", "profile?seconds=1": "^200", "profile?seconds=301": "^400", "cmdline": "^404",
	} {
		v.as("alice", "a").expect("/debug/pprof/"+path, want)
	}
}
