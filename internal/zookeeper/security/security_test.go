package security

import (
	"testing"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/security/kerberos"
)

func TestQuorumAdmitsOnlyPrincipalsOfMemberHosts(t *testing.T) {
	var q Quorum
	for principal, want := range map[string]bool{
		"zk/zk1@R": true, "zk/laptop@R": false, "zk1@R": false, "zk@zk1": false, "zk/zk1/x@R": false,
	} {
		if err := q.authorize(t.Context(), principal, []string{"ZK1", ""}); (err == nil) != want {
			t.Errorf("authorize(%q) = %v; want success: %t", principal, err, want)
		}
	}
}

func TestKerberosIdentities(t *testing.T) {
	const noHost, noRealm = " -Dzookeeper.kerberos.removeHostFromPrincipal=true", " -Dzookeeper.kerberos.removeRealmFromPrincipal=true"
	rules, _ := kerberos.ParseRules([]string{"DEFAULT"}, "R")
	for _, c := range [][3]string{
		{"", "kafka/h@R", "kafka/h@R"},
		{noHost, "kafka/h@R", "kafka@R"},
		{noHost + noRealm, "kafka/h@R", "kafka"},
		{noHost + noRealm, "kafka/h@FOREIGN", "kafka/h@FOREIGN"},
	} {
		z, _, err := zoocfg.BuiltIn(t.TempDir(), c[0])
		if err != nil {
			t.Fatal(err)
		}
		if ids := (&Clients{z: z, rules: rules}).SASLIdentities(c[1]); len(ids) != 1 || ids[0].ID != c[2] {
			t.Errorf("with %q: SASLIdentities(%q) = %v; want only %q", c[0], c[1], ids, c[2])
		}
	}
}
