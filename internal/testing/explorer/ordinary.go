package explorer

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/logdir"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// Nothing to repair: a cluster with ordinary=1 meets no fault, only an operator's ordinary acts. So no node
// may find a log incomplete or damaged, doubt it, repair it or set it aside.

// repairLine matches what a node logs when it believes that something is wrong with a log.
var repairLine = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(strings.Join([]string{
		`repair`, `damaged`, `corrupt`, `(is|are) missing`, `copied again`, `disagrees with the batches`,
		`does not match the batch`, `do not fit the log`, `does not end at`, `truncating committed`,
		`truncating a segment`, `shutdown was not clean`, `cannot verify`, `cannot open a log`,
	}, "|"))
})

func (h *history) checkOrdinaryLine(line string) {
	if strings.HasPrefix(line, "node") && repairLine().MatchString(line) {
		h.report(needlessRepair, "%s", strings.TrimSpace(line))
	}
}

// checkOrdinaryRename looks at a rename before it happens. A replica that is removed while its broker is down
// becomes a stray, and one that is added meanwhile is in doubt, because it looks like a lost one. The doubt
// that follows a clean stop in ZooKeeper mode is never written to disk.
func (r *run) checkOrdinaryRename(n *clustertest.Node, disk *vfs.Mem, from, to string) {
	if r.Cluster.Number("ordinary") == 0 {
		return
	}
	report := func(topic, what string) {
		e := replicaReplaced.when(r.mayBeReplaced(topic, n))
		r.history.reportUnless(e, needlessRepair, "%s %s", n.Host, what)
	}
	switch {
	case strings.HasSuffix(to, logdir.SuffixDamaged):
		r.history.report(needlessRepair, "%s sets %s aside", n.Host, from)
	case strings.HasSuffix(to, logdir.SuffixDirStray):
		topic, _, _ := strings.Cut(path.Base(from), "-")
		report(topic, "sets "+from+" aside")
	case path.Base(to) == ".kalda_doubt":
		content, _ := vfs.ReadFile(disk, from) // Without the file, the rename fails.
		doubts, err := logdir.DecodeOffsets(content)
		if err != nil {
			r.history.report(needlessRepair, "%s puts all logs in doubt: %v", n.Host, err)
		}
		for _, doubt := range doubts {
			report(doubt.Topic, "puts "+doubt.Topic+" in doubt")
		}
	}
}

// setPaces gives each broker its own interval for retention and compaction, if the cluster line lists them.
func (r *run) setPaces() {
	paces := r.Cluster.List("pace")
	if len(paces) == 0 {
		return
	}
	for i, n := range r.brokers() {
		pace, err := time.ParseDuration(paces[i%len(paces)])
		r.must(err)
		for _, key := range []string{
			"log.initial.task.delay.ms", "log.retention.check.interval.ms", "log.cleaner.backoff.ms",
		} {
			n.Properties = append(n.Properties, fmt.Sprint(key, "=", pace.Milliseconds()))
		}
	}
}
