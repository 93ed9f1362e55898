package balancer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/peer/request"
)

// BlockedError ends a removal that has moved all it can.
type BlockedError struct{ Partitions []balance.Blocked }

func (e *BlockedError) Error() string {
	return "some partitions cannot be moved, so no broker was unregistered"
}

// CheckRemoval returns an error if the brokers cannot be removed from the cluster as it is, before anything
// has changed. A cordon alone can already stop the creation of topics.
func (b *Balancer) CheckRemoval(ctx context.Context, v *View, ids []int32) error {
	if err := v.checkEnoughRemain(ids); err != nil {
		return err
	}
	return b.repeat(ctx, func() (done bool, err error) {
		if err := b.checkAllTopicsAreVisible(ctx); err != nil {
			return false, err
		}
		q, err := b.readQuorum(ctx)
		if err != nil {
			return false, err
		}
		return true, q.checkRemovable(v, ids)
	})
}

// checkEnoughRemain fails unless the other brokers can take the replicas now. A broker that is down can keep
// a replica, but cannot take one.
func (v *View) checkEnoughRemain(ids []int32) error {
	leaves, takes := map[int32]bool{}, map[int32]bool{}
	for _, id := range ids {
		leaves[id] = true
	}
	for _, broker := range v.Brokers {
		leaves[broker.ID] = leaves[broker.ID] || broker.Drain
		if !leaves[broker.ID] && !broker.Down {
			takes[broker.ID] = true
		}
	}
	if len(takes) == 0 {
		return errors.New("no broker would remain that is running and not cordoned")
	}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		factor, places := len(p.Replicas)-len(p.Removing), len(takes)
		for _, id := range p.Replicas {
			if !leaves[id] && !takes[id] {
				places++
			}
		}
		moves := slices.ContainsFunc(ids, func(id int32) bool { return slices.Contains(p.Replicas, id) })
		if moves && factor > places {
			return fmt.Errorf("%v has %d replicas, but the remaining brokers could hold only %d: start or add a broker, or lower the replication factor", p.ID, factor, places)
		}
	}
	return nil
}

// checkAllTopicsAreVisible fails unless the client may describe any topic, which it tries with a random name
// and with those in b.unlisted. Metadata silently omits the others, and a broker that holds only those would
// look empty.
func (b *Balancer) checkAllTopicsAreVisible(ctx context.Context) error {
	random := rand.Text()
	req := request.Metadata(append(slices.Collect(maps.Keys(b.unlisted)), random)...)
	resp, err := ask[*kmsg.MetadataResponse](ctx, b, b.reader, req)
	if err != nil {
		return err
	}
	denied := map[string]bool{}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			denied[*t.Topic] = true
		}
	}
	switch {
	case denied[random]:
		return Permanent(errors.New("this user is not authorized to describe all topics, and so cannot tell whether a broker is empty"))
	case len(denied) > 0:
		return Permanent(fmt.Errorf("this user is not authorized to describe topic %s, of which a broker has a log, and so cannot tell whether a broker is empty", slices.Sorted(maps.Keys(denied))[0]))
	}
	clear(b.unlisted)
	return nil
}

// checkNoHiddenLogs fails if a broker has or had a log of a topic that an ACL hides, or has one of a topic
// that is just being created or deleted.
func (b *Balancer) checkNoHiddenLogs(ctx context.Context, v *View) error {
	if err := b.checkAllTopicsAreVisible(ctx); err != nil || len(v.unlisted) == 0 {
		return err
	}
	return fmt.Errorf("a broker has a log of topic %s, which this user's metadata does not show: an ACL hides the topic, or it is being created or deleted",
		slices.Sorted(maps.Keys(v.unlisted))[0])
}

// Decommission cordons and drains the brokers in cfg.Remove, and removes them from the quorum. If unregister
// is set, it then waits until they are stopped, and unregisters them. Call CheckRemoval first.
func (b *Balancer) Decommission(ctx context.Context, cfg balance.Config, unregister bool) error {
	cordoned := map[int32]bool{}
	err := b.repeat(ctx, func() (done bool, err error) {
		v, err := b.read(ctx)
		if err == nil {
			_, err = b.cordon(ctx, v, cfg.Remove, cordoned)
		}
		return true, err
	})
	if err != nil {
		return err
	}
	for empty := false; !empty; { // Without a cordon, new topics can bring new replicas.
		status, view, err := b.Run(ctx, cfg)
		if err != nil {
			return err
		}
		if view.holdsAny(cfg.Remove) {
			if _, err := b.cordon(ctx, view, cfg.Remove, cordoned); err != nil { // It may have returned meanwhile.
				b.events.Notice(fmt.Sprintf("Could not cordon a broker: %v", err))
			}
			return &BlockedError{status.Blocked}
		}
		if err := b.removeVoters(ctx, cfg.Remove); err != nil {
			return err
		}
		if empty, err = b.finish(ctx, cfg.Remove, cordoned, unregister); err != nil {
			return err
		}
	}
	if !unregister {
		return nil
	}
	// With auto-join, a voter may have returned before it stopped: Apache's does so at once, and Kalda's after a
	// restart.
	return b.removeVoters(ctx, cfg.Remove)
}

func (v *View) holdsAny(ids []int32) bool {
	return slices.ContainsFunc(ids, func(id int32) bool { return len(v.Holders(id)) > 0 })
}

// cordon keeps new replicas off the brokers that answer, where that is possible (KIP-1066). Elsewhere it
// marks them, so that at least no balancer fills them again. It skips the brokers in attempted, adds the
// others to it, and reports whether there were any.
func (b *Balancer) cordon(
	ctx context.Context, v *View, ids []int32, attempted map[int32]bool,
) (changed bool, err error) {
	all := configChange{Name: "cordoned.log.dirs", Op: kmsg.IncrementalAlterConfigOpSet, Value: new("*")}
	for _, broker := range v.Brokers {
		if !slices.Contains(ids, broker.ID) || broker.Drain || broker.Down || attempted[broker.ID] {
			continue
		}
		err = kerr.UnsupportedVersion
		if v.cordons[broker.ID] {
			err = b.alterBroker(ctx, broker.ID, all)
		}
		if err == nil {
			b.events.Notice(fmt.Sprintf("Cordoned broker %d.", broker.ID))
		} else if errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.InvalidConfig) {
			err = b.markDecommissioned(ctx, broker.ID)
		}
		if err != nil {
			return false, err
		}
		attempted[broker.ID], changed = true, true
	}
	return changed, nil
}

// checkCordoned fails if one of the brokers runs, but has been too silent to be cordoned.
func (v *View) checkCordoned(ids []int32, attempted map[int32]bool) error {
	for _, broker := range v.Brokers {
		if slices.Contains(ids, broker.ID) && v.registered[broker.ID] && !broker.Drain && !attempted[broker.ID] {
			return fmt.Errorf("broker %d is running but does not answer, so it cannot be cordoned", broker.ID)
		}
	}
	return nil
}

// markDecommissioned only warns if the broker refuses the mark, as a policy for configurations may.
func (b *Balancer) markDecommissioned(ctx context.Context, id int32) error {
	mark := configChange{Name: decommissionedKey, Op: kmsg.IncrementalAlterConfigOpSet, Value: new("true")}
	outcome := "It is marked with " + decommissionedKey + ", so that balancing does not fill it again."
	if err := b.alterBroker(ctx, id, mark); errors.Is(err, kerr.InvalidConfig) ||
		errors.Is(err, kerr.InvalidRequest) || errors.Is(err, kerr.PolicyViolation) {
		outcome = fmt.Sprintf("It cannot be marked as decommissioned either, so do not balance until it is stopped (%v).", err)
	} else if err != nil {
		return err
	}
	b.events.Notice(fmt.Sprintf("Broker %d cannot be cordoned, because cordoning needs metadata.version 4.3-IV0. Replicas that it gets in the meantime are moved off it too. %s", id, outcome))
	return nil
}

// finish unregisters each broker once it is stopped: a running one would register again. Every unregistration
// follows a view in which the brokers are empty, and so does the end. empty is false if they are not.
//
// A broker that was down at the start is cordoned here, or a balancer would fill it after the command's end.
func (b *Balancer) finish(
	ctx context.Context, ids []int32, cordoned map[int32]bool, unregister bool,
) (empty bool, err error) {
	left, told := slices.Clone(ids), map[int32]bool{}
	err = b.repeat(ctx, func() (done bool, err error) {
		v, err := b.read(ctx)
		if err != nil {
			return false, err
		}
		if changed, err := b.cordon(ctx, v, ids, cordoned); changed || err != nil {
			return false, err
		}
		empty = !v.holdsAny(ids)
		if !empty || len(left) == 0 {
			return true, nil
		}
		if err := v.checkCordoned(ids, cordoned); err != nil {
			return false, err
		}
		if err := b.checkNoHiddenLogs(ctx, v); err != nil {
			return false, err
		}
		for _, id := range slices.Clone(left) {
			switch running, listed := v.registered[id]; {
			case told[id] && running:
			case !listed && v.listsFenced:
				b.events.Notice(fmt.Sprintf("No broker %d is registered, and no partition has a replica on it.", id))
				left = slices.DeleteFunc(left, func(other int32) bool { return other == id })
			case !unregister:
				b.events.Notice(fmt.Sprintf("Broker %d holds no replicas. Once it is stopped, repeat this command to unregister it.", id))
			case running:
				told[id] = true
				b.events.Notice(fmt.Sprintf("Broker %d holds no replicas. Stop it now; this command waits until it has stopped.", id))
			default:
				if err := b.unregister(ctx, id); err != nil {
					return false, err
				}
				left = slices.DeleteFunc(left, func(other int32) bool { return other == id })
			}
		}
		return !unregister, nil
	})
	return empty, err
}

// serves reports whether the cluster has an API. ZooKeeper mode has none of those about the quorum.
func (b *Balancer) serves(ctx context.Context, key kmsg.Key) (bool, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kalda", "1"
	resp, err := ask[*kmsg.ApiVersionsResponse](ctx, b, b.reader, req)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == key.Int16()
	}), codeError("list the APIs", resp.ErrorCode, nil)
}

func (b *Balancer) unregister(ctx context.Context, id int32) error {
	if err := b.unregisterController(ctx, id); err != nil {
		return err
	}
	served, err := b.serves(ctx, kmsg.UnregisterBroker)
	if err == nil && served {
		var resp *kmsg.UnregisterBrokerResponse
		req := &kmsg.UnregisterBrokerRequest{BrokerID: id}
		resp, err = ask[*kmsg.UnregisterBrokerResponse](ctx, b, b.reader, req)
		if err == nil && resp.ErrorCode != kerr.BrokerIDNotRegistered.Code {
			err = codeError(fmt.Sprintf("unregister broker %d", id), resp.ErrorCode, resp.ErrorMessage)
		}
	}
	if err == nil {
		b.events.Notice(fmt.Sprintf("Broker %d holds no replicas and is no longer registered.", id))
	}
	return err
}

// unregisterController removes the second registration of a node that had both roles. Whether it had
// cannot be asked of a broker, so a refusal is no failure.
func (b *Balancer) unregisterController(ctx context.Context, id int32) error {
	served, err := b.serves(ctx, kmsg.UnregisterController)
	if err != nil || !served {
		return err
	}
	req := &kmsg.UnregisterControllerRequest{ControllerID: id}
	resp, err := ask[*kmsg.UnregisterControllerResponse](ctx, b, b.reader, req)
	if err != nil {
		return err
	}
	if err := codeError("unregister a controller", resp.ErrorCode, resp.ErrorMessage); kerr.IsRetriable(err) {
		return err
	}
	return nil
}
