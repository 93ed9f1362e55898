package balancer

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
)

// serverTimeoutMillis is below requestTimeout, so that the server's answer comes first.
const serverTimeoutMillis = 10_000

// act carries out one step. No move starts unless its throttles are in place.
func (b *Balancer) act(ctx context.Context, executor *balance.Executor, a *balance.Actions) error {
	err := b.alterThrottles(ctx, a.Throttle, false)
	if err == nil {
		err = b.cancel(ctx, a.Cancel)
	}
	if err != nil {
		for _, m := range a.Start {
			executor.NotStarted(m.ID, "")
		}
		return err
	}
	refusals, err := b.reassign(ctx, a.Start)
	if err != nil {
		return err // The moves may have started. The next views tell.
	}
	for id, refusal := range refusals {
		executor.NotStarted(id, refusal.Error())
	}
	if err := b.elect(ctx, a.Elect); err != nil {
		return err
	}
	return b.alterThrottles(ctx, a.Unthrottle, true)
}

func (b *Balancer) cancel(ctx context.Context, ids []balance.PartitionID) error {
	moves := make([]balance.Move, len(ids))
	for i, id := range ids {
		moves[i].ID = id // A null target cancels.
	}
	refusals, err := b.reassign(ctx, moves)
	for _, id := range ids {
		if err == nil && refusals[id] == nil {
			b.events.Notice(fmt.Sprintf("Cancelled the move of %v, because its destination is down.", id))
		}
	}
	return err
}

// reassign returns the controller's refusals of single partitions.
func (b *Balancer) reassign(
	ctx context.Context, moves []balance.Move,
) (map[balance.PartitionID]error, error) {
	refusals := map[balance.PartitionID]error{}
	if len(moves) == 0 {
		return refusals, nil
	}
	// From version 1 on, the controller also refuses a move if the replication factor has just changed.
	req := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: serverTimeoutMillis}
	position := map[string]int{}
	for _, m := range moves {
		if _, ok := position[m.ID.Topic]; !ok {
			position[m.ID.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: m.ID.Topic})
		}
		t := &req.Topics[position[m.ID.Topic]]
		t.Partitions = append(t.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: m.ID.Index, Replicas: m.To})
	}
	resp, err := ask[*kmsg.AlterPartitionAssignmentsResponse](ctx, b, b.controller, req)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := codeError("reassign", p.ErrorCode, p.ErrorMessage); err != nil {
				refusals[balance.PartitionID{Topic: t.Topic, Index: p.Partition}] = errors.Unwrap(err)
			}
		}
	}
	return refusals, codeError("reassign partitions", resp.ErrorCode, resp.ErrorMessage)
}

// elect asks for preferred elections. The next view shows which of them took place.
func (b *Balancer) elect(ctx context.Context, ids []balance.PartitionID) error {
	if len(ids) == 0 {
		return nil // A null list would mean all partitions.
	}
	req := &kmsg.ElectLeadersRequest{TimeoutMillis: serverTimeoutMillis}
	for i, id := range ids {
		if i == 0 || ids[i-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: id.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, id.Index)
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

// alterThrottles edits lists by entry, so that what the operator writes at the same time stays.
func (b *Balancer) alterThrottles(ctx context.Context, changes balance.ThrottleChanges, remove bool) error {
	rates := map[int32][]configChange{}
	for _, r := range changes.Rates {
		c := configChange{Name: r.Side.RateKey(), Op: kmsg.IncrementalAlterConfigOpDelete}
		if !remove {
			c.Op, c.Value = kmsg.IncrementalAlterConfigOpSet, new(strconv.FormatInt(r.Rate, 10))
		}
		rates[r.Broker] = append(rates[r.Broker], c)
	}
	for id, configs := range rates {
		if err := b.alterBroker(ctx, id, configs...); err != nil {
			return err
		}
	}
	var topics []configResource
	for i, l := range changes.Lists {
		if i == 0 || changes.Lists[i-1].Topic != l.Topic {
			topics = append(topics, configResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: l.Topic})
		}
		c := configChange{Name: l.Side.ReplicasKey(), Value: new(strings.Join(l.Entries, ","))}
		switch {
		case !remove:
			c.Op = kmsg.IncrementalAlterConfigOpAppend
		case l.Empties:
			c.Op, c.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		default:
			c.Op = kmsg.IncrementalAlterConfigOpSubtract
		}
		topics[len(topics)-1].Configs = append(topics[len(topics)-1].Configs, c)
	}
	return b.alterConfigs(ctx, b.reader, topics)
}

func (b *Balancer) alterBroker(ctx context.Context, id int32, configs ...configChange) error {
	return b.alterConfigs(ctx, id, []configResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id)), Configs: configs},
	})
}

func (b *Balancer) alterConfigs(ctx context.Context, at int32, resources []configResource) error {
	if len(resources) == 0 {
		return nil
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: resources}
	resp, err := ask[*kmsg.IncrementalAlterConfigsResponse](ctx, b, at, req)
	if err != nil {
		return err
	}
	for _, res := range resp.Resources {
		doing := fmt.Sprintf("configure %s %s", strings.ToLower(res.ResourceType.String()), res.ResourceName)
		if err := codeError(doing, res.ErrorCode, res.ErrorMessage); err != nil &&
			!errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
	}
	return nil
}
