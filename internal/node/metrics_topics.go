package node

import (
	"cmp"
	"context"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/web/exporter"
)

// nobody is the scraper that may see no details.
var nobody = new(access.User)

// scraper returns the user whose permissions decide which details a scrape gets.
func (n *Node) scraper(ctx context.Context) *access.User {
	switch n.cfg.String(setting.KaldaMetricsDetail) {
	case "all":
		return access.Unrestricted()
	case "authorized":
		return cmp.Or(access.FromContext(ctx), nobody)
	}
	return nobody
}

// registerTopics exposes the series that name topics and groups, as far as the scraper may see those.
func (n *Node) registerTopics(queries *kafkaquery.Pool) {
	detail, log := n.cfg.String(setting.KaldaMetricsDetail), obs.RateLimited(n.logs.Named("console"))
	n.reg.Hide = func(ctx context.Context, label, value string) bool { // for share groups and clients' metrics
		switch label {
		case "topic":
			return !n.scraper(ctx).SeesTopic(value)
		case "group", "group_id":
			return !n.scraper(ctx).SeesGroup(value)
		}
		return false
	}
	n.reg.Stream(func(ctx context.Context, w *obs.TextWriter) {
		user := n.scraper(ctx)
		m := &n.metrics.broker
		totals := exporter.Totals{
			MessagesIn: m.MessagesIn.Load(), BytesIn: m.BytesIn.Load(), BytesOut: m.BytesOut.Load(),
			Produces: m.ProducePartitions.Load(), Fetches: m.FetchPartitions.Load(),
			FailedProduces: m.FailedProduce.Load(), FailedFetches: m.Partition.FailedFetch.Load(),
		}
		table, inTotals := n.broker.Host().Table(), n.cfg.Bool(setting.KaldaMetricsTopicsInTotals)
		exporter.WriteTopics(w, totals, table, user, inTotals)
		if remote := n.broker.RemoteTier(); remote != nil {
			exporter.WriteRemote(w, remote, table, user, inTotals)
		}
		listed, complete := n.listGroups()
		writeGroupCounts(w, listed)
		if user == nobody {
			exporter.WriteLagComplete(w, detail == "none")
			return
		}
		groups, self := make([]*kafkaquery.Group, len(listed)), meta.NodeID(n.cfg.NodeID)
		for i, g := range listed {
			groups[i] = &kafkaquery.Group{
				Name: g.Group, Type: g.Type, State: g.State, Coordinator: self, OffsetCount: g.Offsets,
			}
		}
		cluster := queries.AsNode()
		if detail != "all" {
			asUser, release := queries.As(*user.Kafka)
			defer release()
			cluster = asUser
		}
		err := exporter.WriteGroups(ctx, w, cluster, groups, user)
		exporter.WriteLagComplete(w, complete && err == nil)
		if err != nil {
			log.Warn("the lag of some groups is missing from the metrics", "error", err)
		}
	})
}
