package explorer

import (
	"fmt"
	"slices"
)

// The faults. Some are short patterns that operators know, such as a leader that is cut off while it takes
// writes. None is aimed at a particular bug.

func (g *generator) focusTopic() string { return pick(g, g.focus...) }

// node returns a selector for one node.
func (g *generator) node() string {
	switch n := g.IntN(10); {
	case n < 8:
		return g.oneOf("leader leader follower1 follower2") + ":" + g.focusTopic()
	case n < 9:
		return "controller"
	}
	return fmt.Sprint(pick(g, g.brokers...))
}

func (g *generator) restart() string {
	return pick(g, "", "restart=1ms", "restart=200ms", "restart=3s", "restart=12s")
}

func (g *generator) diskSeed() int { return pick(g, 0, 0, 2+g.IntN(1000)) }

// endProcesses kills, stops or powers off nodes.
func (g *generator) endProcesses(nodes, restart string) {
	if action := g.oneOf(g.endings); action == "poweroff" {
		g.add("poweroff node=%s seed=%d %s", nodes, g.diskSeed(), restart)
	} else {
		g.add("%s node=%s %s", action, nodes, restart)
	}
}

// awaitEffect lets the next step follow an election or a change of the ISR closely, or only pauses.
func (g *generator) awaitEffect() {
	if g.percent(30) { // The cluster has not noticed the fault yet.
		pick(g, g.workloads...)()
	}
	if g.percent(40) {
		g.add("await event=%s topic=%s for=%s", g.oneOf("election isr"), g.focusTopic(), g.oneOf("1s 12s 22s"))
	} else {
		g.pause()
	}
}

// recentRequest often adds a request whose changes are unflushed, or still under way, at the next step.
func (g *generator) recentRequest() {
	if g.percent(60) {
		pick(g, slices.Concat(g.workloads, g.workloads, g.operations)...)()
		g.add("wait for=%s", g.oneOf("3ms 10ms 50ms 50ms 1s"))
	}
}

func (g *generator) crash() {
	g.recentRequest()
	g.endProcesses(g.node(), g.restart())
	g.awaitEffect()
}

// deposeLeader gives leaders, one after another, records that not all followers get, and then replaces them.
func (g *generator) deposeLeader() {
	topic := g.focusTopic()
	allLinks := g.percent(50)
	if allLinks {
		g.add("cut node=leader:%s,followers:%[1]s from=leader:%[1]s,followers:%[1]s", topic)
	}
	for range pick(g, 1, 2, 2, 3) {
		if !allLinks {
			g.add("cut node=leader:%s from=%s:%[1]s", topic, g.oneOf("followers followers follower1 follower2"))
		}
		g.add("wait for=%s", g.oneOf("1ms 600ms")) // A parked fetch can still carry a record over.
		for range pick(g, 1, 1, 2) {
			pick(g, g.workloads...)()
		}
		g.add("wait for=%s", g.oneOf("20ms 20ms 300ms 6s 6s"))
		g.replaceLeader(topic)
		if g.percent(15) {
			g.add("heal")
		}
	}
	g.recentRequest()
	if g.percent(30) {
		g.endProcesses(g.oneOf("follower1 follower2")+":"+topic, "")
	}
	if g.percent(80) {
		g.add("heal")
		g.pause()
	}
	if g.percent(25) { // The replicas' logs still differ, or have only just been reconciled.
		g.outage()
	}
}

func (g *generator) replaceLeader(topic string) {
	if g.percent(30) {
		g.add("start node=down")
		g.add("wait for=%s", g.oneOf("1ms 300ms"))
	}
	switch n := g.IntN(10); {
	case n < g.transfers:
		g.add("transfer topic=%s node=%s:%[1]s", topic, g.oneOf("follower1 follower2"))
	case g.percent(75):
		g.endProcesses("leader:"+topic, g.restart())
	default:
		g.add("cut node=leader:%s from=all,quorum", topic)
	}
	g.add("await event=election topic=%s for=22s", topic)
}

// outage ends several nodes, together or one by one, and starts them in a random order.
func (g *generator) outage() {
	topic := g.focusTopic()
	if g.percent(50) {
		g.recentRequest()
		if g.percent(60) { // Not all machines fail in the same way.
			g.add("poweroff node=%s seed=%d", g.node(), g.diskSeed())
		}
		g.endProcesses(g.oneOf("all brokers isr:"+topic+" followers:"+topic), "")
	} else {
		for _, role := range []string{"follower1", "follower2", "leader"} {
			g.recentRequest()
			g.endProcesses(pick(g, role, role, "leader")+":"+topic, "")
			g.awaitEffect()
		}
	}
	if g.percent(40) {
		g.loseData()
	}
	g.add("wait for=%s", g.oneOf("1ms 1s 20s")) // The last is longer than any session.
	for _, i := range g.Perm(g.brokers[len(g.brokers)-1]) {
		g.add("start node=%d", i+1)
		g.pause()
		if g.percent(35) {
			g.add("%s node=%d restart=1ms", g.oneOf("kill stop"), i+1)
			g.pause()
		}
		if g.percent(20) { // The next node is later than any timeout allows.
			g.add("wait for=35s")
		}
	}
}

// electStaleReplica makes a topic lose its tail. One broker ends in the middle of some work, and the others
// go on without it. They then fail, and the operator elects it. The controllers must be separate nodes.
func (g *generator) electStaleReplica(topic string, work func()) {
	stale := pick(g, g.brokers...)
	work()
	g.add("wait for=%dms", 1+g.IntN(pick(g, 10, 40)))
	g.add("kill node=%d", stale)
	for range 1 + g.IntN(3) {
		work()
		g.waitFor("1s 3s 20s")
	}
	g.add("kill node=brokers")
	g.waitFor("20s") // That is longer than any session.
	g.add("start node=%d", stale)
	g.waitFor("3s")
	g.add("elect topic=%s type=unclean", topic)
	g.waitFor("1s")
	g.add("start node=down")
}

// longAbsence keeps a node down while the others go on for longer than retention and compaction take.
func (g *generator) longAbsence() {
	g.endProcesses(g.node(), "")
	for range 2 + g.IntN(4) {
		pick(g, g.workloads...)()
		g.add("wait for=%s", g.oneOf("2s 6s 12s"))
	}
	g.add("wait for=%s", g.oneOf("1ms 25s"))
	g.add("start node=down")
}

func (g *generator) cut() {
	from := pick(g, "all,quorum", "all,quorum,clients", "quorum", "clients", g.node(),
		"followers:"+g.focusTopic())
	g.add("cut node=%s from=%s way=%s", g.node(), from, g.oneOf("both both in out"))
	g.awaitEffect()
}

// flap makes one broker's links fail and return independently of each other, for less or more than a session.
// Meanwhile the broker may restart, also without some of its data.
func (g *generator) flap() {
	broker := pick(g, g.brokers...)
	g.add("backup node=%d", broker)
	g.load()
	for range 2 + g.IntN(4) {
		g.add("heal")
		g.add("cut node=%d from=%s", broker, pick(g, "brokers,quorum", "quorum", "leader:"+g.focusTopic()))
		switch g.IntN(4) {
		case 0:
			g.add("%s restart=1ms", pick(g, "restore", fmt.Sprint("wipe node=", broker)))
		case 1:
			g.endProcesses(fmt.Sprint(broker), "restart=1ms")
		default:
			pick(g, g.workloads...)()
		}
		g.waitFor("3s 22s")
	}
	if g.percent(50) {
		g.replaceLeader(g.focusTopic())
	}
}

// slowLinks changes the order in which messages on different links arrive.
func (g *generator) slowLinks(node string) {
	g.add("slowlink node=%s from=%s delay=%s", node, g.oneOf("brokers brokers quorum clients"),
		g.oneOf("1ms 3ms 10ms"))
}

func (g *generator) refuse() {
	switch {
	case g.zooKeeperMode() && g.percent(30):
		g.add("zookeeper for=%s", g.oneOf("10ms 3s 25s"))
	case g.percent(50):
		g.strandLeader()
	default:
		g.add("%s node=%s", g.oneOf("refuse refuse reset"), g.node())
	}
	g.pause()
}

// strandLeader keeps the followers from a leader that takes writes, for long enough that it may hand over.
func (g *generator) strandLeader() {
	topic := g.focusTopic()
	g.add(pick(g, "refuse node=leader:%s", "cut node=leader:%s from=followers:%[1]s"), topic)
	pick(g, g.workloads...)()
	g.add("await event=election topic=%s for=45s", topic)
	g.recentRequest()
}

func (g *generator) trigger() {
	event := g.oneOf(`any append checkpoint compaction decision delete download expire metadata roll start
		truncate upload`)
	g.addTrigger(pick(g, "all", "brokers", g.node()), event, pick(g, 0, 0, 0, g.IntN(6)))
	if g.percent(60) {
		pick(g, g.crash, g.deposeLeader)()
	}
}

// crashDuringRecovery makes each broker crash once more, at a step of its recovery from the next fault.
func (g *generator) crashDuringRecovery() {
	event := g.oneOf("truncate truncate truncate start checkpoint")
	for _, id := range g.brokers {
		g.addTrigger(fmt.Sprint(id), event, 0)
	}
}

func (g *generator) addTrigger(nodes, event string, skip int) {
	when := pick(g, fmt.Sprint("ops=", g.IntN(4)), fmt.Sprint("ops=", g.IntN(30)),
		"delay="+g.oneOf("1ms 20ms 1s"), "delay="+g.oneOf("20ms 1s"))
	g.add("trigger node=%s on=%s skip=%d %s crash=%s seed=%d %s", nodes, event, skip, when,
		g.oneOf("kill kill kill power"), g.diskSeed(), pick(g, "restart=1ms", g.restart()))
}

func (g *generator) loseData() {
	node := pick(g, g.node(), fmt.Sprint(pick(g, g.brokers...)))
	switch g.IntN(6) {
	case 0, 1:
		g.add("wipe node=%s %s", node, g.restart())
	case 2:
		g.add("remove node=%s topic=%s %s", node, g.focusTopic(), g.restart())
	case 3:
		g.add("damage node=%s topic=%s seed=%d", node, g.topic(), g.IntN(100))
	case 4:
		g.add("poweroff node=%s seed=%d %s", node, g.diskSeed(), g.restart())
	default:
		g.add("backup node=%s", node)
		g.load()
		g.load()
		g.add("restore %s", g.restart())
	}
	g.pause()
}

func (g *generator) failDisk() {
	if g.percent(50) {
		g.add("diskfull node=%s", g.node())
	} else {
		g.add("diskerror node=%s skip=%d", g.node(), g.IntN(6))
	}
	g.load()
}
