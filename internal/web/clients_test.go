//go:build long

package web_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestClientsPageLeavesOutQuietNodes(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	check(t, c.Client(kgo.ClientID("own-connection"), kgo.SoftwareNameAndVersion("kalda", "peer")).Ping(t.Context()))
	check(t, c.Client(kgo.ClientID("broker-gateway")).Ping(t.Context()))
	v := visit(t, c.Nodes[0])
	for _, query := range []string{"all=1", "q=own", "user=ANONYMOUS"} {
		v.expect("/clients?"+query, `own-connection`, "are not listed")
	}
	v.expect("/clients", `broker-gateway .* are not listed`, "own-connection")
}

func TestClientsPageLeavesOutItsOwnConnections(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1})
	grant(t, c, kadm.NewACLs().Clusters(), "alice", "*", kadm.OpDescribe)
	alice := visit(t, c.Node(2)).as("alice", "a")
	alice.expect("/clients?all=1", `alice kalda-console`)
	alice.expect("/clients", `^200 .* Show them`, "alice kalda-console")
}

func TestUsersPageNamesSuperUsersOnlyToAdministrators(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1})
	grant(t, c, kadm.NewACLs().Clusters(), "alice", "*", kadm.OpDescribe)
	grant(t, c, kadm.NewACLs().Clusters(), "bob", "*", kadm.OpAlter)
	_, err := c.Admin().AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "carol", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "c"},
		{User: "node", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "n"},
	})
	check(t, err)
	v := visit(t, c.Node(2))
	for _, administrator := range []visitor{v.as("node", "n"), v.as("bob", "b")} {
		administrator.expect("/users", `carol SCRAM-SHA-256 none Show .* node SCRAM-SHA-256 everything, as a super user Show`)
		administrator.expect("/acls", `super users of node 2 may do everything: .*node `)
	}
	const either = `SCRAM-SHA-256 not in any ACL; may be in super.users Show`
	v.as("alice", "a").expect("/users", `carol `+either+` .* node `+either, "super user")
	v.as("alice", "a").expect("/acls", `^200`, "super user")
}
