//go:build processes

package lifecycle

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

func (l *life) backUp() {
	if l.switchedBack {
		l.cluster.Admin(takeBackup.With("--start-over '.*'"))
	} else {
		l.cluster.Admin(takeBackup)
	}
	l.switchedBack = false
	l.cluster.Admin(verifyBackup)
}

// newSecondSite starts a cluster of one node or three.
func (l *life) newSecondSite(name string) *site {
	return l.newSite(name, name, 1+2*l.random.IntN(2), l.Kalda)
}

// restore adds to the first backup, and restores the result into a new cluster. A second set of the applications
// must be able to go on there, with the backup's ACLs.
func (l *life) restore() {
	want := l.ledger.snapshot()
	begin := time.Now()
	l.backUp()
	want.writes = l.ledger.snapshot().writes.asOf(begin)
	s := l.newSecondSite("new")
	l.cluster.Admin(restoreBackup)
	l.Await(func() error { return s.audit(want) })

	restored := &life{Operator: l.Operator, ledger: &ledger{history: want}}
	restored.load = startLoad(s, restored.ledger)
	restored.judge()
	restored.stopLoad()
	s.dismantle()
}

// inFull adapts a command that names the cluster by its first node, which may have been removed.
func (l *life) inFull(c operator.Command) operator.Command {
	return c.Naming("kafka1", l.cluster.members()[0].Name)
}

// failOverAndBack cuts the cluster's power under load. What the mirror had not copied by then must be on the old
// cluster when it returns, and the mirror's status must point to it.
func (l *life) failOverAndBack() {
	standby := l.newSecondSite("standby")
	standby.grantRights()
	mirror := l.Serve("mirror", l.inFull(keepStandby))
	copied := l.ledger.snapshot()
	l.Await(func() error { return standby.audit(copied) })
	standby.monitor.awaitQuiet(time.Now())
	l.Do(rehearse)
	if l.random.IntN(2) == 0 { // Otherwise the mirror is rarely behind.
		suite.Must(l.T, mirror.Signal(syscall.SIGSTOP))
		l.Await(l.load.progress())
	}
	suite.Must(l.T, l.load.failures.Take(), l.cluster.monitor.checkNoneFired())

	l.cluster.cutPower()
	suite.Must(l.T, mirror.Signal(syscall.SIGCONT))
	l.load.abandon()
	suite.Must(l.T, l.load.violations.Take())
	atOutage := l.ledger.snapshot()
	l.Logf("%s", l.Do(failOver.Set("STANDBY", standby.members()[0].address(clientPort))))
	suite.Must(l.T, mirror.Stop(syscall.SIGTERM))
	uncopied := l.forgetUncopied(standby, copied)
	l.load = startLoad(standby, l.ledger)
	l.judge()

	l.cluster.recover()
	l.Await(func() error { return l.cluster.audit(atOutage) })
	status, _ := l.Try(l.inFull(listUncopied)) // It exits with 1 if it lists any.
	l.Logf("%d acknowledged records are only on the old cluster:\n%s", len(uncopied), status)
	suite.Must(l.T, checkListed(uncopied, status))
	l.switchBack(standby)
}

// forgetUncopied takes what the standby lacks out of the ledger, unless the standby was seen to have it.
func (l *life) forgetUncopied(standby *site, seen history) (uncopied writes) {
	stored, errRecords := standby.readRecords()
	schemas, errSchemas := standby.members()[0].readSchemas()
	suite.Must(l.T, errRecords, errSchemas)
	uncopied = writes{}
	l.ledger.update(func(h history) {
		for key, w := range h.writes {
			if seen.writes[key].outcome == acknowledged {
				continue
			}
			if w.outcome == acknowledged && len(stored[key]) == 0 {
				uncopied[key] = w
				w.outcome = unknown
			}
			w.partner = "" // The manual warns that a failover can split one of the last transactions.
			h.writes[key] = w
		}
		maps.DeleteFunc(h.schemas, func(id int, _ string) bool { return seen.schemas[id] == "" && schemas[id] == "" })
		maps.Copy(h.commits, seen.commits)
	})
	return uncopied
}

// checkListed passes if the output of kalda mirror status covers each of the records.
func checkListed(uncopied writes, status string) error {
	var faults []string
	for key, w := range uncopied {
		line := regexp.MustCompile(fmt.Sprintf(`%s-%d: .*offsets (\d+) to (\d+)`, w.topic, w.index))
		covers := func(match []string) bool {
			first, _ := strconv.ParseInt(match[1], 10, 64)
			last, _ := strconv.ParseInt(match[2], 10, 64)
			return first <= w.offset && w.offset <= last
		}
		if !slices.ContainsFunc(line.FindAllStringSubmatch(status, -1), covers) {
			faults = append(faults, fmt.Sprintf("%s is lost: the status does not list %v", key, w.position))
		}
	}
	return operator.Summarize(faults)
}

func (l *life) switchBack(standby *site) {
	s := l.cluster
	s.Admin(unlockSchemas)
	s.Admin(deleteTopics.Set("TOPICS", orders+"|"+payments+"|_schemas"))
	mirror := l.Serve("mirror-back", s.WithProfile(mirrorBack))
	copied := l.ledger.snapshot()
	l.Await(func() error { return s.audit(copied) })
	l.stopLoad()
	s.Admin(promoteBack)
	suite.Must(l.T, mirror.Stop(syscall.SIGTERM), standby.monitor.checkNoneFired())
	standby.dismantle()
	l.switchedBack = true
	l.load = startLoad(s, l.ledger)
}
