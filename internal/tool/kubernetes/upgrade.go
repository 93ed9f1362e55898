package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/core/rollout"
)

// The annotations of the StatefulSet.
const (
	// fixedAnnotation is set by the chart to the values that no upgrade may change.
	fixedAnnotation = "kalda/fixed"
	// podsAnnotation is set by the chart to a checksum of the pods' definitions.
	podsAnnotation = "kalda/pods"
	// leavingAnnotation lists the brokers that a hook may have cordoned. It is written before the cordons, so
	// that a later upgrade can finish or undo an interrupted one.
	leavingAnnotation = "kalda/leaving"
	// drainedAnnotation, such as "5 to 3", is the one decrease that the chart's admission policy lets through.
	// It is present only while those brokers are empty and cordoned.
	drainedAnnotation = "kalda/drained"
)

// stopPatience is how long the hook waits until the first pod can stop. It is well below Helm's default
// timeout, so that Helm shows the reason.
const stopPatience = 2 * time.Minute

// brokerAdmin changes a Kafka cluster. Each method may be repeated.
type brokerAdmin interface {
	checkRemoval(ctx context.Context, ids []int32) error
	drain(ctx context.Context, ids []int32) error
	uncordon(ctx context.Context, ids []int32) error
	unregister(ctx context.Context, ids []int32) error
	storeMinISR(ctx context.Context, change rollout.MinISR) error
}

// upgrade is an upgrade or a rollback of a release. While no pod is ready, its hooks call the servers only if
// brokers leave. So an upgrade can still repair a cluster that is down.
type upgrade struct {
	api       *apiClient
	set       statefulSet
	brokers   brokerAdmin
	checkStop stopCheck
	patience  time.Duration
	out       io.Writer

	replicas       int32  // the new size
	fixed          string // the new value of fixedAnnotation
	pods           string // the new value of podsAnnotation; empty with an older chart
	lastController int32  // 0 without dedicated controllers
	minISR         rollout.MinISR
}

func (in *invocation) runHook(hook func(*upgrade, context.Context) error) error {
	replicas, replicasErr := in.options.Int64("replicas", 0)
	rate, rateErr := in.options.Int64("throttle", balance.DefaultRate)
	diskPercent, diskErr := in.options.Int("max-disk-percent", balance.DefaultMaxDiskPercent)
	if err := cmp.Or(in.options.Require("stateful-set", "replicas"), replicasErr, rateErr, diskErr); err != nil {
		return err
	}
	set, setErr := in.statefulSet()
	lastController, controllerErr := in.options.Int("last-controller", 0)
	minISR, minISRErr := in.options.Int("min-isr", 0)
	if err := cmp.Or(setErr, controllerErr, minISRErr); err != nil {
		return err
	}
	switch {
	case replicas < 1 || replicas > math.MaxInt32:
		return errors.New("--replicas must be a positive 32-bit number")
	case diskPercent < 1 || diskPercent > 100:
		return errors.New("--max-disk-percent must be between 1 and 100")
	case rate < balance.MinRate:
		return fmt.Errorf("--throttle must be at least %d", balance.MinRate)
	}
	api, err := connectAPI(in.env.Getenv)
	if err != nil {
		return err
	}
	client := maps.Clone(in.settings)
	maps.Copy(client, clientSettings(in.settings))
	return hook(&upgrade{
		api:       api,
		set:       set,
		brokers:   &kafkaAdmin{env: in.env, settings: client, rate: rate, maxDiskPercent: diskPercent},
		checkStop: in.checkStop,
		patience:  stopPatience,
		out:       in.env.Out,

		replicas:       int32(replicas),
		pods:           in.options.ValueOr("pods", ""),
		lastController: int32(lastController),
		fixed:          in.options.ValueOr("fixed", ""),
		minISR: rollout.MinISR{
			New: minISR, Explicit: in.options.Has("explicit-min-isr"), Raise: in.options.Has("raise-min-isr"),
		},
	}, context.Background())
}

// before returns nil once the upgrade may be applied.
func (u *upgrade) before(ctx context.Context) error {
	set, leaving, err := u.read(ctx)
	switch {
	case errors.Is(err, errNotFound): // Argo CD also runs this hook for the first installation.
		return nil
	case err != nil:
		return err
	case set.Metadata.Annotations[fixedAnnotation] != u.fixed:
		return fmt.Errorf("these values cannot change in a running cluster: it has %q, and the upgrade has %q",
			set.Metadata.Annotations[fixedAnnotation], u.fixed)
	case set.Spec.Replicas > u.replicas:
		if err := u.drainRemoved(ctx, set, leaving); err != nil {
			return err
		}
	}
	if u.stopsAPod(set) {
		if err := u.awaitFirstStops(ctx, set.rolloutSet()); err != nil {
			return fmt.Errorf("the upgrade is refused, and has stopped no pod: %w", err)
		}
	}
	u.minISR.Old, _ = strconv.Atoi(set.setting(minISRKey)) // It is 0 if the upgrade corrects a wrong value.
	if !u.minISR.NeedsCheck(set.rolloutSet()) {
		return nil
	}
	if err := u.brokers.storeMinISR(ctx, u.minISR); err != nil {
		return fmt.Errorf("store %s=%d: %w", minISRKey, u.minISR.New, err)
	}
	return nil
}

// stopsAPod reports whether the upgrade begins a rollout, or may remove the pod that holds one back.
func (u *upgrade) stopsAPod(set *object) bool {
	begins := u.pods != set.Metadata.Annotations[podsAnnotation]
	resumes := u.replicas < set.Spec.Replicas && set.Status.UpdatedReplicas < set.Status.Replicas
	return u.pods != "" && (begins || resumes)
}

// awaitFirstStops waits until the cluster can do without the pods that Kubernetes deletes at once.
func (u *upgrade) awaitFirstStops(ctx context.Context, live rollout.Set) error {
	ctx, cancel := context.WithTimeout(ctx, u.patience)
	defer cancel()
	return await(ctx, u.out, func(ctx context.Context) error {
		if u.lastController != 0 && live.IsGuarded() {
			if err := u.checkStop(ctx, u.set.controllers(), u.lastController); err != nil {
				return err
			}
		}
		if first, mustAsk := live.First(u.replicas); mustAsk {
			return u.checkStop(ctx, u.set, first)
		}
		return nil
	})
}

// drainRemoved empties the brokers that the upgrade removes.
func (u *upgrade) drainRemoved(ctx context.Context, set *object, leaving []int32) error {
	leaving, err := u.keepBrokers(ctx, leaving, u.replicas)
	if err != nil {
		return err
	}
	var removed []int32
	for id := u.replicas; id < set.Spec.Replicas; id++ {
		removed = append(removed, id)
	}
	change := fmt.Sprintf("%d to %d", set.Spec.Replicas, u.replicas)
	if err := u.brokers.checkRemoval(ctx, removed); err != nil {
		return fmt.Errorf("scaling from %s brokers is refused: %w", change, err)
	}
	leaving = append(leaving, removed...)
	slices.Sort(leaving)
	leaving = slices.Compact(leaving)
	if err := u.recordLeaving(ctx, leaving); err != nil {
		return err
	}
	if err := u.brokers.drain(ctx, removed); err != nil {
		_, undoErr := u.keepBrokers(ctx, leaving, set.Spec.Replicas)
		return fmt.Errorf("scaling from %s brokers is refused: %w", change, errors.Join(err, undoErr))
	}
	return u.api.annotate(ctx, u.set.path(), map[string]any{drainedAnnotation: change})
}

// after unregisters the brokers that have left, and uncordons those that stay after all.
func (u *upgrade) after(ctx context.Context) error {
	set, leaving, err := u.read(ctx)
	switch {
	case errors.Is(err, errNotFound):
		return nil
	case err != nil:
		return err
	case set.Spec.Replicas != u.replicas: // `kubectl apply` starts both hooks at once.
		return nil
	}
	leaving, err = u.keepBrokers(ctx, leaving, u.replicas)
	if err != nil || len(leaving) == 0 {
		return err
	}
	// Unregistering lifts the cordons, so drainedAnnotation must go first.
	if err := u.recordLeaving(ctx, leaving); err != nil {
		return err
	}
	if err := u.brokers.unregister(ctx, leaving); err != nil {
		return err
	}
	return u.recordLeaving(ctx, nil)
}

// keepBrokers uncordons the leaving brokers whose id is below size, and returns the others.
func (u *upgrade) keepBrokers(ctx context.Context, leaving []int32, size int32) ([]int32, error) {
	kept, _ := slices.BinarySearch(leaving, size)
	if kept == 0 {
		return leaving, nil
	}
	if err := u.recordLeaving(ctx, leaving); err != nil {
		return nil, err
	}
	if err := u.brokers.uncordon(ctx, leaving[:kept]); err != nil {
		return nil, err
	}
	return leaving[kept:], u.recordLeaving(ctx, leaving[kept:])
}

// read returns the StatefulSet, and the ids of leavingAnnotation in ascending order.
func (u *upgrade) read(ctx context.Context) (set *object, leaving []int32, err error) {
	set, err = u.api.get(ctx, u.set.path())
	if err != nil {
		return nil, nil, err
	}
	list := cmp.Or(set.Metadata.Annotations[leavingAnnotation], "[]")
	if err := json.Unmarshal([]byte(list), &leaving); err != nil {
		return nil, nil, fmt.Errorf("the annotation %s is not a list of ids: %w", leavingAnnotation, err)
	}
	slices.Sort(leaving)
	return set, leaving, nil
}

// recordLeaving sets leavingAnnotation, and removes drainedAnnotation.
func (u *upgrade) recordLeaving(ctx context.Context, ids []int32) error {
	annotations := map[string]any{leavingAnnotation: nil, drainedAnnotation: nil}
	if len(ids) > 0 {
		list, err := json.Marshal(ids)
		if err != nil {
			return err
		}
		annotations[leavingAnnotation] = string(list)
	}
	return u.api.annotate(ctx, u.set.path(), annotations)
}
