package zookeeper

import (
	"fmt"
	"maps"
	"slices"
)

// The faults. Some are short patterns that operators know, such as a leader that is cut off while it takes
// writes. None is aimed at a particular bug.

// node returns a selector for one server.
func (g *generator) node() string {
	return pick(g, "leader", "leader", "follower1", "follower2", "server:"+g.client(),
		fmt.Sprint("zk", 1+g.IntN(g.servers)), fmt.Sprint("zk", g.servers))
}

// others returns a selector for the other end of a network fault.
func (g *generator) others() string {
	return pick(g, "all", "all", "all,clients", "clients", "leader", "followers", g.node(), g.client())
}

func (g *generator) restart() string {
	return pick(g, "", "restart=1ms", "restart=200ms", "restart=3s", "restart=12s")
}

func (g *generator) diskSeed() int { return pick(g, 0, 0, 2+g.IntN(1000)) }

// endProcesses kills, stops or powers off servers.
func (g *generator) endProcesses(nodes, restart string) {
	if action := g.oneOf("kill kill stop poweroff poweroff"); action == "poweroff" {
		g.add("poweroff node=%s seed=%d %s", nodes, g.diskSeed(), restart)
	} else {
		g.add("%s node=%s %s", action, nodes, restart)
	}
}

// awaitEffect lets the next step follow an election closely, or only pauses.
func (g *generator) awaitEffect() {
	if g.percent(30) {
		g.add("await for=%s", g.oneOf("1s 12s"))
	} else {
		g.pause()
	}
}

// loadUnderWay leaves requests that are not yet committed.
func (g *generator) loadUnderWay() {
	pick(g, g.workloads...)()
	g.add("wait for=%s", g.oneOf("1ms 2ms 3ms 5ms 10ms"))
}

func (g *generator) crash() {
	if g.percent(60) {
		g.loadUnderWay()
	}
	g.endProcesses(g.node(), g.restart())
	g.awaitEffect()
}

// deposeLeader gives leaders, one after another, writes that not all followers get, and then replaces them.
func (g *generator) deposeLeader() {
	for range pick(g, 1, 1, 2, 3) {
		g.add("cut node=leader from=%s way=%s", g.oneOf("all followers follower1"), g.oneOf("both out"))
		g.loadUnderWay()
		if g.percent(60) {
			g.endProcesses("leader", g.restart())
		} else if g.percent(50) { // The followers notice at once, and the leader does not.
			g.endProcesses("followers", "restart=1ms")
		}
		g.add("await for=22s")
		g.load(3)
		if g.percent(40) {
			g.reconnect()
		}
		if g.percent(60) {
			g.add("heal")
			g.add("start node=down")
			g.pause()
		}
	}
}

// outage ends several servers at once, and starts them in a random order.
func (g *generator) outage() {
	g.loadUnderWay()
	g.endProcesses(g.oneOf("all all followers leader,follower1"), "")
	g.add("wait for=%s", g.oneOf("1ms 1s 45s")) // The last is longer than any session.
	for _, i := range g.Perm(g.servers) {
		g.add("start node=zk%d", i+1)
		g.pause()
	}
}

func (g *generator) cut() {
	g.add("cut node=%s from=%s way=%s", g.node(), g.others(), g.oneOf("both both in out"))
	g.awaitEffect()
}

func (g *generator) delay() {
	g.add("delay node=%s from=%s way=%s by=%s",
		g.node(), g.others(), g.oneOf("both in out"), g.oneOf("3ms 10ms 50ms 50ms 300ms"))
}

func (g *generator) refuse() {
	g.add("%s node=%s from=%s", g.oneOf("refuse reset"), g.node(), g.others())
	g.pause()
}

func (g *generator) slowDisk() {
	g.add("slowdisk node=%s by=%s", pick(g, "all", "followers", g.node()), g.oneOf("10ms 50ms 300ms 2s 12s"))
}

func (g *generator) trigger() {
	g.add("trigger node=%s on=%s skip=%d crash=%s seed=%d %s",
		pick(g, "all", g.node()), pick(g, slices.Sorted(maps.Keys(triggerEvents))...), g.IntN(pick(g, 3, 8, 30)),
		g.oneOf("kill power"), g.diskSeed(), pick(g, "restart=1ms", g.restart()))
	if g.percent(60) {
		pick(g, g.crash, g.deposeLeader)()
	}
}

func (g *generator) wipe() { g.add("wipe node=%s", g.node()) }
