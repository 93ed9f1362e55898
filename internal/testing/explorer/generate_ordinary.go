package explorer

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// isOrdinarySeed selects a tenth of the seeds, none of which would give a drill.
func isOrdinarySeed(seed uint64) bool { return seed%10 == 5 }

// settingRange has the values of a topic's setting that make the brokers busy, and those that let them rest.
type settingRange struct{ key, low, high string }

var (
	retentionRanges = []settingRange{
		{"retention.ms", "1 2000 8000", "60000 3600000 -1"},
		{"retention.bytes", "0 200 600", "100000 -1 -1"},
	}
	segmentRanges = []settingRange{
		{"segment.ms", "1 1000", "5000 3600000"},
		{"segment.bytes", "300 600", "2000 1048576"},
		{"segment.index.bytes", "24 48", "10485760"},
		{"segment.jitter.ms", "900 4000", "0"},
	}
	compactionRanges = []settingRange{
		{"cleanup.policy", "compact compact,delete", "delete"},
		{"cleanup.policy", "delete compact,delete", "compact"},
		{"min.compaction.lag.ms", "0", "5000 3600000"},
	}
)

// generateOrdinary returns a schedule without a fault. Its brokers apply retention and compaction at
// different times, so that healthy replicas have different files when the operator changes something.
func generateOrdinary(seed uint64) Schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 7))}
	g.chooseOrdinaryCluster()
	g.chooseWorkloads()
	g.pauses = strings.Fields("10ms 300ms 1s 3s")
	g.operations = g.subset(40, g.read, g.elect, g.reassign, g.deleteRecords, g.changeSetting, g.transfer)
	if g.percent(40) {
		g.Cluster = append(g.Cluster, "dirs=2")
		g.operations = append(g.operations, g.moveLog, g.moveLog)
	}
	if !g.hasTopic("r") && g.percent(30) {
		g.addTopic("r", "recreated")
		g.operations = append(g.operations, g.recreate, func() { g.add("write topic=r") })
	}
	for range 2 + g.IntN(2) {
		g.lowerAndRaise()
		g.restartCleanly()
		g.waitFor("1s 6s 12s")
	}
	return g.Schedule
}

func (g *generator) chooseOrdinaryCluster() {
	g.chooseCluster(false)
	g.Cluster = slices.DeleteFunc(g.Cluster, func(option string) bool {
		return option == "loss=allowed" || strings.HasPrefix(option, "segment=")
	})
	var paces []string
	for range g.brokers {
		paces = append(paces, g.oneOf("1s 2s 7s 20s 5m"))
	}
	g.Cluster = append(g.Cluster, "ordinary=1", "segment="+g.oneOf("1ms 1s"), "pace="+strings.Join(paces, ","))
	g.Setup = nil
	for _, name := range g.topics {
		g.addTopic(name, g.oneOf("changing compact"))
	}
	g.addTopic("offsets", "compact")
}

func (g *generator) isCompacted(topic string) bool {
	return slices.ContainsFunc(g.Setup, func(s Step) bool {
		return s.Text("name") == topic && s.Text("policy") == "compact"
	})
}

func (g *generator) set(topic, key, values string) {
	g.add("set topic=%s key=%s value=%s", topic, key, g.oneOf(values))
}

// someSettings returns a setting of each kind that applies to a topic.
func (g *generator) someSettings(topic string) []settingRange {
	settings := []settingRange{pick(g, retentionRanges...), pick(g, segmentRanges...)}
	if g.isCompacted(topic) {
		settings = append(settings, pick(g, compactionRanges...))
	}
	return settings
}

func (g *generator) changeSetting() {
	topic := g.topic()
	s := pick(g, g.someSettings(topic)...)
	g.set(topic, s.key, s.low+" "+s.high)
}

// lowerAndRaise lowers some settings for so long that only the quicker brokers act on them.
func (g *generator) lowerAndRaise() {
	topic := g.topic()
	settings := filter(g.someSettings(topic), func(settingRange) bool { return g.percent(70) })
	for _, s := range settings {
		g.set(topic, s.key, s.low)
	}
	for range 3 + g.IntN(5) {
		g.add("produce client=p topic=%s count=%s", topic, g.oneOf("1 3"))
		g.load()
	}
	g.waitFor("1ms 3s 9s")
	for _, s := range settings {
		if g.percent(80) {
			g.set(topic, s.key, s.high)
		}
	}
	g.loads(2)
}

// restartCleanly restarts all brokers at once, or some nodes in turn while the clients and the operator go
// on.
func (g *generator) restartCleanly() {
	if g.Cluster.Number("combined") == 0 && g.percent(20) {
		g.add("stop node=brokers")
		g.add("settle")
		return
	}
	nodes := g.Perm(slices.Max(g.brokers))
	for _, i := range nodes[:pick(g, 1, len(nodes), len(nodes))] {
		g.recentRequest()
		g.add("stop node=%d restart=%s", i+1, g.oneOf("1ms 3s 12s"))
		g.loads(3)
		g.add("settle")
	}
}

func (g *generator) transfer() {
	g.add("transfer topic=%s node=%d", g.focusTopic(), pick(g, g.brokers...))
}

func (g *generator) moveLog() {
	g.add("movelog node=%d topic=%s back=%d", pick(g, g.brokers...), pick(g, g.topic(), g.focusTopic()),
		pick(g, 0, 0, 0, 1))
}
