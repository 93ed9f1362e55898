package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/core/rollout"
)

// statefulSet names a StatefulSet and its pods.
type statefulSet struct{ namespace, name, domain string }

func (in *invocation) statefulSet() (statefulSet, error) {
	namespace, name, found := strings.Cut(in.options.ValueOr("stateful-set", ""), "/")
	if !found {
		return statefulSet{}, errors.New("--stateful-set must be namespace/name")
	}
	return statefulSet{namespace, name, in.options.ValueOr("domain", "")}, nil
}

func (s statefulSet) path() string {
	return "/apis/apps/v1/namespaces/" + s.namespace + "/statefulsets/" + s.name
}

func (s statefulSet) pod(id int32) string  { return fmt.Sprintf("%s-%d", s.name, id) }
func (s statefulSet) host(id int32) string { return s.pod(id) + "." + s.domain }

// controllers returns the set of the dedicated controllers that belong to these brokers.
func (s statefulSet) controllers() statefulSet {
	s.name += "-controller"
	return s
}

// next returns the pod that Kubernetes deletes once the pod self is ready, if there is one.
func (s statefulSet) next(ctx context.Context, api *apiClient, self int32) (id int32, waits bool, err error) {
	live, err := api.get(ctx, s.path())
	if errors.Is(err, errNotFound) { // It was deleted with --cascade=orphan.
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	if live.Status.ObservedGeneration < live.Metadata.Generation {
		return 0, false, errors.New("the StatefulSet's status is out of date")
	}
	if live.Status.UpdatedReplicas == live.Status.Replicas {
		return 0, false, nil
	}
	set := live.rolloutSet()
	pods := make([]rollout.PodState, set.Replicas)
	for i := range set.Replicas {
		pod, err := api.get(ctx, "/api/v1/namespaces/"+s.namespace+"/pods/"+s.pod(set.FirstID+i))
		switch {
		case errors.Is(err, errNotFound), err == nil && pod.Metadata.DeletionTimestamp != "":
			pods[i] = rollout.Deleted
		case err != nil:
			return 0, false, err
		case pod.Metadata.Labels["controller-revision-hash"] == live.Status.UpdateRevision:
			pods[i] = rollout.Updated
		}
	}
	id, waits = set.Next(self, pods)
	return id, waits, nil
}

func (o *object) rolloutSet() rollout.Set {
	strategy := o.Spec.UpdateStrategy
	return rollout.Set{
		FirstID: o.Spec.Ordinals.Start, Replicas: o.Spec.Replicas, Ready: o.Status.ReadyReplicas,
		Manual: strategy.Type == "OnDelete", Partition: strategy.RollingUpdate.Partition,
	}
}

// setting returns the value that a StatefulSet gives its servers for a key, or "".
func (o *object) setting(key string) string {
	for _, container := range o.Spec.Template.Spec.Containers {
		for _, arg := range container.Args {
			if value, found := strings.CutPrefix(arg, key+"="); found {
				return value
			}
		}
	}
	return ""
}
