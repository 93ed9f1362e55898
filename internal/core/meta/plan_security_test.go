package meta_test

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/format/record"
)

func securityPlanner(t *testing.T) *meta.Planner {
	p := &meta.Planner{Image: meta.Empty(), Rand: rand.New(rand.NewPCG(1, 1)), Rules: &meta.Rules{
		Tokens: meta.TokenRules{Secret: []byte("Jefe"), MaxLifetime: 1000, RenewPeriod: 100},
	}}
	p.TokenIndex = new(meta.TokenIndex)
	level := &record.FeatureLevel{Name: meta.FeatureMetadata, Level: meta.LatestMetadataVersion}
	commitPlan(t, p, [][]byte{record.AppendMetadata(nil, level, 0)})
	return p
}

func commitPlan(t *testing.T, p *meta.Planner, recs [][]byte) {
	t.Helper()
	var err error
	if p.Image, _, err = p.Image.Apply(p.Image.Offset+1, 1, 0, recs); err != nil {
		t.Fatal(err)
	}
}

var (
	sampleACL = acl.Binding{
		Resource: acl.Topic, Type: acl.Literal, Name: "t",
		Principal: "User:a", Host: "10.0.0.0/8", Operation: acl.Read, Permission: acl.Allow,
	}
	everyACL = acl.Filter{
		Resource: acl.AnyResource, PatternType: acl.AnyPattern, Operation: acl.AnyOperation, Permission: acl.AnyPermission,
	}
)

func TestACLsAreStoredAndRemovedOnce(t *testing.T) {
	p := securityPlanner(t)
	for _, want := range []int{1, 0} {
		recs, results := p.CreateACLs([]acl.Binding{sampleACL, sampleACL})
		if commitPlan(t, p, recs); len(recs) != want || !results[1].OK() {
			t.Fatalf("%d records, %v", len(recs), results)
		}
	}
	before := p.Image
	recs, results := p.DeleteACLs([]acl.Filter{everyACL, {}, everyACL})
	if commitPlan(t, p, recs); len(recs) != 1 || results[1].OK() || results[2].Deleted[0].Binding != sampleACL {
		t.Fatalf("%d records, %v", len(recs), results)
	}
	restored, _, err := meta.Empty().FromSnapshot(9, 1, 0, before.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	for img, want := range map[*meta.Image]bool{before: true, restored: true, p.Image: false} {
		if img.ACLIndex().Contains(sampleACL) != want {
			t.Errorf("at offset %d the ACL's presence is not %v", img.Offset, want)
		}
	}
	p.Image = before
	if _, results = p.DeleteACLs(slices.Repeat([]acl.Filter{everyACL}, 10001)); !results[9999].OK() || results[10000].OK() {
		t.Errorf("at the bound: %v", results[9999:])
	}
}

func TestInvalidACLs(t *testing.T) {
	var p *meta.Planner
	for want, invalidate := range map[string]func(*acl.Binding){
		"resourceType ANY":  func(b *acl.Binding) { b.Resource = acl.AnyResource },
		"patternType MATCH": func(b *acl.Binding) { b.Type = acl.Match },
		"operation UNKNOWN": func(b *acl.Binding) { b.Operation = 99 },
		"permissionType":    func(b *acl.Binding) { b.Permission = -1 },
		"kafka-cluster":     func(b *acl.Binding) { b.Resource = acl.Cluster },
		"empty resource":    func(b *acl.Binding) { b.Name = "" },
		"longer than":       func(b *acl.Binding) { b.Name = strings.Repeat("x", 1<<15) },
		"no colon":          func(b *acl.Binding) { b.Principal = "a" },
		"Host pattern":      func(b *acl.Binding) { b.Host = "" },
		"CIDR notation":     func(b *acl.Binding) { b.Host = "a/b" },
		"4.4-IV1":           func(*acl.Binding) { p.Image = meta.Empty() },
	} {
		b := sampleACL
		p = securityPlanner(t)
		invalidate(&b)
		if recs, results := p.CreateACLs([]acl.Binding{b}); len(recs) > 0 || !strings.Contains(results[0].Message, want) {
			t.Errorf("CreateACLs() = %d records, %v; want none, and a message with %q",
				len(recs), results, want)
		}
	}
}

func TestTokenLifecycle(t *testing.T) {
	p := securityPlanner(t)
	if got := hex.EncodeToString(p.Rules.Tokens.HMAC("what do ya want for nothing?")); got[:16] != "164b7a7bfcf819e2" {
		t.Errorf("RFC 4231's second case gives %s", got)
	}
	owner, renewer, other := principal.User("o"), principal.User("r"), principal.User("x")
	recs, token, code := p.CreateToken(0, meta.NewToken{
		Owner: owner, Requester: owner, Renewers: []principal.Principal{renewer}, MaxLifetime: math.MaxInt64,
	})
	if commitPlan(t, p, recs); code != kerr.None || p.Image.Token(token.TokenID).MaxTime != 1000 {
		t.Fatal(token, code)
	}
	if len(p.RemoveExpiredTokens(100)) != 0 || len(p.RemoveExpiredTokens(101)) != 1 {
		t.Error("the token does not expire after 100")
	}
	for i, step := range []struct {
		plan                func(int64, meta.TokenChange) ([][]byte, int64, kerr.Code)
		who                 principal.Principal
		now, period, expiry int64
		code                kerr.Code
	}{
		{p.RenewToken, renewer, 50, -1, 150, kerr.None},
		{p.RenewToken, owner, 60, 500, 160, kerr.None},
		{p.RenewToken, other, 60, 1, 0, kerr.DelegationTokenOwnerMismatch},
		{p.ExpireToken, other, 60, -1, 0, kerr.DelegationTokenOwnerMismatch},
		{p.ExpireToken, principal.Anonymous(), 60, -1, 0, kerr.DelegationTokenRequestNotAllowed},
		{p.ExpireToken, owner, 60, math.MaxInt64, 1000, kerr.None},
		{p.RenewToken, owner, 1001, 1, 0, kerr.DelegationTokenExpired},
		{p.ExpireToken, owner, 1001, 1, 0, kerr.DelegationTokenExpired},
		{p.ExpireToken, owner, 1001, -1, 1001, kerr.None},
		{p.RenewToken, owner, 1001, 1, 0, kerr.DelegationTokenNotFound},
	} {
		change := meta.TokenChange{Requester: step.who, HMAC: p.Rules.Tokens.HMAC(token.TokenID), Period: step.period}
		recs, expiry, code := step.plan(step.now, change)
		if commitPlan(t, p, recs); expiry != step.expiry || code != step.code {
			t.Errorf("step %d: %d, %v", i, expiry, code)
		}
	}
}

// describeOnly may describe the names that begin with "seen", and nothing else.
type describeOnly struct{}

func (describeOnly) AuthorizeForAPI(resource acl.ResourceType, _ string) kerr.Code {
	return resource.Denial()
}

func (describeOnly) Allows(op acl.Operation, _ acl.ResourceType, name string) bool {
	return op == acl.Describe && strings.HasPrefix(name, "seen")
}

func TestRefusedTokens(t *testing.T) {
	var p *meta.Planner
	for want, invalidate := range map[kerr.Code]func(*meta.NewToken){
		kerr.DelegationTokenRequestNotAllowed:   func(in *meta.NewToken) { in.Requester.TokenAuthenticated = true },
		kerr.DelegationTokenAuthorizationFailed: func(in *meta.NewToken) { in.Owner.Name = "b" },
		kerr.DelegationTokenAuthDisabled:        func(*meta.NewToken) { p.Rules.Tokens.Secret = nil },
		kerr.UnsupportedVersion:                 func(*meta.NewToken) { p.Image = meta.Empty() },
		kerr.InvalidPrincipalType:               func(in *meta.NewToken) { in.Renewers[0].Type = "Group" },
		kerr.PolicyViolation:                    func(in *meta.NewToken) { in.Renewers = slices.Repeat(in.Renewers, 2000) },
	} {
		a := principal.User("a")
		in := meta.NewToken{Owner: a, Requester: a, Renewers: []principal.Principal{a}}
		p = securityPlanner(t)
		p.Client = describeOnly{}
		invalidate(&in)
		if recs, _, code := p.CreateToken(0, in); code != want || len(recs) > 0 {
			t.Errorf("got %v, want %v", code, want)
		}
	}
}

func TestDeniedDeletionRevealsOnlyWhatMayBeDescribed(t *testing.T) {
	p := securityPlanner(t)
	p.Client = describeOnly{}
	commitPlan(t, p, [][]byte{
		record.AppendMetadata(nil, &record.Topic{Name: "seen", TopicID: meta.UUID{1}}, 0),
		record.AppendMetadata(nil, &record.Topic{Name: "hidden", TopicID: meta.UUID{2}}, 0),
	})
	for ref, want := range map[meta.TopicRef]string{
		{Name: "seen"}: "seen 29", {Name: "seen2"}: "seen2 3", {Name: "hidden"}: "hidden 29", {Name: "hidden2"}: "hidden2 29",
		{ID: meta.UUID{1}}: "seen 29", {ID: meta.UUID{2}}: " 29", {ID: meta.UUID{3}}: " 100",
	} {
		recs, results := p.DeleteTopics([]meta.TopicRef{ref})
		if r := results[0]; len(recs) > 0 || r.ID != ref.ID || fmt.Sprintf("%s %d", r.Name, r.Code) != want {
			t.Errorf("DeleteTopics(%v) = %d records, %+v; want none, the same id, and the name and code %q",
				ref, len(recs), r, want)
		}
	}
}

func TestTokensAreFoundWithoutHashingThemAll(t *testing.T) {
	p, owner := securityPlanner(t), principal.User("o")
	var macs [][]byte
	for range 200 {
		recs, token, _ := p.CreateToken(0, meta.NewToken{Owner: owner, Requester: owner})
		commitPlan(t, p, recs)
		macs = append(macs, p.Rules.Tokens.HMAC(token.TokenID))
	}
	expect := func(mac []byte, want kerr.Code) {
		allocations := testing.AllocsPerRun(1, func() {
			if _, _, code := p.RenewToken(1, meta.TokenChange{Requester: owner, HMAC: mac}); code != want {
				t.Fatalf("got %v, want %v", code, want)
			}
		})
		if allocations > 100 { // Each HMAC takes several.
			t.Fatalf("%v allocations", allocations)
		}
	}
	p.TokenIndex = new(meta.TokenIndex) // as on a new controller
	for _, mac := range macs {
		expect(mac, kerr.None)
		recs, _, _ := p.ExpireToken(1, meta.TokenChange{Requester: owner, HMAC: mac, Period: -1})
		commitPlan(t, p, recs)
		expect(mac, kerr.DelegationTokenNotFound)
		expect(nil, kerr.DelegationTokenNotFound)
	}
}
