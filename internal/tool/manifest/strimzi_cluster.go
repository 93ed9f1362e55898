package manifest

import (
	"cmp"
	"strings"

	"github.com/kalda/kalda/internal/core/desired"
)

// A repository often holds the resources of several Strimzi clusters, such as test and production, which a
// label and a namespace tell apart. Applying them all would give one cluster the rights that were meant for
// another. So the resources of a run must agree on both, or the user must choose.

// strimziCluster remembers which cluster the resources of a run are for.
type strimziCluster struct {
	chosen           string // [NAMESPACE/]NAME, or "" if the user has not chosen
	isChosenFound    bool
	label, namespace firstValue
}

// firstValue is the first value that a resource gave to a field.
type firstValue struct {
	text        string
	place       desired.Place
	hasConflict bool // It has been reported.
}

// isForThisCluster reports whether a resource belongs to the chosen cluster, if there is one.
func (r *reader) isForThisCluster(res *resource) bool {
	c := &r.strimzi
	label := r.optionalText(r.object(res.metadata["labels"], "labels"), clusterLabel)
	namespace := r.optionalText(res.metadata, "namespace")
	wantedNamespace, wantedLabel, hasNamespace := strings.Cut(c.chosen, "/")
	if !hasNamespace {
		wantedNamespace, wantedLabel = "", c.chosen
	}
	switch {
	case c.chosen == "":
	case label != wantedLabel:
		r.Warnf(res.place, "%s is skipped, because its label %s is %s", res, clusterLabel, cmp.Or(label, "missing"))
		return false
	case hasNamespace && namespace != "" && namespace != wantedNamespace:
		r.Warnf(res.place, "%s is skipped, because its namespace is %s", res, namespace)
		return false
	default:
		c.isChosenFound = true
	}
	r.checkAgreement(res, &c.label, label, "the label "+clusterLabel, "NAME")
	r.checkAgreement(res, &c.namespace, namespace, "the namespace", "NAMESPACE/NAME")
	return true
}

func (r *reader) checkAgreement(res *resource, first *firstValue, value, what, form string) {
	switch {
	case value == "" || value == first.text || first.hasConflict:
	case first.text == "":
		first.text, first.place = value, res.place
	default:
		first.hasConflict = true
		r.Failf(res.place, "the files are for several clusters: %s is %s here, and %s at %s; choose one with --strimzi-cluster %s",
			what, value, first.text, first.place, form)
	}
}

// checkChosenCluster fails if the user's choice has selected nothing.
func (r *reader) checkChosenCluster(at desired.Place) {
	if c := r.strimzi; c.chosen != "" && !c.isChosenFound {
		r.Failf(at, "no %s or %s is for the cluster %s of --strimzi-cluster", topicKind, userKind, c.chosen)
	}
}
