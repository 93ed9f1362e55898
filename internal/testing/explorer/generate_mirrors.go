package explorer

import (
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	// firstMirrorSeed begins the seeds of mirrored schedules. They have a range of their own, so that adding
	// them has changed no other schedule.
	firstMirrorSeed = 1_000_000_000_000_000_000
	// mirrorInterval says after how many other seeds a search runs one of them.
	mirrorInterval = 3
)

// mirrorSeedAfter returns the mirrored seed, if any, that a search runs after an ordinary one.
func mirrorSeedAfter(seed uint64) (uint64, bool) {
	return firstMirrorSeed + seed/mirrorInterval, seed < firstMirrorSeed && seed%mirrorInterval == 0
}

// mirrorGenerator generates a schedule of two clusters. Usually one has three or four brokers and meets any
// fault, while the other is a single node that crashes.
type mirrorGenerator struct {
	*generator  // the source's, which collects the steps of both
	destination *generator
	faulted     []*generator
	loser       *generator // the side that may lose committed records, or nil
	writers     []func()   // the source's workloads
	interval    string     // of the copiers' checkpoints
}

func generateMirror(seed uint64) Schedule {
	source := &generator{Rand: rand.New(rand.NewPCG(seed%firstMirrorSeed, 6))}
	m := &mirrorGenerator{generator: source, destination: &generator{Rand: source.Rand, source: source}}
	m.chooseSides()
	m.chooseWriters()
	for _, g := range m.faulted {
		g.focus = []string{"a", "a", "a", "a", m.topic(), "offsets"}
		g.chooseFaults()
		if m.percent(25) {
			storageFaults[m.oneOf("moves slow-syncs io-errors descriptors removed-caches")](g)
		}
		g.workloads = []func(){m.work}
	}
	m.destination.focus = append(m.destination.focus, "checkpoints")
	m.Setup = append(m.Setup, append(Step{"destination"}, m.destination.Cluster[1:]...))
	for _, topic := range m.destination.Setup {
		m.Setup = append(m.Setup, append(topic, "side=destination"))
	}

	for range pick(source, 0, 3, 8) { // The first copy may begin after deletions and compaction.
		pick(source, m.writers...)()
		m.waitFor("20ms 20ms 3s")
	}
	m.interval = m.oneOf("500ms 2s 2s 10s")
	m.startCopier("copier1")
	m.waitFor("10ms 1s 1s")
	for range 2 + m.IntN(2) {
		m.mirrorEpisode()
	}
	if m.loser != nil {
		m.loseTail(m.loser)
	}
	m.addEnding()
	m.addLocalProducers()
	return m.Schedule
}

func (m *mirrorGenerator) chooseSides() {
	source, destination := m.generator, m.destination
	both := []*generator{source, destination}
	m.faulted = pick(source, both[:1], both[:1], both[:1], both[1:], both[1:], both[1:], both[1:], both)
	minISR := m.oneOf("1 2 2 2 2 2") // The copies inherit it.
	for _, g := range both {
		g.chooseCluster(g == destination)
		g.setOptions("minisr="+minISR, "keys="+m.oneOf("3 12"), "loss=")
		if !slices.Contains(m.faulted, g) {
			g.setOptions("mode=elr", "combined=1", "controllers=0", "brokers=0")
			g.brokers = []int{1}
		}
		g.Setup, g.topics = nil, source.topics
		g.addTopic("offsets", "compact")
		g.addTopic("transactions", "compact")
	}
	if m.percent(35) {
		m.loser = pick(source, both...)
		m.loser.setOptions("loss=allowed")
	}
	for _, name := range m.topics {
		m.addTopic(name, m.oneOf("- - - - retention compact compact compact unclean"))
	}
}

// setOptions replaces options of the cluster line. An empty value removes one.
func (g *generator) setOptions(options ...string) {
	for _, option := range options {
		key, value, _ := strings.Cut(option, "=")
		g.Cluster = slices.DeleteFunc(g.Cluster, func(old string) bool { return strings.HasPrefix(old, key+"=") })
		if value != "" {
			g.Cluster = append(g.Cluster, option)
		}
	}
}

func (m *mirrorGenerator) chooseWriters() {
	commit := func() { m.add("commit client=%s topic=%s timeout=2s", m.oneOf("g h"), m.topic()) }
	m.writers = append(m.subset(50, m.write, m.slowTransaction, m.deleteRecords, m.useGroup),
		m.produce, m.produce, m.transact, m.transact, commit)
	m.focus = []string{"a"}
	if m.percent(12) {
		m.addTopic("r", "recreated")
		write := func() { m.add("write client=w topic=r timeout=2s") }
		m.writers = append(m.writers, m.recreate, write, write)
	}
}

// work adds a request to the source, and sometimes disturbs the mirror just after it.
func (m *mirrorGenerator) work() {
	pick(m.generator, m.writers...)()
	if m.percent(35) {
		m.waitFor("1ms 3ms 5ms 10ms 20ms")
		pick(m.generator, m.restartCopier, m.restartCopier, m.restartCopier, m.cutCopier, m.crashSingleNode,
			m.writeToCopy)()
	}
}

func (m *mirrorGenerator) startCopier(host string) {
	m.add("mirror host=%s interval=%s accept=%s once=%s",
		host, m.interval, m.oneOf("0 1 1"), m.oneOf("0 0 0 0 1"))
}

func (m *mirrorGenerator) restartCopier() {
	host := m.oneOf("copier1 copier1 copier2")
	if m.percent(60) {
		m.add("interrupt host=%s signal=%s", host, m.oneOf("kill kill term"))
		m.waitFor("1ms 300ms")
	}
	if m.percent(75) {
		m.startCopier(host)
	}
}

// cutCopier holds back a copier's requests or its replies, so that they arrive after those of its successor.
func (m *mirrorGenerator) cutCopier() {
	g := pick(m.generator, m.generator, m.destination, m.destination)
	g.add("cut node=%s from=copier1 way=%s", m.oneOf("all leader:a"), m.oneOf("in in out"))
	pick(m.generator, m.writers...)()
	m.waitFor("50ms 1s")
	if m.percent(60) {
		m.startCopier("copier2")
	}
	if m.percent(60) {
		m.waitFor("300ms 3s 12s")
		g.add("heal")
	}
}

func (m *mirrorGenerator) crashSingleNode() {
	for _, g := range []*generator{m.generator, m.destination} {
		if len(g.brokers) == 1 {
			g.endings = "kill stop poweroff poweroff"
			g.endProcesses("1", m.oneOf("restart=1ms restart=1ms restart=3s"))
		}
	}
}

func (m *mirrorGenerator) writeToCopy() { m.destination.write() }

// mirrorEpisode adds an ordinary episode, or one pattern of a drill.
func (m *mirrorGenerator) mirrorEpisode() {
	for range 2 + m.IntN(4) {
		m.work()
		m.waitFor("20ms 300ms 1s")
	}
	g := pick(m.generator, m.faulted...)
	if len(g.brokers) == 3 && g.Cluster.Number("combined") == 0 && m.percent(50) {
		d, order := &drill{generator: g, targets: []string{"a"}, change: m.work}, m.Perm(3)
		d.via = g.brokers[order[0]]
		d.add("settle")
		d.transferTo(d.via)
		pick(g, d.patterns()...)(d.via, g.brokers[order[1]], g.brokers[order[2]])
	} else {
		g.episode()
	}
	if m.percent(60) {
		m.add("compare")
	}
}

// loseTail takes records from one side that were probably copied: by a power cut, or by an unclean election.
// The source then writes on, perhaps before a copier looks again.
func (m *mirrorGenerator) loseTail(g *generator) {
	write := func(least int) {
		for range least + m.IntN(4) {
			m.add("write client=w topic=a")
			m.waitFor("50ms 50ms 1s")
		}
	}
	m.add("compare")
	elects := g.Cluster.Number("combined") == 0 // Otherwise the outage would take the quorum too.
	if elects {
		g.add("stop node=follower1:a")
	}
	write(1)
	if m.percent(30) {
		m.add("interrupt host=copier1")
	}
	if elects {
		g.add("cut node=isr:a from=all,quorum,clients")
		g.add("start node=down")
		m.waitFor("25s")
		g.add("elect topic=a type=unclean")
		m.waitFor("3s")
	} else {
		g.add("poweroff node=all")
	}
	g.add("settle")
	write(0)
	m.add("compare")
}

// addEnding adds attempts to promote or to fail over that meet faults, and then one that must succeed.
func (m *mirrorGenerator) addEnding() {
	how := pick(m.generator, byPromotion, byPromotion, byPromotion, byFailover, byFailover)
	m.produce()
	m.add("transact client=x topics=%s offset=a end=%s", m.topic(), m.oneOf("open open commit"))
	m.waitFor("10ms 30ms 1s 1s")
	attempts := []ending{how}
	switch {
	case how == byFailover && m.percent(55):
		m.add("%s", pick(m.generator, "kill node=all", "cut node=all from=clients"))
	case how == byFailover:
		attempts = append(attempts, byPromotion)
	}
	if slices.Contains(attempts, byPromotion) && m.percent(70) {
		m.add("drain")
	}
	for range m.IntN(4) {
		host := m.oneOf("operator1 operator1 operator2")
		m.add("%s host=%s event=%s", pick(m.generator, attempts...), host, m.oneOf("start seal seal"))
		if m.percent(30) { // A forgotten producer makes a promotion undo its seal.
			pick(m.generator, m.writers...)()
		}
		m.add("wait for=%dms", 1+m.IntN(pick(m.generator, 10, 60, 300)))
		switch n := m.IntN(10); {
		case n < 5:
			m.add("interrupt host=%s signal=%s", host, m.oneOf("kill kill term"))
		case n < 7:
			m.destination.add("cut node=all from=%s way=in", host)
		default:
			m.destination.add("kill node=%s restart=1ms", m.oneOf("leader:a leader:offsets controller"))
		}
		if m.percent(30) {
			pick(m.generator, m.writeToCopy, m.restartCopier)()
		}
		m.waitFor("1ms 1s 6s")
	}
	m.add("switch by=%s", how)
	if m.percent(30) { // Another run must leave the new producers' transactions alone.
		m.destination.add("transact client=local topics=a end=open")
		m.add("%s", pick(m.generator, how, "mirror"))
		m.waitFor("1s")
	}
}

// addLocalProducers starts several, because the destination hands out the ids that the source has used.
func (m *mirrorGenerator) addLocalProducers() {
	g := m.destination
	transact := func() {
		g.add("transact client=local topics=%s end=%s", g.topic(), g.oneOf("commit commit abort"))
	}
	for client := range 3 {
		g.add("produce client=new%d topic=a", client)
	}
	transact()
	m.waitFor("10ms 1s")
	if slices.Contains(m.faulted, g) && m.percent(50) {
		g.workloads = []func(){g.produce, transact}
		g.episode()
	}
}
