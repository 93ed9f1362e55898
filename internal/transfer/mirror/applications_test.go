//go:build long

package mirror_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/testing/appstest"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func withApplications(t *testing.T, test func(p *pair, from, to appstest.Site)) {
	withPair(t, func(p *pair) {
		p.only("t")
		test(p, appstest.On(p.T, p.from.Cluster), appstest.On(p.T, p.to.Cluster))
	})
}

func TestApplications_SurviveAFailover(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.SetQuota(new("gone"), 5)
		p.start()
		p.awaitCopy("t", 0)
		time.Sleep(5 * time.Second)
		from.SetQuota(new("gone"), 0)
		from.SetQuota(new("ann"), 1)
		from.SetQuota(new("bob"), 2)
		from.SetQuota(nil, 1e9)
		from.SetOnGroup("workers", "share.isolation.level", "read_committed")
		from.AddUser("ann")
		from.AddUser("bob")
		to.AddUser("bob")
		to.SetQuota(new("bob"), 3)
		time.Sleep(35 * time.Second)
		from.Register("t-value", 7)
		from.SetShareOffset("workers", 1)
		time.Sleep(10 * time.Second)
		p.from.Node(1).Kill()
		time.Sleep(2 * time.Minute)
		expect(p, "left behind", strings.Join(p.succeeds(mirror.Status).LeftBehind, "\n"),
			`settings for which the destination keeps its own value: producer_byte_rate="2" of user "bob"`+
				"\nthe SCRAM passwords of these users: ann")
		for range 2 {
			p.succeeds(mirror.Failover)
			expect(p, "schemas", to.Schemas(), "7:t-value reserved:100007")
			expect(p, "share groups", to.ShareOffsets(), "workers:1")
			expect(p, "settings", to.Settings(),
				`default user=1000000000, group "workers"=read_committed, user "ann"=1, user "bob"=3`)
		}
	})
}

func TestApplications_MoveOneAtATime(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		p.from.CreateTopic("u", 1, 1)
		from.Register("u-value", 2)
		p.succeeds(once)
		from.Register("t-value", 1)
		p.succeeds(mirror.Promote)
		expect(p, "schemas", to.Schemas(), "1:t-value 2:u-value")
		from.Register("u-key", 3)
		p.config.Topics = nil
		p.succeeds(once)
		p.succeeds(mirror.Promote)
		expect(p, "schemas", to.Schemas(), "1:t-value 2:u-value 3:u-key")
		expect(p, "verdict", p.succeeds(mirror.Status).Verdict(), nil)
	})
}

func TestApplications_FollowTheSourceAfterARehearsal(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		from.SetQuota(new("ann"), 1)
		from.SetQuota(new("bob"), 1)
		p.succeeds(once)
		p.succeeds(mirror.Failover)
		p.to.deleteTopic("t")
		from.Register("u-value", 2)
		from.SetQuota(new("ann"), 2)
		from.SetQuota(new("bob"), 2)
		to.SetQuota(new("bob"), 3)
		time.Sleep(time.Second)
		p.succeeds(once)
		p.succeeds(mirror.Failover)
		time.Sleep(time.Second)
		expect(p, "schemas", to.Schemas(), "1:t-value 2:u-value reserved:100001 reserved:100002")
		expect(p, "settings", to.Settings(), `user "ann"=2, user "bob"=3`)
	})
}

func TestApplications_ATrialLeavesTheRegistryFree(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		p.succeeds(once)
		p.config.Topics = nil
		p.succeeds(once)
		p.only("t")
		p.succeeds(mirror.Promote)
		p.expectCopy("_schemas", 0)
		expect(p, "schemas", to.Schemas(), "1:t-value")
	})
}

func TestApplications_ATakenIDStopsAPromotion(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		to.Register("refunds-value", 1)
		p.succeeds(once)
		p.fails(rehearse, "would decode the records of t with other schemas")
		p.fails(mirror.Promote, "would decode the records of t with other schemas")
		p.awaitNotice("t-value (id 1)")
		expect(p, "state", p.status("t").State, mirror.StateMirroring)
		p.config.NoSchemas = true
		p.succeeds(mirror.Promote)
		expect(p, "schemas", to.Schemas(), "1:refunds-value")
	})
}

func TestApplications_ShareGroupsFollowTheSourceUntilTheyMove(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.SetShareOffset("early", 1)
		from.SetShareOffset("rewound", 2)
		p.succeeds(once)
		to.SetShareOffset("early", 3)
		from.SetShareOffset("rewound", 0)
		from.SetShareOffset("late", 2)
		p.succeeds(mirror.Promote)
		expect(p, "share groups", to.ShareOffsets(), "early:3 late:2 rewound:0")
		p.awaitNotice("are not moved back: early")
	})
}

func TestApplications_ATakenIDDoesNotStopAFailover(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		to.Register("refunds-value", 1)
		p.succeeds(once)
		p.succeeds(mirror.Failover)
		p.awaitNotice("name other schemas on the destination: t-value (id 1)")
	})
}

// Container images give every cluster the same id.
func TestApplications_OfTwoSourcesWithOneIDStayApart(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		from.SetQuota(new("ann"), 1)
		p.succeeds(once)
		other := newSite(p.T, sourceID, 1)
		other.CreateTopic("u", 1, 1)
		appstest.On(p.T, other.Cluster).Register("u-value", 1)
		p.config.Source = other.ClientOptions()
		p.only("u")
		p.succeeds(once)
		p.only("t")
		p.succeeds(withoutSource(mirror.Failover))
		expect(p, "schemas", to.Schemas(), "1:t-value reserved:100001")
		expect(p, "settings", to.Settings(), `user "ann"=1`)
	})
}

func TestApplications_OfTwoMirrorsOfOneSourceFailOverTogether(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		from.AddUser("ann")
		p.succeeds(once)
		p.from.CreateTopic("u", 1, 1)
		from.Register("u-value", 2)
		p.only("u")
		p.succeeds(once)
		p.config.Topics = nil
		leftBehind := p.succeeds(withoutSource(mirror.Status)).LeftBehind
		expect(p, "left behind", strings.Join(leftBehind, "\n"), "the SCRAM passwords of these users: ann")
		p.succeeds(withoutSource(mirror.Failover))
		expect(p, "schemas", to.Schemas(), "1:t-value 2:u-value reserved:100002")
	})
}

func TestApplications_ShareGroupsThatCannotBeCopiedAreReported(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, _ appstest.Site) {
		p.to.CreateTopic("local", 1, 1)
		p.to.commit("workers", "local", 0, -1) // A consumer group has taken the name.
		from.SetShareOffset("workers", 1)
		p.start()
		time.Sleep(3 * time.Minute)
		p.fails(verdict, "the share group workers")
		p.to.check(p.to.admin.DeleteGroups(p.Context(), "workers"))
		time.Sleep(time.Minute)
		p.succeeds(verdict)
	})
}

func TestApplications_AShareMemberOnEitherSideStopsAPromotion(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.SetShareOffset("workers", 3)
		p.succeeds(once)
		p.config.Timeout = 10 * time.Second
		promoteBesideMember := func(s *site, want string) {
			member := s.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"))
			defer member.Close()
			time.Sleep(10 * time.Second)
			p.fails(mirror.Promote, want)
			expect(p, "state", p.status("t").State, mirror.StateMirroring)
		}
		promoteBesideMember(p.from, "still have members on the source: workers")
		p.from.Produce("t", 0, "d", "e")
		from.SetShareOffset("workers", 5)
		promoteBesideMember(p.to, "the share group workers")
		p.succeeds(mirror.Promote)
		expect(p, "moved", strings.HasPrefix(to.ShareOffsets(), "workers:5"), true)
	})
}

func TestApplications_TokensAndPrincipalsAreNamed(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		from := newSecuredSite(p.T, otherID, "delegation.token.secret.key=secret")
		from.CreateTopic("t", 1, 1)
		p.config.Source = from.as("admin")
		client, err := kgo.NewClient(p.config.Source...)
		from.check(nil, err)
		defer client.Close()
		token, err := kadm.NewClient(client).CreateDelegationToken(p.Context(), kadm.CreateDelegationToken{})
		from.check(nil, err)
		p.succeeds(once)
		expect(p, "left behind", strings.Join(p.succeeds(mirror.Status).LeftBehind, "\n"),
			"the ACLs of these principals: User:reader (3), User:writer (3)\n"+
				"these delegation tokens: "+token.TokenID+" of admin")
	})
}

func TestApplications_ASharePartitionWithoutAStartIsNamed(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.SetShareOffset("workers", -1)
		p.succeeds(once)
		to.SetShareOffset("workers", -1)
		p.succeeds(mirror.Promote)
		p.awaitNotice("show no position: workers in t-0")
	})
}

// readAllTopics returns the keys and values that a user can read.
func (s securedSite) readAllTopics(user string) string {
	client, err := kgo.NewClient(append(s.as(user), kgo.ConsumeRegex(), kgo.ConsumeTopics(".*"))...)
	s.check(nil, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	var all strings.Builder
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			all.Write(r.Key)
			all.Write(r.Value)
		})
	}
	return all.String()
}

func TestApplications_AreSavedWhereOnlyClusterActionReads(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, _ appstest.Site) {
		to := newSecuredSite(p.T, otherID)
		from.Register("secret-value", 1)
		from.SetQuota(new("secret-client"), 1)
		from.AddUser("secret-user")
		p.config.Destination = to.as("writer")
		p.succeeds(once)
		open, all := to.readAllTopics("reader"), to.readAllTopics("writer")
		for _, name := range []string{"secret-value", "secret-client", "secret-user"} {
			expect(p, name+" is saved", strings.Contains(all, name), true)
			expect(p, name+" is open", strings.Contains(open, name), false)
		}
		p.config.Destination = to.as("reader")
		expect(p, "left behind", len(p.succeeds(mirror.Status).LeftBehind), 0)
		p.awaitNotice(mirrorlog.PrivateTopic)
	})
}
