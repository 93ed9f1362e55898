package actions

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/rights"
)

func TestRightsChange_Hazards(t *testing.T) {
	produce := func(name string) rights.Set {
		return rights.Set{Rights: []rights.Right{{Kind: rights.Produce, Name: name}}}
	}
	plain := func(a rights.ACL) rights.Set { return rights.Set{Plain: []rights.ACL{a}} }
	cluster := rights.ParsePattern(acl.Cluster, acl.ClusterName)
	alter, asNode := rights.Allow(acl.Alter, cluster), rights.Allow(acl.ClusterAction, cluster)
	asNode.Host = "10.0.0.1"
	denial := rights.Allow(acl.Read, rights.ParsePattern(acl.Topic, "t"))
	denial.Permission = acl.Deny
	has, none := append(produce("t").ACLs(), alter, denial), rights.Set{}
	for want, c := range map[string]RightsChange{
		"":                       PlanRights("shop", has, produce("orders-*"), produce("t")),
		"stands for every user":  PlanRights("*", has, produce("orders"), none),
		"covers every name":      PlanRights("shop", has, produce("*"), none),
		"no regular expression":  PlanRights("shop", has, produce("orders-.*"), none),
		"other ACLs may allow":   PlanRights("shop", has, none, plain(denial)),
		"may be locked out":      PlanRights("shop", has, none, plain(alter)),
		"user may act as a node": PlanRights("node", append(produce("t").ACLs(), asNode), none, produce("t")),
	} {
		got := c.Hazards(false)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("Hazards(false) = %q; want only %q", got, want)
		}
		if more := c.Hazards(true); len(more) != len(got)+1 {
			t.Errorf("Hazards(true) = %q; want one more than %q", more, got)
		}
	}
	if c := PlanRights("shop", has, produce("t"), produce("t")); len(c.Add)+len(c.Remove) != 0 {
		t.Errorf("granting and revoking the same right gives %+v; want no change", c)
	}
}
