package health

import (
	"fmt"

	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// Gap is an observation that could not be made.
type Gap struct {
	Kind GapKind
	What string // such as "the quorum"
	Why  string
}

// GapKind says why there is a Gap.
type GapKind int8

// The kinds of gaps.
const (
	Failed        GapKind = iota // the request timed out, or had an error
	Denied                       // the observer lacks a permission
	DeniedMirrors                // the observer may not read the mirrors' status
	Unavailable                  // the observation is not on offer, as from Apache's servers
	DeniedQuorum                 // the observer may not describe the quorum
)

// Finding returns the finding for a gap that nothing explains.
func (g Gap) Finding(where string) Finding {
	severity, next := Warning, "Run `kalda doctor` again, and read the node's log if the check still fails."
	switch g.Kind {
	case Failed:
	case Denied, DeniedQuorum:
		next = "Grant the user Describe and DescribeConfigs on the cluster and on all topics, with `kalda acls --add`."
	case DeniedMirrors:
		next = "Grant the user Read on the topic " + mirrorlog.Topic + ", with `kalda acls --add`. The console and the metric use the node's own user."
	case Unavailable:
		severity, next = Info, "Read the node's log, and run `kalda doctor` with its configuration file on its machine."
	}
	cause := fmt.Sprintf("cannot check %s: %s", g.What, g.Why)
	f := subject{where: where}.finding(CheckIncomplete, severity, cause, next)
	f.Advisory = g.Kind == Denied || g.Kind == DeniedMirrors || g.Kind == DeniedQuorum
	if g.Kind == DeniedQuorum {
		f.Category = QuorumLost.Category()
	}
	return *f
}

// gapList merges equal gaps, so that a missing permission is one finding and not one for each node.
type gapList struct {
	gaps   []Gap
	places map[Gap][]string
	// byNode is set if a node observes. Its user needs only ClusterAction, so it is no fault if that user may
	// not describe the cluster. Each node still reports on itself.
	byNode bool
}

func (l *gapList) add(where string, gaps ...Gap) {
	if l.places == nil {
		l.places = map[Gap][]string{}
	}
	for _, g := range gaps {
		if l.places[g] == nil {
			l.gaps = append(l.gaps, g)
		}
		l.places[g] = append(l.places[g], where)
	}
}

func (l *gapList) reportTo(list *findingList) {
	for _, g := range l.gaps {
		f := g.Finding(Abbreviate(l.places[g]))
		needsAction := g.Kind == Failed || g.Kind == DeniedMirrors
		if l.byNode && !needsAction {
			f.Severity = Info
		}
		list.add(&f)
	}
}
