package explorer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// tieringPercent is the share of the KRaft schedules that use tiered storage.
const tieringPercent = 15

// chooseTiering decides whether the schedule uses tiered storage, with a random stream of its own. The final
// checks then need all of __remote_log_metadata, so no fault may destroy every copy of a record.
func (g *generator) chooseTiering(seed uint64, always bool) bool {
	if g.zooKeeperMode() || !always && rand.New(rand.NewPCG(seed, 3)).IntN(100) >= tieringPercent {
		return false
	}
	g.Cluster = slices.DeleteFunc(g.Cluster, func(option string) bool { return option == "loss=allowed" })
	g.Cluster = append(g.Cluster, "tiered=1", "local="+g.oneOf("1ms 1ms 1s 4s"))
	for i, topic := range g.Setup {
		if slices.Contains(g.topics, topic.Text("name")) && topic.Text("policy") == "compact" {
			g.Setup[i] = slices.DeleteFunc(topic, func(arg string) bool { return strings.HasPrefix(arg, "policy=") })
		}
	}
	g.addTopic("tiers", "-")
	slices.Reverse(g.Setup) // The brokers would create that topic themselves if a tiered one came first.
	if g.percent(25) {      // Otherwise the topics are tiered from their creation on.
		g.Cluster = append(g.Cluster, "untiered=1")
		g.operations = append(g.operations, g.tier, g.tier)
	}
	if g.percent(15) {
		g.operations = append(g.operations, g.untier, g.tier, g.tier)
	}
	g.workloads = append(g.workloads, g.awaitCopy)
	g.operations = append(g.operations, g.read)
	g.faults = append(g.faults, g.subset(50, g.failStore, g.failStore, g.crashAtStore, g.crashAtStore,
		g.loseData, g.longAbsence, g.endMetadataLeader)...)
	return true
}

func (g *generator) tier() { g.add("tier topic=%s", pick(g, g.topics...)) }

func (g *generator) untier() { g.add("untier topic=%s", pick(g, g.topics...)) }

// awaitCopy writes, and waits about as long as it takes for that to be copied and deleted locally.
func (g *generator) awaitCopy() {
	g.write()
	g.add("wait for=%s", g.oneOf("700ms 1500ms 3s 6s"))
}

func (g *generator) failStore() {
	g.add("store fault=%s node=%s", g.oneOf("down denied throttle slow hang corrupt late"),
		pick(g, g.allBrokers(), g.allBrokers(), "leader:a", g.node()))
	g.awaitCopy()
	g.read()
}

func (g *generator) allBrokers() string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(g.brokers), " ", ","), "[]")
}

// crashAtStore ends a broker between two steps of a copy, a deletion or a restore.
func (g *generator) crashAtStore() {
	g.add("trigger node=%s on=%s skip=%d ops=%d crash=%s seed=%d %s", g.allBrokers(),
		g.oneOf("upload upload upload expire download"), g.IntN(6), pick(g, 0, 0, 1, 3, 8),
		g.oneOf("kill kill power"), g.IntN(4), g.restart())
	g.awaitCopy()
}

func (g *generator) endMetadataLeader() {
	g.write()
	g.add("wait for=%s", pick(g, g.pauses...))
	g.endProcesses("leader:tiers", g.restart())
}
