package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
)

// defaultHeartbeatMs is the default of broker.heartbeat.interval.ms.
const defaultHeartbeatMs = 2000

// File holds the settings with which a node's configuration file would start it.
type File struct {
	Node     meta.NodeID
	Settings Settings
}

// nodeSettings is one side of a comparison: a running node or a File.
type nodeSettings struct {
	name   string
	values Settings
}

func (e *evaluation) allSettings() (all []nodeSettings) {
	for _, id := range slices.Sorted(maps.Keys(e.reports)) {
		all = append(all, nodeSettings{e.subject(id).where, e.reports[id].Settings})
	}
	if e.File != nil {
		all = append(all, nodeSettings{fmt.Sprint("the file of node ", e.File.Node), e.File.Settings})
	}
	return all
}

// checkDrift reports the settings on which nodes disagree, in one finding.
func (e *evaluation) checkDrift() {
	e.compareSettings(e.allSettings(),
		e.command("configs", "--describe --all --entity-type brokers")+" shows where each value comes from.")
}

// checkEnsembleDrift does the same for ZooKeeper's servers.
func (l *findingList) checkEnsembleDrift(e *Ensemble) {
	var all []nodeSettings
	for _, s := range e.Servers {
		if s.Report != nil {
			all = append(all, nodeSettings{"ZooKeeper server " + s.ID, s.Report.Settings})
		}
	}
	l.compareSettings(all, "They come from `zoo.cfg` and the JVM flags.")
}

func (l *findingList) compareSettings(all []nodeSettings, source string) {
	known := Settings{}
	for _, node := range all {
		maps.Copy(known, node.values)
	}
	var keys, differences []string
	for _, key := range slices.Sorted(maps.Keys(known)) {
		holders := map[string][]string{}
		for _, node := range all {
			if value, ok := node.values[key]; ok {
				holders[value] = append(holders[value], node.name)
			}
		}
		// Heartbeats may differ as long as each fits the session, which checkHeartbeats decides.
		if len(holders) < 2 || key == heartbeatKey {
			continue
		}
		var sides []string
		for _, value := range slices.Sorted(maps.Keys(holders)) {
			sides = append(sides, fmt.Sprintf("%.100q on %s", value, Abbreviate(holders[value])))
		}
		keys = append(keys, key)
		differences = append(differences, key+" is "+strings.Join(sides, ", but "))
	}
	if len(keys) == 0 {
		return
	}
	if l.hidesSettings {
		differences = keys
	}
	l.addMargin(subject{where: Abbreviate(keys)}, SettingsDiffer,
		"settings differ between nodes: "+strings.Join(differences, "; "),
		"Unless a rolling change is under way, give all nodes the same values. "+source)
}

// shortestSession returns the least session timeout of any controller, or 0 if none is known.
func (e *evaluation) shortestSession() (ms int) {
	if e.ZooKeeperMode {
		return 0
	}
	for _, node := range e.allSettings() {
		if session := node.values.number(sessionKey); session > 0 && (ms == 0 || session < ms) {
			ms = session
		}
	}
	return ms
}

// checkHeartbeats reports the brokers whose session can end between two heartbeats.
func (e *evaluation) checkHeartbeats() {
	session := e.shortestSession()
	var slow examples
	for _, node := range e.allSettings() {
		// A heartbeat needs a part of the session to arrive.
		if session > 0 && node.values.number(heartbeatKey) > session*3/4 {
			slow.add(node.name)
		}
	}
	if slow.count == 0 {
		return
	}
	f := e.addMargin(subject{where: slow.String()}, SettingsDiffer,
		fmt.Sprintf("%s of %s is too long for a controller's %s", heartbeatKey, &slow, sessionKey),
		"Set `"+heartbeatKey+"` to a quarter of that timeout or less, and restart these brokers.")
	f.Effect = "That controller fences them again and again, and their partitions change leaders each time."
}

// HeartbeatFindings judges the file's heartbeat by its own session timeout, and by those of controllers.
func (f *File) HeartbeatFindings(controllers []*Report) []Finding {
	e := &evaluation{Cluster: &Cluster{File: f}, reports: map[meta.NodeID]*Report{}}
	for _, r := range controllers {
		if id := meta.NodeID(r.ID); id != f.Node { // The file replaces what its node runs with.
			e.reports[id] = &Report{Settings: Settings{sessionKey: r.Settings[sessionKey]}}
		}
	}
	e.checkHeartbeats()
	return e.sorted()
}

// heartbeatAdvice returns a sentence for a fenced broker, which sends no report, if the default heartbeat
// would explain its state.
func (e *evaluation) heartbeatAdvice() string {
	if session := e.shortestSession(); session == 0 || session > defaultHeartbeatMs {
		return ""
	}
	return " Check that its file sets " + heartbeatKey +
		": the default is too long for the controllers' " + sessionKey + "."
}
