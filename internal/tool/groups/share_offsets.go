package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// shareStart is where a share group is in a partition; -1 is unknown.
type shareStart struct {
	topic     string
	partition int32
	epoch     int32
	start     int64
	lag       int64
}

// starts tells where a group is, in order.
func (g *shareRun) starts(ctx context.Context, id string) ([]shareStart, error) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	ask := kmsg.NewDescribeShareGroupOffsetsRequestGroup()
	ask.GroupID = id
	req.Groups = append(req.Groups, ask)
	resp, err := kclient.UntilCoordinated(ctx, g.client, req, firstShareOffsetsError)
	if err != nil {
		return nil, err
	}
	var all []shareStart
	for _, group := range resp.Groups {
		if err := java.ErrorFor(group.ErrorCode, group.ErrorMessage); err != nil {
			return nil, err
		}
		for _, t := range group.Topics {
			for _, p := range t.Partitions {
				if err := java.ErrorFor(p.ErrorCode, p.ErrorMessage); err != nil {
					return nil, err
				}
				all = append(all, shareStart{t.Topic, p.Partition, p.LeaderEpoch, p.StartOffset, p.Lag})
			}
		}
	}
	slices.SortFunc(all, func(a, b shareStart) int {
		if c := strings.Compare(a.topic, b.topic); c != 0 {
			return c
		}
		return int(a.partition) - int(b.partition)
	})
	return all, nil
}

func (g *shareRun) showOffsets(ctx context.Context, v *shareView) error {
	all, err := g.starts(ctx, v.GroupID)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		fmt.Fprintf(g.Out, "\nShare group '%s' has no offset information.\n", v.GroupID)
		return nil
	}
	group, topic := max(15, len(v.GroupID)), 15
	for i := range all {
		topic = max(topic, len(all[i].topic))
	}
	line := func(id, name, partition, epoch, start, lag string) {
		fmt.Fprintf(g.Out, "%-*s %-*s %-10s ", group, id, topic, name, partition)
		if g.Has("verbose") {
			fmt.Fprintf(g.Out, "%-13s ", epoch)
		}
		fmt.Fprintf(g.Out, "%-13s %s\n", start, lag)
	}
	fmt.Fprintln(g.Out)
	line("GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG")
	for _, s := range all {
		epoch, start, lag := "-", "-", "-"
		if s.start >= 0 {
			epoch, start = strconv.Itoa(int(s.epoch)), strconv.FormatInt(s.start, 10)
			if s.lag >= 0 {
				lag = strconv.FormatInt(s.lag, 10)
			}
		}
		line(v.GroupID, s.topic, strconv.Itoa(int(s.partition)), epoch, start, lag)
	}
	return nil
}

func (g *shareRun) delete(ctx context.Context) error {
	ids, err := g.idsOfKind(ctx)
	if err != nil {
		return err
	}
	states, err := g.statesByID(ctx)
	if err != nil {
		return err
	}
	var d deletion
	for _, id := range ids {
		err := error(nil)
		switch states[id] {
		case "":
			err = &java.APIError{Code: kerr.GroupIDNotFound.Code, Message: "Group '" + id + "' is not a share group."}
		case "Empty":
			err = g.deleteGroup(ctx, id)
		default:
			err = &java.APIError{Code: kerr.NonEmptyGroup.Code, Message: "Share group '" + id + "' is not EMPTY."}
		}
		d.add(id, err, "deleteShareGroups")
	}
	g.showDeletion(d, "")
	return nil
}

func (g *shareRun) deleteOffsets(ctx context.Context) error {
	id, err := g.One("group")
	if err != nil {
		return err
	}
	topics := slices.Compact(slices.Sorted(slices.Values(g.All("topic"))))
	req := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	req.GroupID = id
	for _, name := range topics {
		t := kmsg.NewDeleteShareGroupOffsetsRequestTopic()
		t.Topic = name
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, kclient.Retrying{Client: g.client})
	if err != nil {
		return err
	}
	whole := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
	if whole != nil {
		groupError(g.Env, "%s", java.Message(whole, ""))
	}
	outcome := map[string]error{}
	for _, t := range resp.Topics {
		outcome[t.Topic] = java.ErrorFor(t.ErrorCode, t.ErrorMessage)
	}
	fmt.Fprintf(g.Out, "\n%-15s %s\n", "TOPIC", "STATUS")
	for _, name := range topics {
		status := "Successful"
		if err := cli.FirstError(whole, outcome[name]); err != nil {
			status = "Error: " + java.Message(err, "")
		}
		fmt.Fprintf(g.Out, "%-15s %s\n", name, status)
	}
	return nil
}

// reset plans the new offsets of a group without members, and sets them with --execute.
func (g *shareRun) reset(ctx context.Context) error {
	id, err := g.One("group")
	_, bad := g.Int64("to-offset", 0)
	if err := cli.FirstError(err, bad); err != nil {
		return err
	}
	views, err := g.views(ctx, []string{id})
	var f *java.APIError
	switch {
	case errors.As(err, &f) && f.Code == kerr.GroupIDNotFound.Code: // it is made
	case err != nil:
		return err
	case len(views[0].Members) > 0:
		return cli.Usagef("Share group '%s' is not empty.", id)
	}
	rows, err := g.planReset(ctx, id)
	if err != nil {
		return err
	}
	if g.Has("execute") && len(rows) > 0 {
		if err := g.alter(ctx, id, rows); err != nil {
			return err
		}
	}
	switch {
	case g.Has("export"):
		return g.export(rows, false)
	case len(rows) == 0:
		fmt.Fprintln(g.Out)
	default:
		g.showReset(rows)
	}
	return nil
}

func (g *shareRun) planReset(ctx context.Context, id string) ([]resetRow, error) {
	if g.Or("from-file", "") != "" {
		if err := g.loadOffsetFile([]string{id}); err != nil {
			return nil, err
		}
		return g.fromFile(ctx, id)
	}
	all, err := g.starts(ctx, id)
	if err != nil {
		return nil, err
	}
	now := make(map[string]map[int32]mark)
	scope := make(kclient.TopicPartitions)
	for _, s := range all {
		scope[s.topic] = append(scope[s.topic], s.partition)
		if now[s.topic] == nil {
			now[s.topic] = make(map[int32]mark)
		}
		if s.start >= 0 {
			now[s.topic][s.partition] = mark{s.start, s.epoch}
		}
	}
	if !g.Has("all-topics") {
		if err := g.checkTopicWords(); err != nil {
			return nil, err
		}
		if scope, err = g.partitionsOf(ctx, g.All("topic")); err != nil {
			return nil, err
		}
	}
	return g.planRows(ctx, id, scope, now)
}

// checkTopicWords refuses partitions that aren't numbers, as a mistake on the command line.
func (g *shareRun) checkTopicWords() error {
	for _, word := range g.All("topic") {
		_, list, some := strings.Cut(word, ":")
		for text := range strings.SplitSeq(list, ",") {
			if _, err := strconv.ParseInt(text, 10, 32); some && err != nil {
				return cli.Usagef("Invalid partition '%s' specified in topic arg '%s''", text, word)
			}
		}
	}
	return nil
}

// bare is an error that is printed without its class.
func bare(err error) error { return errors.New(java.Message(err, "")) }

// alter sets a group's offsets.
func (g *shareRun) alter(ctx context.Context, id string, rows []resetRow) error {
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	req.GroupID = id
	var names []string
	for _, r := range rows {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != r.topic {
			t := kmsg.NewAlterShareGroupOffsetsRequestTopic()
			t.Topic = r.topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewAlterShareGroupOffsetsRequestTopicPartition()
		p.Partition, p.StartOffset = r.partition, r.offset
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
		names = append(names, fmt.Sprintf("%s-%d", r.topic, r.partition))
	}
	resp, err := kclient.UntilCoordinated(ctx, g.client, req,
		func(r *kmsg.AlterShareGroupOffsetsResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return fmt.Errorf("%w Failed altering group offsets for the following partitions: [%s]", bare(err),
			strings.Join(names, ", "))
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := java.ErrorFor(p.ErrorCode, p.ErrorMessage); err != nil {
				return err
			}
		}
	}
	return nil
}

// firstShareOffsetsError returns the first error code of a group or a partition, or 0.
func firstShareOffsetsError(resp *kmsg.DescribeShareGroupOffsetsResponse) (code int16) {
	for _, group := range resp.Groups {
		code = cmp.Or(code, group.ErrorCode)
		for _, t := range group.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	}
	return code
}
