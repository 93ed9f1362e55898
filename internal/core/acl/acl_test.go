package acl

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/format/record"
)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func randomName(r *rand.Rand) string {
	return pick(r, "*", "a", "aa", "ab", "aba", "abb", "b", "ba", "*a")
}

func randomBinding(r *rand.Rand) Binding {
	return Binding{
		Pattern{pick(r, Topic, Topic, Group), pick(r, Literal, Prefixed), randomName(r)},
		Entry{
			pick(r, "User:a", "User:b", "User:*", "Group:a", "Group:*"), pick(r, "*", "*", "10.0.0.1", "10.0.0.2"),
			pick(r, All, Read, Write, Describe, AlterConfigs, DescribeConfigs), pick(r, Allow, Allow, Deny),
		},
	}
}

func covers(b Binding, q Request) bool {
	return b.Resource == q.Resource && (b.Type == Literal && (b.Name == q.Name || b.Name == "*") ||
		b.Type == Prefixed && strings.HasPrefix(q.Name, b.Name))
}

// decideByScan states the rules without an index.
func decideByScan(all []Stored, q Request, open bool) bool {
	implied := map[Operation]Operation{Read: Describe, Write: Describe, AlterConfigs: DescribeConfigs}
	allowed := false
	for _, b := range all {
		if !covers(b.Binding, q) {
			continue
		}
		open = false
		applies := (b.Principal == q.Principal.String() || b.Principal == "User:*") &&
			(b.Host == "*" || b.Host == q.Host.String())
		named := b.Operation == All || b.Operation == q.Operation
		if applies && b.Permission == Deny && named {
			return false
		}
		allowed = allowed || applies && b.Permission == Allow && (named || implied[b.Operation] == q.Operation)
	}
	return allowed || open
}

func TestIndexAgreesWithAScan(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		x, all := new(Index), []Stored(nil)
		for step := range 40 {
			old, before := x, slices.Clone(all)
			if x = x.Clone(); len(all) > 0 && r.IntN(3) == 0 {
				i := r.IntN(len(all))
				x.Remove(all[i].ID, all[i].Binding)
				all = slices.Delete(all, i, i+1)
			} else {
				b := Stored{randomBinding(r), record.UUID{byte(step)}}
				x.Add(b.ID, FromRecord(b.Record(b.ID)))
				all = append(all, b)
			}
			if err := errors.Join(checkIndex(r, x, all), checkIndex(r, old, before)); err != nil {
				t.Fatalf("seed %d, step %d: %v\n%v", seed, step, err, all)
			}
		}
	}
}

func checkIndex(r *rand.Rand, x *Index, all []Stored) error {
	p := Policy{AllowIfNoACL: r.IntN(2) == 0}
	q := Request{
		Principal: principal.Principal{Type: pick(r, "User", "Group"), Name: pick(r, "a", "c")},
		Host:      netip.MustParseAddr("10.0.0.1"), Operation: pick(r, Read, Write, Describe, DescribeConfigs),
		Resource: Topic, Name: randomName(r) + pick(r, "", "b"),
	}
	if got := p.Decide(x, &q); got.Allowed() != decideByScan(all, q, p.AllowIfNoACL) {
		return fmt.Errorf("%v: %v", q, got)
	}
	covering, names := 0, []string{"z"}
	for _, b := range all {
		if names = append(names, b.Name, b.Name+"z"); covers(b.Binding, q) {
			covering++
		}
	}
	filter := Filter{Topic, Match, &q.Name, nil, nil, AnyOperation, AnyPermission}
	if got := x.Find(filter); len(got) != covering || filter.IsUnknown() {
		return fmt.Errorf("%v match %s", got, q.Name)
	}
	some := slices.ContainsFunc(names, func(name string) bool {
		q.Name = name
		return decideByScan(all, q, p.AllowIfNoACL)
	})
	if p.AllowsAny(x, q) != some {
		return fmt.Errorf("AllowsAny(%v) is not %v", q, some)
	}
	b := randomBinding(r)
	if len(all) > 0 {
		b.Pattern, b.Entry = pick(r, b.Pattern, pick(r, all...).Pattern), pick(r, all...).Entry
	}
	has := slices.ContainsFunc(all, func(s Stored) bool { return s.Binding == b })
	exact := Filter{b.Resource, b.Type, &b.Name, &b.Principal, &b.Host, b.Operation, b.Permission}
	if x.Contains(b) != has || len(x.Find(exact)) > 0 != has {
		return fmt.Errorf("the presence of %v is not %v", b, has)
	}
	return nil
}

func TestOnlySuperUsersPassBeforeTheLoad(t *testing.T) {
	p := Policy{SuperUsers: []principal.Principal{principal.User("root")}, AllowIfNoACL: true}
	for name, want := range map[string]Decision{"root": AllowedSuperUser, "Root": DeniedNotLoaded} {
		q := Request{Principal: principal.User(name), Operation: Write, Resource: Topic}
		if got := p.Decide(nil, &q); got.String() != want.String() || p.AllowsAny(nil, q) != want.Allowed() {
			t.Errorf("%s: Decide() = %v, AllowsAny() = %t; want %v, %t",
				name, got, p.AllowsAny(nil, q), want, want.Allowed())
		}
	}
}

func TestHosts(t *testing.T) {
	for _, c := range []struct {
		host, client string
		want         bool
	}{
		{"10.0.0.1", "::ffff:10.0.0.1", true},
		{"10.0.0.1", "10.0.0.11", false},
		{"10.1.2.3/8", "10.9.9.9", true},
		{"010.0.0.0/08", "10.9.9.9", true},
		{"10.0.0.0/8", "11.0.0.0", false},
		{"0.0.0.0/0", "::1", false},
		{"2001:db8::/32", "2001:db8::7", true},
		{"0:0:0:0:0:0:0:1", "::1", true},
		{"::1", "::1", false},
		{"localhost", "127.0.0.1", false},
	} {
		if parseHostPattern(c.host).contains(netip.MustParseAddr(c.client)) != c.want {
			t.Errorf("the pattern %q contains %s: %t; want %t", c.host, c.client, !c.want, c.want)
		}
	}
	for host, valid := range map[string]bool{"::/0": true, "10.0.0.0/33": false, "::ffff:10.0.0.0/104": false} {
		if err := CheckCIDR(host); err == nil != valid {
			t.Errorf("CheckCIDR(%q) = %v; want it valid: %t", host, err, valid)
		}
	}
}

func TestResourceTypes(t *testing.T) {
	var got []string
	for r := UnknownResource; r <= User; r++ {
		got = append(got, fmt.Sprint(r, len(r.Operations()), int(r.Denial()), DenialMessage(r.Denial()) != ""))
	}
	want := "UNKNOWN 0 31 true, ANY 0 31 true, TOPIC 8 29 true, GROUP 5 30 true, CLUSTER 7 31 true, " +
		"TRANSACTIONAL_ID 3 53 false, DELEGATION_TOKEN 1 65 false, USER 2 65 false"
	if strings.Join(got, ", ") != want || fmt.Sprint(TwoPhaseCommit, Prefixed, Allow) != "TWO_PHASE_COMMIT PREFIXED ALLOW" {
		t.Error(got)
	}
}

// largeIndex has 10,000 bindings, a third each for names, prefixes and the wildcard, and a request that it allows.
func largeIndex() (*Index, *Request) {
	x := new(Index)
	for i := range 10000 {
		name := fmt.Sprint("topic-", i)
		p := []Pattern{{Topic, Literal, name}, {Topic, Prefixed, name}, {Topic, Literal, Wildcard}}[i%3]
		x.Add(record.UUID{}, Binding{p, Entry{fmt.Sprint("User:", i), "*", Read, Allow}})
	}
	return x, &Request{Principal: principal.User("6000"), Operation: Read, Resource: Topic, Name: "topic-6000"}
}

func TestDecisionsDoNotAllocate(t *testing.T) {
	x, q := largeIndex()
	var got Decision
	if n := testing.AllocsPerRun(100, func() { got = new(Policy).Decide(x, q) }); n > 0 || got != AllowedByACL {
		t.Errorf("%v allocations: %v", n, got)
	}
}

func TestGrowth_AllowsAnyVisitsOnlyThePrincipalsGrants(t *testing.T) {
	for _, size := range []int{100, 1000} {
		x := new(Index)
		for i := range size {
			pattern := Pattern{Topic, Literal, fmt.Sprint("topic-", i)}
			x.Add(record.UUID{1}, Binding{pattern, Entry{fmt.Sprint("User:u", i), "*", Write, Allow}})
			x.Add(record.UUID{2}, Binding{pattern, Entry{"User:u", "*", Read, Allow}})
			x.literal[Topic].Set(pattern.Name, nil) // A visit of this pattern panics.
		}
		q := Request{Principal: principal.User("u"), Operation: Write, Resource: Topic}
		if new(Policy).AllowsAny(x, q) {
			t.Errorf("AllowsAny() = true for a user who may only read %d topics", size)
		}
		x.Add(record.UUID{3}, Binding{Pattern{Topic, Prefixed, "z"}, Entry{"User:u", "*", Write, Allow}})
		if !new(Policy).AllowsAny(x, q) {
			t.Errorf("AllowsAny() = false for a user who may write, beside %d other topics", size)
		}
	}
}

func BenchmarkDecide(b *testing.B) {
	x, q := largeIndex()
	for p := new(Policy); b.Loop(); {
		p.Decide(x, q)
	}
}
