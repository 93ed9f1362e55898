package explorer

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// A restart cures nothing: once the faults have ended, restarting a node makes no partition or replica serve
// that did not serve before. What a start can conclude from the files and the metadata, a running node can
// too. The operator's remedies restart nodes, and would hide such a wait, so checkRestarts precedes them.

// restartPause is how long the cluster gets to act on one restart.
const restartPause = 10 * time.Second

// checkRestarts is for a cluster that has had the time to recover, and does not serve in full. It restarts
// one node after another, cleanly and without touching a file, and reports what serves only then.
func (r *run) checkRestarts() {
	r.history.count(restartsTried)
	r.observeService(true) // Its writes can end a wait, which must not pass for the effect of a restart.
	r.wait(restartPause)
	before := r.observeService(true)
	r.cluster.Logf("restarting each node, because these fail: %s", before.failures())
	for _, n := range r.cluster.Nodes {
		if r.ctx.Err() != nil || r.isRetired(n) {
			continue
		}
		r.stop(step("stop node=%d", n.ID))
		r.waitUntil(recoveryLimit, func() bool {
			r.launch(r.cluster.Nodes)
			return r.unhealthyBrokers() == nil
		})
		r.wait(restartPause)
		after := r.observeService(true)
		r.cluster.Logf("after the restart of %s, these fail: %s", n.Host, after.failures())
		if gained := after.gainedSince(before); len(gained) > 0 {
			r.history.report(restartCures, "only after a restart of %s, %s", n.Host, strings.Join(gained, "; "))
		}
	}
}

// gainedSince describes what is served now, and had failed before.
func (s service) gainedSince(before service) (gained []string) {
	for _, what := range slices.Sorted(maps.Keys(s)) {
		if s[what] == nil && before[what] != nil {
			gained = append(gained, what+" (before: "+before[what].Error()+")")
		}
	}
	return gained
}

// awaitService lets the operator deal with damage or a loss that keeps readers from a healthy cluster.
// Without either, nothing excuses a failure in the checks that follow, and they restart no node.
func (r *run) awaitService() {
	if len(r.loss.damaged) == 0 && r.history.everLost(r.topicNames()...) == noExcuse {
		return
	}
	r.wait(time.Until(r.loss.repairedBy))
	if r.servesInTime() {
		return
	}
	r.inStages(r.checkRestarts, r.acceptLostSegments, r.settle)
	if !r.servesInTime() {
		r.history.report(noProgress, "on a healthy cluster, these fail: %s", r.observeService(false).failures())
	}
}

// servesInTime writes nothing, because new records can repair the states that the checks look for.
func (r *run) servesInTime() bool {
	deadline := time.Now().Add(2 * recoveryLimit) // As for awaitReplicas.
	for pause := time.Second; r.ctx.Err() == nil && time.Now().Before(deadline); pause *= 2 {
		if r.observeService(false).failures() == "" {
			return true
		}
		r.wait(min(pause, time.Until(deadline)))
	}
	return r.observeService(false).failures() == ""
}

// failedDirectoryLine matches what a node logs when it gives a log directory up because an operation that
// changes or syncs it has failed.
var failedDirectoryLine = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(
		`log directory is offline;.*\b(write|sync|syncdir|open|truncate|rename|remove|mkdir) /\S*: input/output`)
})

// restartFailedDirectories is the one exception. After a failed write or sync, only a start can tell what is
// on the disk. Apache Kafka too keeps such a directory offline until then.
func (r *run) restartFailedDirectories() {
	for _, n := range r.cluster.Nodes {
		if r.history.takeFailedDirectory(n) && n.Running() {
			r.history.count(string(directoryFailed))
			r.killNodes(step("kill"), n)
		}
	}
}

func (h *history) noteFailedDirectory(line string) {
	if strings.Contains(line, "log directory is offline") && failedDirectoryLine().MatchString(line) {
		defer h.lock()()
		host, _, _ := strings.Cut(line, " ")
		h.failedDirectories[host] = true
	}
}

// takeFailedDirectory reports whether a directory of the node has failed since the last call.
func (h *history) takeFailedDirectory(n *clustertest.Node) bool {
	defer h.lock()()
	failed := h.failedDirectories[n.Host]
	delete(h.failedDirectories, n.Host)
	return failed
}
