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

// checkBystander writes to two topics of a healthy cluster, while the syncs of the first are slow. Unless
// every record is synced, no write to the second may wait for one of them.
func (r *run) checkBystander(s Step) {
	bystander, limit := s.Text("beside"), s.Duration("delay")/2
	if r.Cluster.Number("flush") > 0 || r.topicStep(bystander).Text("name") == "" {
		return
	}
	r.inStages(r.settle, r.drainClients, r.settle)
	write := func(c *client) error { return c.produce(step("produce topic=%s", bystander)) }
	r.await("bystander", write)
	r.slowSyncs(s)
	for end := time.Now().Add(s.Duration("for")); r.ctx.Err() == nil && time.Now().Before(end); {
		r.performOnClient(step("write topic=%s", s.Text("topic")), (*client).writeOnce)
		began := time.Now()
		r.await("bystander", write)
		if took := time.Since(began); took > limit {
			r.history.report(waitsForSync, "a write to %s takes %v during: %s", bystander, took, s)
		}
		r.wait(limit / 2)
	}
	r.settle()
}
