package explorer

import (
	"fmt"
	"strings"
)

// The steps of clients and of the operator.

func (g *generator) topic() string { return pick(g, "a", pick(g, g.topics...)) }

// timeout is often short: a client that gives up leaves the partition idle.
func (g *generator) timeout() string { return g.oneOf("300ms 2s 20s") }

func (g *generator) write() {
	topic := g.topic()
	g.add("write client=w%d topic=%s acks=%s timeout=%s", g.IntN(4), topic, g.oneOf("1 -1"), g.timeout())
}

func (g *generator) produce() {
	client := g.oneOf("p p q")
	g.add("produce client=%s topic=%s count=%s timeout=%s", client, g.topic(), g.oneOf("1 1 3"), g.timeout())
	if g.percent(20) {
		g.add("resend client=%s back=%d", client, g.IntN(7))
	}
}

// transactionContent returns the arguments that say what a transaction writes. It may be nothing.
func (g *generator) transactionContent() string {
	content := "topics=" + pick(g, strings.Join(g.topics, ","), g.topic(), g.topic(), g.topic(), "")
	if g.percent(40) {
		content += " offset=a"
	}
	return fmt.Sprint(content, " rounds=", pick(g, 1, g.rounds()))
}

// rounds says how often a transaction writes its content. Only the first write to a topic is verified with
// the coordinator.
func (g *generator) rounds() int { return pick(g, 1, 2, 4) }

func (g *generator) transact() {
	client := g.oneOf("x x x x y y2") // y2 is the rival of y.
	for range pick(g, 1, 1, 2, 3) {
		g.add("transact client=%s id=%s %s end=%s timeout=%s",
			client, client[:1], g.transactionContent(), g.oneOf("commit commit abort open"), g.oneOf("2s 20s 20s"))
	}
	if g.percent(15) {
		g.add("resend client=%s back=%d", client, g.IntN(3))
	}
}

// slowTransaction stays open across checkpoints, and perhaps beyond its timeout.
func (g *generator) slowTransaction() {
	g.add("transact client=x topics=%s end=open", g.topic())
	g.add("wait for=%s", g.oneOf("1s 6s 6s"))
	g.add("transact client=x %s end=%s", pick(g, "topics=", g.transactionContent()), g.oneOf("commit abort"))
}

// transactionBurst runs several producers at once, so that coordinators batch their requests. A schedule's
// first burst is long and commits only offsets, which are cheap to check.
func (g *generator) transactionBurst() {
	topic, least := g.topic, 4
	g.bursts++
	if g.bursts == 1 {
		topic, least = func() string { return "" }, 80
	}
	for client := range strings.FieldsSeq("x y y2 z z2") {
		if g.percent(80) {
			g.add("transact client=%s id=%s topics=%s offset=a end=%s repeat=%d",
				client, client[:1], pick(g, "", topic()), g.oneOf("commit commit commit abort"), least+g.IntN(20))
		}
	}
}

// chooseCommitSizes may limit the batches of the offsets topic to less than the largest commits need.
func (g *generator) chooseCommitSizes() {
	if g.wideCommits || !g.percent(60) {
		return
	}
	g.wideCommits = true
	g.Cluster = append(g.Cluster, "batch="+g.oneOf("1500 3000 6000"))
}

// commitContent returns the arguments that say for which topics a commit is, and how large.
func (g *generator) commitContent(topic string) string {
	if !g.wideCommits || g.percent(50) {
		return "topic=" + topic
	}
	others := filter([]string{"a", "offsets"}, func(other string) bool { return other != topic })
	sizes := []string{g.metadataSize()}
	for range others {
		sizes = append(sizes, g.metadataSize())
	}
	return fmt.Sprintf("topic=%s also=%s metadata=%s",
		topic, strings.Join(others, ","), strings.Join(sizes, ","))
}

// metadataSize stays within offset.metadata.max.bytes, so that no partition is refused alone.
func (g *generator) metadataSize() string { return g.oneOf("0 0 100 1000 2000 4000") }

func (g *generator) useGroup() {
	topic, version := "a", g.oneOf("8 9 10")
	if g.hasTopic("r") {
		topic = g.oneOf("a r r r")
	}
	group := g.oneOf("g g h")
	protocol := pick(g, "", "", "classic", "consumer")
	if protocol == "consumer" && (g.zooKeeperMode() || version == "8") {
		protocol = "classic"
	}
	if g.percent(65) {
		g.add("commit client=%s %s protocol=%s version=%s timeout=%s", group, g.commitContent(topic), protocol,
			version, g.timeout())
	} else {
		node := pick(g, "", g.node())
		g.add("offsets client=o%d group=%s topic=%s node=%s version=%s", g.IntN(2), group, topic, node, version)
	}
}

// chooseColdInterval often shortens the time after which a share coordinator writes idle state again, and
// drops that of deleted topics.
func (g *generator) chooseColdInterval() {
	if g.percent(60) {
		g.Cluster = append(g.Cluster, "cold="+g.oneOf("500ms 3s 20s"))
	}
}

func (g *generator) share() {
	if g.percent(30) {
		g.add("write client=w topic=a")
	}
	g.add("share client=s%d topic=a %s ack=%s", g.IntN(3), g.shareRange(),
		g.oneOf("accept accept accept release disconnect disconnect keep"))
}

// shareRange returns the arguments that say how many records a consumer acquires, and which it acknowledges.
func (g *generator) shareRange() string {
	return fmt.Sprintf("count=%s of=%s", g.oneOf("1 2 5"), g.oneOf("first last last all"))
}

func (g *generator) read() {
	g.add("read client=r%d topic=%s node=%s isolation=%s bytes=%s", g.IntN(2), g.topic(),
		pick(g, "", "", g.node()),
		g.oneOf("committed committed uncommitted"), g.oneOf("1 300 1048576"))
}

func (g *generator) elect() {
	kind := "preferred"
	if g.Cluster.Text("loss") == "allowed" && g.percent(50) {
		kind = "unclean"
	}
	g.add("elect topic=%s type=%s", g.focusTopic(), kind)
}

func (g *generator) reassign() {
	g.add("reassign topic=%s replicas=%s", g.focusTopic(), pick(g, g.replicas(), g.replicas(), g.replicas(), ""))
}

func (g *generator) deleteRecords() { g.add("deleterecords topic=%s back=%d", g.topic(), g.IntN(3)) }

func (g *generator) recreate() { g.add("recreate topic=r") }

func (g *generator) configure() { g.add("configure") }
