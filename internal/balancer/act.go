package balancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/format/ident"
)

// serverTimeoutMillis is below requestTimeout, so that the server's answer comes first.
const serverTimeoutMillis = 10_000

// act carries out one step. No move starts unless its throttles are in place.
func (b *Balancer) act(ctx context.Context, v *View, executor *balance.Executor, a *balance.Actions) error {
	var ids []ident.TopicPartition
	for _, m := range a.Start {
		ids = append(ids, m.ID)
	}
	var unchanged map[ident.TopicPartition]bool
	failed := map[int32]error{}
	refused, err := b.alterThrottles(ctx, a.Throttle, false, failed)
	executor.RatesNotSet(slices.Collect(maps.Keys(failed)))
	if err == nil {
		err = b.cancel(ctx, v, executor, a.Cancel)
	}
	if err == nil {
		unchanged, err = b.readUnchanged(ctx, v, ids)
	}
	var moves []balance.Move
	for _, m := range a.Start {
		if unchanged[m.ID] && !executor.LacksRate(&m) && (refused[m.ID.Topic] == nil || len(m.Added()) == 0) {
			moves = append(moves, m)
		} else {
			executor.NotStarted(m.ID, "")
		}
	}
	// A list may have been too long only because of the entries that this step is about to remove.
	postponed := map[string]error{}
	for _, l := range a.Unthrottle.Lists {
		if refusal := refused[l.Topic]; refusal != nil {
			postponed[l.Topic] = refusal
			delete(refused, l.Topic)
		}
	}
	b.reportRefusals(executor, refused)
	if err != nil {
		return err
	}
	for i := range moves {
		b.starting(&moves[i])
	}
	refusals, err := b.reassign(ctx, moves)
	if err != nil {
		return err // The moves may have started. The next views tell.
	}
	for id, refusal := range refusals {
		if errors.Is(refusal, kerr.PolicyViolation) {
			executor.Forbidden(id, refusal.Error())
		} else {
			executor.NotStarted(id, refusal.Error())
		}
	}
	if err := b.elect(ctx, a.Elect); err != nil {
		return err
	}
	if err := b.unthrottle(ctx, executor, a.Unthrottle, postponed, failed); err != nil || len(failed) == 0 {
		return err
	}
	return rateError{failed[slices.Min(slices.Collect(maps.Keys(failed)))], executor.AwaitsMoves()}
}

// rateError is the failure to change a broker's rates, in a round whose other requests succeeded.
type rateError struct {
	error
	movesInFlight bool
}

func (e rateError) Unwrap() error { return e.error }

// unthrottle removes throttles. postponed are this step's refusals of additions to the same topics' lists.
// They count only if the removal is refused too; otherwise the next step tries again with shorter lists.
func (b *Balancer) unthrottle(
	ctx context.Context, executor *balance.Executor, changes balance.ThrottleChanges,
	postponed map[string]error, failed map[int32]error,
) error {
	refused, err := b.alterThrottles(ctx, changes, true, failed)
	maps.DeleteFunc(postponed, func(topic string, _ error) bool { return refused[topic] == nil })
	b.reportRefusals(executor, postponed)
	// Entries that cannot be removed are an error only when no other work is left.
	if err == nil && len(refused) > 0 && !executor.HasMoves() {
		return refused[slices.Min(slices.Collect(maps.Keys(refused)))]
	}
	return err
}

// reportRefusals reports the refusals of topics' lists to the executor and, unless they repeat the last ones,
// to the user. The refusal for a move that is already in flight is reported nowhere else.
func (b *Balancer) reportRefusals(executor *balance.Executor, refused map[string]error) {
	for _, topic := range slices.Sorted(maps.Keys(refused)) {
		executor.ThrottleRefused(topic, refused[topic].Error())
		if b.refused[topic] == nil {
			b.events.Notice(fmt.Sprintf("Cannot throttle moves: %v", refused[topic]))
		}
	}
	if len(refused) > 0 {
		b.refused = refused
	}
}

// readUnchanged reads the partitions again, and reports which of them are still as in the view. A
// reassignment replaces whatever is in flight and takes no condition, so this must come directly before it.
func (b *Balancer) readUnchanged(
	ctx context.Context, v *View, ids []ident.TopicPartition,
) (map[ident.TopicPartition]bool, error) {
	unchanged := map[ident.TopicPartition]bool{}
	if len(ids) == 0 {
		return unchanged, nil
	}
	var topics []string
	for _, id := range ids {
		topics = append(topics, id.Topic)
	}
	slices.Sort(topics)
	fresh, err := b.readPartitions(ctx, slices.Compact(topics))
	if err != nil {
		return nil, err
	}
	before, after := indexPartitions(v.Partitions), indexPartitions(fresh)
	for _, id := range ids {
		p, q := before[id], after[id]
		unchanged[id] = q != nil && p.Leader == q.Leader && slices.Equal(p.ISR, q.ISR) &&
			slices.Equal(p.Replicas, q.Replicas) && slices.Equal(p.Adding, q.Adding) &&
			slices.Equal(p.Removing, q.Removing)
	}
	return unchanged, nil
}

func (b *Balancer) cancel(
	ctx context.Context, v *View, executor *balance.Executor, ids []ident.TopicPartition,
) error {
	unchanged, err := b.readUnchanged(ctx, v, ids)
	if err != nil {
		return err
	}
	var moves []balance.Move
	for _, id := range ids {
		if unchanged[id] {
			moves = append(moves, balance.Move{ID: id}) // A null target cancels.
		}
	}
	refusals, err := b.reassign(ctx, moves)
	for _, m := range moves {
		if err == nil && refusals[m.ID] == nil {
			b.events.Notice(fmt.Sprintf("Cancelled the move of %v, because %s.", m.ID, executor.WhyCancelled(m.ID)))
		}
	}
	return err
}

// reassign returns the controller's refusals of single partitions.
func (b *Balancer) reassign(
	ctx context.Context, moves []balance.Move,
) (map[ident.TopicPartition]error, error) {
	refusals := map[ident.TopicPartition]error{}
	if len(moves) == 0 {
		return refusals, nil
	}
	// From version 1 on, the controller also refuses a move if the replication factor has just changed.
	req := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: serverTimeoutMillis}
	position := map[string]int{}
	for _, m := range moves {
		if m.Reason == balance.ChangeFactor {
			req.AllowReplicationFactorChange = true
		}
		if _, ok := position[m.ID.Topic]; !ok {
			position[m.ID.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: m.ID.Topic})
		}
		t := &req.Topics[position[m.ID.Topic]]
		t.Partitions = append(t.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: m.ID.Partition, Replicas: m.To})
	}
	resp, err := ask[*kmsg.AlterPartitionAssignmentsResponse](ctx, b, b.controller, req)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := codeError("reassign", p.ErrorCode, p.ErrorMessage); err != nil {
				refusals[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = errors.Unwrap(err)
			}
		}
	}
	return refusals, codeError("reassign partitions", resp.ErrorCode, resp.ErrorMessage)
}

// elect asks for preferred elections. The next view shows which of them took place.
func (b *Balancer) elect(ctx context.Context, ids []ident.TopicPartition) error {
	if len(ids) == 0 {
		return nil // A null list would mean all partitions.
	}
	req := &kmsg.ElectLeadersRequest{TimeoutMillis: serverTimeoutMillis}
	for i, id := range ids {
		if i == 0 || ids[i-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: id.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, id.Partition)
	}
	resp, err := ask[*kmsg.ElectLeadersResponse](ctx, b, b.controller, req)
	if err != nil {
		return err
	}
	return codeError("elect leaders", resp.ErrorCode, nil)
}

type (
	configResource = kmsg.IncrementalAlterConfigsRequestResource
	configChange   = kmsg.IncrementalAlterConfigsRequestResourceConfig
)

// alterRates reads the broker's rates again, and leaves those that the operator has set since the view.
func (b *Balancer) alterRates(ctx context.Context, id int32, changes []balance.RateChange) error {
	current := brokerReport{ID: id}
	if err := b.readBrokerConfigs(ctx, &current); err != nil {
		return err
	}
	var configs []configChange
	for _, r := range changes {
		c := configChange{Name: r.Side.RateKey(), Op: kmsg.IncrementalAlterConfigOpDelete}
		if r.Rate != 0 {
			c.Op, c.Value = kmsg.IncrementalAlterConfigOpSet, new(strconv.FormatInt(r.Rate, 10))
		}
		if !b.owner.IsForeignRate(current.Rates[r.Side]) {
			configs = append(configs, c)
		}
	}
	if len(configs) == 0 {
		return nil
	}
	return b.alterBroker(ctx, id, configs...)
}

// maxFailedBrokers bounds the timeouts that a round waits for when the fault is the controller's.
const maxFailedBrokers = 3

// alterAllRates adds the errors of single brokers to failed. It returns one that is permanent, is one too
// many, or is the reader's, whose view may then be outdated.
func (b *Balancer) alterAllRates(
	ctx context.Context, changes []balance.RateChange, failed map[int32]error,
) error {
	rates := map[int32][]balance.RateChange{}
	for _, r := range changes {
		rates[r.Broker] = append(rates[r.Broker], r)
	}
	for id, ofBroker := range rates {
		if err := b.alterRates(ctx, id, ofBroker); err != nil {
			failed[id] = err
			if isPermanent(err) || id == b.reader || len(failed) > maxFailedBrokers {
				return err
			}
		}
	}
	return nil
}

// readEmptiedLists reads again the topics whose keys are about to be deleted. A deletion takes no condition,
// so this must come directly before it.
func (b *Balancer) readEmptiedLists(
	ctx context.Context, changes []balance.ListChange,
) (map[string][2][]string, error) {
	var fresh View
	for _, l := range changes {
		if l.Empties {
			fresh.Partitions = append(fresh.Partitions, balance.Partition{ID: ident.TopicPartition{Topic: l.Topic}})
		}
	}
	err := b.readTopicConfigs(ctx, &fresh, false)
	return fresh.Throttled, err
}

// alterThrottles edits lists by entry, so that what the operator writes at the same time stays. It deletes
// the key of a list that would be left empty. It returns the refusals by topic.
func (b *Balancer) alterThrottles(
	ctx context.Context, changes balance.ThrottleChanges, remove bool, failed map[int32]error,
) (map[string]error, error) {
	if err := b.alterAllRates(ctx, changes.Rates, failed); err != nil {
		return nil, err
	}
	current, err := b.readEmptiedLists(ctx, changes.Lists)
	if err != nil {
		return nil, err
	}
	var topics []configResource
	for i, l := range changes.Lists {
		if i == 0 || changes.Lists[i-1].Topic != l.Topic {
			topics = append(topics, configResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: l.Topic})
		}
		c := configChange{Name: l.Side.ReplicasKey(), Value: new(strings.Join(l.Entries, ","))}
		switch {
		case l.Empties && slices.Equal(current[l.Topic][l.Side], l.Entries):
			c.Op, c.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		case remove:
			c.Op = kmsg.IncrementalAlterConfigOpSubtract
		default:
			c.Op = kmsg.IncrementalAlterConfigOpAppend
		}
		topics[len(topics)-1].Configs = append(topics[len(topics)-1].Configs, c)
	}
	return b.alterConfigs(ctx, b.reader, topics)
}

func (b *Balancer) alterBroker(ctx context.Context, id int32, configs ...configChange) error {
	name := strconv.Itoa(int(id))
	refused, err := b.alterConfigs(ctx, id, []configResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: name, Configs: configs},
	})
	return cmp.Or(err, refused[name])
}

// alterConfigs returns the permanent errors of single resources by their names. Any other is err.
func (b *Balancer) alterConfigs(
	ctx context.Context, at int32, resources []configResource,
) (refused map[string]error, err error) {
	if len(resources) == 0 {
		return refused, nil
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: resources}
	resp, err := ask[*kmsg.IncrementalAlterConfigsResponse](ctx, b, at, req)
	if err != nil {
		return nil, err
	}
	refused = map[string]error{}
	for _, res := range resp.Resources {
		doing := fmt.Sprintf("configure %s %s", strings.ToLower(res.ResourceType.String()), res.ResourceName)
		switch err := codeError(doing, res.ErrorCode, res.ErrorMessage); {
		case isPermanent(err):
			refused[res.ResourceName] = err
		case err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition):
			return nil, err
		}
	}
	return refused, nil
}
