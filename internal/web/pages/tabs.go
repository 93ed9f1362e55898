package pages

import "slices"

// tab is a link of the navigation. One that has Pages leads to the first of them.
type tab struct {
	Label, Link string
	Current     bool
	Pages       []tab
}

// Tabs returns the tabs that the user may open. A group with a single such page is shown as that page.
func (r *request) Tabs() []tab {
	page := func(isOffered bool, section, link string) []tab {
		if !isOffered {
			return nil
		}
		return []tab{{Label: section, Link: link, Current: section == r.Section}}
	}
	hasZooKeeper := r.HasZooKeeper()
	zooKeeper := slices.Concat(
		page(hasZooKeeper, "Ensemble", "ensemble"),
		page(hasZooKeeper, "Znodes", "znodes"))
	if r.Kafka == nil {
		return zooKeeper
	}
	seesCluster := r.SeesCluster()
	return slices.Concat(
		page(true, "Overview", "./"),
		page(true, "Topics", "topics"),
		page(true, "Groups", "groups"),
		page(r.Kafka.Schemas != nil, "Schemas", "schemas"),
		groupTabs("Cluster",
			page(seesCluster, "Brokers", "brokers"),
			page(seesCluster, "Moves", "moves"),
			page(seesCluster, "Clients", "clients"),
			page(true, "Transactions", "transactions"),
			zooKeeper),
		groupTabs("Access",
			page(seesCluster, "Users", "users"),
			page(seesCluster, "ACLs", "acls"),
			page(r.SeesQuotas(), "Quotas", "quotas")),
	)
}

func groupTabs(label string, members ...[]tab) []tab {
	pages := slices.Concat(members...)
	if len(pages) <= 1 {
		return pages
	}
	isCurrent := slices.ContainsFunc(pages, func(t tab) bool { return t.Current })
	return []tab{{Label: label, Link: pages[0].Link, Current: isCurrent, Pages: pages}}
}
