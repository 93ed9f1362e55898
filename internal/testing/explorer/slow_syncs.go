package explorer

import "time"

// slowSyncFlags are the flags of go test that slow syncs need. See mutex_clock.go.
const slowSyncFlags = "-tags=slowsyncs -ldflags=-checklinkname=0"

// slowSyncs delays the nodes' syncs until the next heal or restart: all, or those in one topic's folder.
func (r *run) slowSyncs(s Step) {
	if !clockPassesMutexes {
		r.t.Logf("%s is left out, because the test was built without %s", s, slowSyncFlags)
		return
	}
	for _, n := range r.beginFault(s) {
		r.cluster.Logf("%s: slow syncs", n.Host)
		r.history.count(syncsSlowed)
		n.Faults().DelaySyncs(faultScope(s), s.Duration("delay"))
	}
}

// checkBystander slows the syncs of a node in a healthy cluster. One topic gets writes for a third of the
// time, and is then left to retention or compaction. Unless every record is synced, no write to a second
// topic may wait for the disk meanwhile.
func (r *run) checkBystander(s Step) {
	bystander, limit := s.Text("beside"), s.Duration("delay")/2
	if r.Cluster.Number("flush") > 0 || r.topicStep(bystander).Text("name") == "" {
		return
	}
	r.inStages(r.settle, r.drainClients, r.settle)
	write := func(c *client) error { return c.produce(step("produce topic=%s", bystander)) }
	r.await("bystander", write)
	r.slowSyncs(step("slowsync node=%s delay=%s", s.Text("node"), s.Text("delay")))
	for slowed := time.Now(); r.ctx.Err() == nil && time.Since(slowed) < s.Duration("for"); {
		if time.Since(slowed) < s.Duration("for")/3 {
			r.performOnClient(step("write topic=%s", s.Text("topic")), (*client).writeOnce)
		}
		began := time.Now()
		r.await("bystander", write)
		if took := time.Since(began); took > limit {
			r.history.report(waitsForSync, "a write to %s takes %v during: %s", bystander, took, s)
		}
		r.wait(limit / 2)
	}
	r.settle()
}
