package explorer

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

// The steps that end a mirror.

var endingCommands = map[ending]command{byPromotion: mirror.Promote, byFailover: mirror.Failover}

// stopProducers heals the source, and ends its requests and transactions, as promotion requires.
func (m *mirrorRun) stopProducers(Step) {
	r := m.source
	r.inStages(r.settle, r.drainClients, r.settle, r.endTransactions, m.completeRecreations)
}

// completeRecreations creates the topics whose operator gave up after the deletion.
func (m *mirrorRun) completeRecreations() {
	for _, topic := range m.topics {
		if len(m.source.replicas(topic)) == 0 {
			m.source.await("setup", func(c *client) error { return c.createTopic(topic) })
		}
	}
}

// beginEnding tells the oracle that a promotion or a failover follows. Only a mirror that exists can end.
func (m *mirrorRun) beginEnding(how ending) {
	if m.copies.ending() == stillMirrored && !every(m.topics, m.copies.exists) {
		m.compare(step("compare"))
	}
	m.copies.beginEnding(how)
}

// startEnding starts promote or failover in the background. With event=seal, it waits for the first seal.
func (m *mirrorRun) startEnding(s Step) {
	how := ending(s[0])
	if !m.switched {
		m.beginEnding(how)
	}
	t := m.launch(cmp.Or(s.Text("host"), "operator1"), endingCommands[how], mirror.Config{})
	if s.Text("event") == "seal" {
		deadline := time.Now().Add(15 * time.Second)
		for t.running() && !m.anySetting("sealed") && m.source.ctx.Err() == nil && time.Now().Before(deadline) {
			m.source.wait(10 * time.Millisecond) // With waitUntil's pauses, the seal would come and go.
		}
	}
}

// anySetting reports whether a broker has a topic whose mirror setting begins with the prefix.
func (m *mirrorRun) anySetting(prefix string) bool {
	return slices.ContainsFunc(m.destination.brokers(), func(n *clustertest.Node) bool {
		return slices.ContainsFunc(m.topics, func(topic string) bool {
			value := imageOf(n).Config(meta.ConfigTopic, topic)[tags.MirrorKey]
			return value != "" && strings.HasPrefix(value, prefix)
		})
	})
}

// switchOver heals the destination, requires that promote or failover succeeds, and checks the result. A
// failover leaves the source as it is. It also follows a promotion that is refused for a good reason.
func (m *mirrorRun) switchOver(s Step) {
	if m.switched {
		return
	}
	how := byPromotion
	if s.Text("by") == string(byFailover) || m.copies.ending() == byFailover {
		how = byFailover
	} else {
		m.stopProducers(s)
	}
	r := m.destination
	r.inStages(r.settle, r.drainClients, r.settle, func() { m.endBy(how) }, r.settle, r.checkReplicas,
		m.checkCopies, m.checkFinalPositions)
	m.switched = true
}

func (m *mirrorRun) endBy(how ending) {
	m.beginEnding(how)
	hasRival := m.tools["operator1"].running() || m.tools["operator2"].running()
	wasMirrored := m.anySetting("")
	t := m.execute(string(how), endingCommands[how])
	switch {
	case t == nil:
	case t.err == nil || !wasMirrored:
		m.source.history.count("mirror: ended by " + string(how))
		if !m.source.waitUntil(recoveryLimit, func() bool { return !m.anySetting("") }) {
			m.destination.history.report(mirrorStalls, "a topic is still a mirror after %s", how)
		}
	case hasRival:
		m.source.history.count(string(rivalOperator))
		m.killTool("operator1")
		m.killTool("operator2")
		m.endBy(how)
	case how == byPromotion && errors.Is(t.err, mirror.ErrStopped):
		if len(m.checkStops(t.report)) == 0 {
			m.destination.history.report(mirrorStopped, "promote fails: %v", t.err)
		}
		m.endBy(byFailover)
	case how == byPromotion:
		// A transaction stays open if the source has lost its marker.
		e := m.source.history.everLost(append([]string{transactionsTopic, offsetsTopic}, m.topics...)...)
		if len(m.source.transactionalIDsUsed()) == 0 {
			e = noExcuse
		}
		m.destination.history.reportUnless(e, mirrorStalls, "promote fails on healthy clusters: %v", t.err)
		m.endBy(byFailover)
	default:
		m.destination.history.report(mirrorStalls, "failover fails on a healthy cluster: %v", t.err)
	}
}

// checkFinalPositions checks the groups' offsets, with which consumers continue.
func (m *mirrorRun) checkFinalPositions() {
	for _, p := range m.positions() {
		copied := m.destination.awaitPosition(p)
		end := m.destination.awaitLog(p.topic, false).highWatermark
		m.copies.positionRead(p, copied, end)
		if m.copies.ending() == byPromotion {
			m.copies.checkPromotedPosition(p, copied, m.source.awaitPosition(p))
		}
	}
}
