// Package rollout makes the decisions of the Helm chart's upgrades. Package tool/kubernetes carries them out.
//
// Kubernetes replaces a StatefulSet's pods from the highest id down. It deletes the next outdated pod as soon
// as all pods above it are ready, whatever the state of those below. So each deletion has one thing that can
// hold it back: the hook before the upgrade for the first, and the previous pod's readiness probe for the
// others. Both wait until the cluster can do without the pod in question.
package rollout

// Set describes a StatefulSet.
type Set struct {
	FirstID, Replicas int32
	Ready             int32 // pods
	Manual            bool  // Its update strategy is OnDelete.
	Partition         int32 // So many of the first pods are left out of a rollout.
}

// PodState says how far the replacement of a pod is.
type PodState int

// The states of a pod, in the order of a replacement.
const (
	Outdated PodState = iota
	Deleted           // It is terminating, or absent.
	Updated
)

// IsGuarded reports whether the hook may hold back an upgrade. While no pod is ready, the upgrade may be the
// repair.
func (s Set) IsGuarded() bool { return !s.Manual && s.Ready > 0 }

// First returns the pod that Kubernetes deletes at once if the pods' template changes together with the size.
// It reports false if the hook has nothing to protect.
func (s Set) First(replicas int32) (id int32, mustAsk bool) {
	grows := replicas > s.Replicas // The new pods come first, and their probes hold the rollout.
	return s.FirstID + replicas - 1, s.IsGuarded() && replicas > s.Partition && !grows
}

// Next returns the pod whose deletion waits for the pod self, if there is one. pods begins at FirstID.
func (s Set) Next(self int32, pods []PodState) (id int32, waits bool) {
	if s.Manual {
		return 0, false
	}
	for i := int32(len(pods)) - 1; i >= s.Partition; i-- {
		switch pods[i] {
		case Outdated:
			return s.FirstID + i, s.FirstID+i < self
		case Deleted: // Its successor will hold the rollout.
			return 0, false
		case Updated:
		}
	}
	return 0, false
}
