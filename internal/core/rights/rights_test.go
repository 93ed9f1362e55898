package rights

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/acl"
)

func setWith(rights ...Right) Set { return Set{Rights: rights} }

func TestRightsStandForTheFewestACLs(t *testing.T) {
	set := setWith(Right{Produce, "orders-*"}, Right{Consume, "*"}, Right{Group, "shop"}, Right{Group, "shop"},
		Right{TransactionalID, "tx-*"})
	got := fmt.Sprint(set.ACLs())
	const want = "[write topic orders-* read topic * read group shop write transactional-id tx-*]"
	if got != want {
		t.Errorf("ACLs() = %s; want %s", got, want)
	}
	if wildcard := set.ACLs()[1]; wildcard.Type != acl.Literal {
		t.Errorf("the pattern of * is %v; want LITERAL", wildcard.Type)
	}
}

func TestCheckRefusesWhatIsNoNameOrPrefix(t *testing.T) {
	for _, r := range []Right{{Produce, ""}, {Produce, "a b"}, {Consume, "a,b"}, {Group, "*a"}, {Manage, "a**"}} {
		if err := r.Check(); !errors.Is(err, ErrBadName) {
			t.Errorf("Check(%q) = %v; want ErrBadName", r, err)
		}
	}
	for _, r := range []Right{{Produce, "*"}, {Produce, "a.b_c-*"}, {Group, "my group*"}} {
		if err := r.Check(); err != nil {
			t.Errorf("Check(%q) = %v; want nil", r, err)
		}
	}
}

func TestRevokeKeepsWhatAnotherRightNeeds(t *testing.T) {
	create, manage := Right{Create, "a-*"}, Right{Manage, "a-*"}
	createOnly, lookOnly := Set{Plain: create.ACLs()[:1]}, Set{Plain: create.ACLs()[1:]}
	for _, c := range []struct {
		has, revoked Set
		want         string
	}{
		{setWith(create, manage), setWith(manage), "[delete topic a-* alter topic a-* alter-configs topic a-*]"},
		{setWith(create, manage), setWith(create), "[describe topic a-* describe-configs topic a-*]"},
		{setWith(create), setWith(create), "[create topic a-* describe topic a-* describe-configs topic a-*]"},
		{setWith(manage), setWith(create), "[]"},
		{createOnly, setWith(create), "[create topic a-*]"},
		{lookOnly, setWith(create), "[]"},
	} {
		if got := fmt.Sprint(Revoke(c.has.ACLs(), c.revoked)); got != c.want {
			t.Errorf("Revoke(%v, %v) = %s; want %s", c.has.Rights, c.revoked.Rights, got, c.want)
		}
	}
}

func TestCovers(t *testing.T) {
	topic := func(op acl.Operation, name string) ACL { return Allow(op, ParsePattern(acl.Topic, name)) }
	for _, c := range []struct {
		outer, inner ACL
		want         bool
	}{
		{topic(acl.Write, "a*"), topic(acl.Write, "ab*"), true},
		{topic(acl.Write, "*"), topic(acl.Describe, "a"), true},
		{topic(acl.All, "a"), topic(acl.Read, "a"), true},
		{topic(acl.Write, "a"), topic(acl.Write, "a*"), false},
		{topic(acl.Write, "a*"), topic(acl.Write, "*"), false},
		{topic(acl.Write, "a"), topic(acl.Read, "a"), false},
	} {
		if got := c.outer.Covers(c.inner); got != c.want {
			t.Errorf("%v covers %v = %t; want %t", c.outer, c.inner, got, c.want)
		}
	}
}

func TestFromACLsLosesNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	names := []string{"a", "a*", "*", "a b"}
	for range 500 {
		var acls []ACL
		for range random.IntN(40) {
			resource := []acl.ResourceType{acl.Topic, acl.Topic, acl.Group, acl.TransactionalID}[random.IntN(4)]
			operations := resource.Operations()
			pattern := acl.Pattern{
				Resource: resource, Type: acl.Literal + acl.PatternType(random.IntN(2)), Name: names[random.IntN(4)],
			}
			a := Allow(operations[random.IntN(len(operations))], pattern)
			if random.IntN(8) == 0 {
				a.Permission = acl.Deny
			}
			acls = append(acls, a)
		}
		add, remove := Replace(acls, FromACLs(acls))
		if len(add)+len(remove) > 0 {
			t.Fatalf("FromACLs(%v) adds %v and removes %v; want the same ACLs", acls, add, remove)
		}
		right := Right{Kinds()[random.IntN(len(Kinds()))], "a*"}
		acls = append(acls, Grant(acls, setWith(right))...)
		before := FromACLs(acls).Rights
		after := FromACLs(without(acls, Revoke(acls, setWith(right)))).Rights
		if want := slices.DeleteFunc(before, func(r Right) bool { return r == right }); !slices.Equal(after, want) {
			t.Fatalf("after the revocation of %v the rights are %v; want %v", right, after, want)
		}
	}
}
