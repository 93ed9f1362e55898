package mirror_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/kafka/mirror"
	"github.com/kalda/kalda/internal/testing/appstest"
)

func withApplications(t *testing.T, test func(p *pair, from, to appstest.Site)) {
	withPair(t, func(p *pair) {
		p.only("t")
		test(p, appstest.On(p.T, p.from.Cluster), appstest.On(p.T, p.to.Cluster))
	})
}

func TestApplications_SurviveAFailover(t *testing.T) {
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
			expect(p, "schemas", to.Schemas(), "7:t-value")
			expect(p, "share groups", to.ShareOffsets(), "workers:1")
			expect(p, "settings", to.Settings(),
				`default user=1000000000, group "workers"=read_committed, user "ann"=1, user "bob"=3`)
		}
	})
}

func TestApplications_MoveOneAtATime(t *testing.T) {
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

func TestApplications_ATrialLeavesTheRegistryFree(t *testing.T) {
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
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		to.Register("refunds-value", 1)
		p.succeeds(once)
		p.fails(mirror.Promote, "would decode the records of t with other schemas")
		p.awaitNotice("t-value (id 1)")
		expect(p, "state", p.status("t").State, mirror.StateMirroring)
		p.config.NoSchemas = true
		p.succeeds(mirror.Promote)
		expect(p, "schemas", to.Schemas(), "1:refunds-value")
	})
}

func TestApplications_ShareGroupsFollowTheSourceUntilTheyMove(t *testing.T) {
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
