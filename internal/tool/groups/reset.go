package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// resetRow is one offset that a reset sets.
type resetRow struct {
	group, topic string
	partition    int32
	offset       int64
}

func (g *groupsRun) reset(ctx context.Context) error {
	ids, err := g.ids(ctx)
	if err != nil {
		return err
	}
	if err := g.loadOffsetFile(ids); err != nil {
		return err
	}
	var rows []resetRow
	for _, id := range ids {
		more, err := g.resetGroup(ctx, id)
		if err != nil {
			return err
		}
		rows = append(rows, more...)
	}
	if g.Has("execute") {
		for _, id := range ids {
			if err := g.commit(ctx, id, rows); err != nil {
				return err
			}
		}
	}
	if g.Has("export") {
		return g.export(rows, len(ids) > 1)
	}
	g.showReset(rows)
	return nil
}

// resetGroup plans one group's new offsets; a group with members has none.
func (g *groupsRun) resetGroup(ctx context.Context, id string) ([]resetRow, error) {
	views, err := g.views(ctx, []string{id})
	var f *java.APIError
	switch {
	case errors.As(err, &f) && f.Code == kerr.GroupIDNotFound.Code:
	case err != nil:
		return nil, err
	case views[0].state != "Empty" && views[0].state != "Dead":
		g.refuseActive(id, views[0].state)
		return nil, nil
	}
	committed, err := g.committed(ctx, id)
	if err != nil {
		return nil, err
	}
	if g.Or("from-file", "") != "" {
		return g.fromFile(ctx, id)
	}
	var scope kclient.TopicPartitions
	if g.Has("all-topics") {
		scope = partitionsWithOffsets(committed)
	} else if scope, err = g.partitionsOf(ctx, g.All("topic")); err != nil {
		return nil, err
	}
	return g.planRows(ctx, id, scope, committed)
}

// planRows computes a group's new offsets for the partitions in scope.
func (g *groupsRun) planRows(ctx context.Context, id string, scope kclient.TopicPartitions,
	committed map[string]map[int32]mark,
) ([]resetRow, error) {
	if len(scope) == 0 {
		return nil, nil
	}
	bounds, err := g.bounds(ctx, scope)
	if err != nil {
		return nil, err
	}
	offsets, err := g.target(ctx, scope, committed, bounds)
	if err != nil {
		return nil, err
	}
	return toRows(id, scope, offsets), nil
}

func (g *groupsRun) refuseActive(id, state string) {
	groupError(g.Env,
		"Assignments can only be reset if the group '%s' is inactive, but the current state is %s.", id, state)
}

func partitionsWithOffsets(committed map[string]map[int32]mark) kclient.TopicPartitions {
	scope := make(kclient.TopicPartitions)
	for t, parts := range committed {
		scope[t] = slices.Sorted(maps.Keys(parts))
	}
	return scope
}

func toRows(id string, scope kclient.TopicPartitions, offsets map[string]map[int32]int64) []resetRow {
	var rows []resetRow
	for _, t := range scope.Topics() {
		for _, p := range cli.Sorted(scope[t]) {
			rows = append(rows, resetRow{id, t, p, offsets[t][p]})
		}
	}
	return rows
}

// partitionsOf reads topic[:p,p] words; a topic alone stands for all its partitions.
func (g *groupsRun) partitionsOf(ctx context.Context, words []string) (kclient.TopicPartitions, error) {
	scope := make(kclient.TopicPartitions)
	var whole []string
	for _, word := range words {
		topic, list, some := strings.Cut(word, ":")
		if !some {
			whole = append(whole, topic)
			continue
		}
		for text := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseInt(text, 10, 32)
			if err != nil {
				return nil, fmt.Errorf("Invalid topic arg '%s', expected either a topic name or a comma separated list of partitions", word)
			}
			scope[topic] = append(scope[topic], int32(n))
		}
	}
	if len(whole) == 0 {
		return scope, nil
	}
	topics, err := g.admin.ListTopicsWithInternal(ctx, whole...)
	if err != nil {
		return nil, err
	}
	for _, name := range whole {
		t, ok := topics[name]
		if !ok || t.Err != nil {
			return nil, errUnknownTopic
		}
		scope[name] = t.Partitions.Numbers()
	}
	return scope, nil
}

// errUnknownTopic is the text of that error code, which this tool prints without its class.
var errUnknownTopic = errors.New(kerr.UnknownTopicOrPartition.Description)

// bound is the range of a partition's offsets.
type bound struct{ start, end int64 }

func (g *groupsRun) bounds(ctx context.Context,
	scope kclient.TopicPartitions,
) (map[string]map[int32]bound, error) {
	starts, err := g.listOffsets(ctx, scope, kclient.EarliestTimestamp)
	if err != nil {
		return nil, err
	}
	ends, err := g.listOffsets(ctx, scope, kclient.LatestTimestamp)
	if err != nil {
		return nil, err
	}
	all := make(map[string]map[int32]bound)
	for t, parts := range scope {
		all[t] = make(map[int32]bound)
		for _, p := range parts {
			all[t][p] = bound{starts[t][p], ends[t][p]}
		}
	}
	return all, nil
}

// listOffsets returns the offsets at a timestamp, without the partitions that have none. It fails unless
// every partition in scope could be asked.
func (g *groupsRun) listOffsets(ctx context.Context, scope kclient.TopicPartitions, at int64) (
	map[string]map[int32]int64, error,
) {
	listed := kclient.ListOffsets(ctx, g.client, scope, at)
	offsets := make(map[string]map[int32]int64)
	var missing, leaderless []string
	for _, t := range scope.Topics() {
		offsets[t] = make(map[int32]int64)
		for _, p := range scope[t] {
			switch l := listed[t][p]; {
			case errors.Is(l.Err, kerr.UnknownTopicOrPartition):
				missing = append(missing, fmt.Sprintf("%s-%d", t, p))
			case errors.Is(l.Err, kerr.LeaderNotAvailable):
				leaderless = append(leaderless, fmt.Sprintf("%s-%d", t, p))
			case l.Err != nil:
				return nil, l.Err
			case l.Offset >= 0:
				offsets[t][p] = l.Offset
			}
		}
	}
	switch {
	case len(missing) > 0:
		return nil, fmt.Errorf("The partitions \"%s\" do not exist", strings.Join(missing, ","))
	case len(leaderless) > 0:
		return nil, fmt.Errorf("The partitions \"%s\" have no leader", strings.Join(leaderless, ","))
	}
	return offsets, nil
}

// clamp keeps an offset in its partition's range, and says when it had to.
func (g *groupsRun) clamp(t string, p int32, offset int64, b bound) int64 {
	switch {
	case offset > b.end:
		fmt.Fprintf(g.Err, "WARN New offset (%d) is higher than latest offset for topic partition %s-%d. Value will be set to %d\n", offset, t, p, b.end)
		return b.end
	case offset < b.start:
		fmt.Fprintf(g.Err, "WARN New offset (%d) is lower than earliest offset for topic partition %s-%d. Value will be set to %d\n", offset, t, p, b.start)
		return b.start
	}
	return offset
}

// target computes the new offset of every partition in scope.
func (g *groupsRun) target(ctx context.Context, scope kclient.TopicPartitions,
	committed map[string]map[int32]mark,
	bounds map[string]map[int32]bound,
) (map[string]map[int32]int64, error) {
	if g.Has("to-datetime", "by-duration") {
		at, err := g.instant()
		if err != nil {
			return nil, err
		}
		return g.since(ctx, at, scope, bounds)
	}
	pick, err := g.picker(committed)
	if err != nil {
		return nil, err
	}
	result := make(map[string]map[int32]int64)
	for t, parts := range scope {
		result[t] = make(map[int32]int64)
		for _, p := range parts {
			b := bounds[t][p]
			offset, err := pick(t, p, b)
			if err != nil {
				return nil, err
			}
			result[t][p] = g.clamp(t, p, offset, b)
		}
	}
	return result, nil
}

// picker returns the rule of the scenarios that need no request of their own.
func (g *groupsRun) picker(committed map[string]map[int32]mark) (func(string, int32, bound) (int64, error),
	error,
) {
	switch {
	case g.Has("to-earliest"):
		return func(_ string, _ int32, b bound) (int64, error) { return b.start, nil }, nil
	case g.Has("to-latest"):
		return func(_ string, _ int32, b bound) (int64, error) { return b.end, nil }, nil
	case g.Has("to-current"):
		return func(t string, p int32, b bound) (int64, error) {
			if m, ok := committed[t][p]; ok {
				return m.offset, nil
			}
			return b.end, nil
		}, nil
	case g.Has("to-offset"):
		to, err := g.Int64("to-offset", 0)
		return func(string, int32, bound) (int64, error) { return to, nil }, err
	}
	by, err := g.Int64("shift-by", 0)
	return func(t string, p int32, _ bound) (int64, error) {
		m, ok := committed[t][p]
		if !ok {
			return 0, fmt.Errorf("Cannot shift offset for partition %s-%d since there is no current committed offset",
				t, p)
		}
		if by > 0 && m.offset > math.MaxInt64-by {
			return math.MaxInt64, nil
		}
		return m.offset + by, nil
	}, err
}

// instant is the point in time that a reset goes back to, in milliseconds.
func (g *groupsRun) instant() (int64, error) {
	if g.Has("by-duration") {
		text, err := g.One("by-duration")
		if err != nil {
			return 0, err
		}
		d, err := java.ParseDuration(text)
		return max(time.Now().UnixMilli()-d.Milliseconds(), 0), err // Negative times have special meanings.
	}
	text, err := g.One("to-datetime")
	if err != nil {
		return 0, err
	}
	return parseDatetime(text)
}

// parseDatetime reads YYYY-MM-DDThh:mm:ss.sss; without a zone it is UTC.
func parseDatetime(text string) (int64, error) {
	if !strings.Contains(text, "T") {
		return 0, errors.New("java.text.ParseException: Error parsing timestamp. It does not contain a 'T' according to ISO8601 format")
	}
	for _, layout := range []string{
		"2006-01-02T15:04:05.000", "2006-01-02T15:04:05.000Z07:00",
		"2006-01-02T15:04:05.000Z0700", "2006-01-02T15:04:05.000Z07", "2006-01-02T15:04:05",
		"2006-01-02T15:04:05Z07:00",
	} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UnixMilli(), nil
		}
	}
	return 0, fmt.Errorf("java.text.ParseException: Unparseable date: \"%s\"", text)
}

// since finds the first offset at or after a time; partitions without one go to their end.
func (g *groupsRun) since(ctx context.Context, at int64, scope kclient.TopicPartitions,
	bounds map[string]map[int32]bound,
) (map[string]map[int32]int64, error) {
	found, err := g.listOffsets(ctx, scope, at)
	if err != nil {
		return nil, err
	}
	result := make(map[string]map[int32]int64)
	for _, t := range scope.Topics() {
		result[t] = make(map[int32]int64)
		for _, p := range cli.Sorted(scope[t]) {
			offset, ok := found[t][p]
			if !ok {
				fmt.Fprintf(g.Out, "\nWarn: Partition %d from topic %s is empty. Falling back to latest known offset.\n",
					p, t)
				offset = bounds[t][p].end
			}
			result[t][p] = offset
		}
	}
	return result, nil
}

// fromFile plans a group's offsets from the rows of --from-file.
func (g *groupsRun) fromFile(ctx context.Context, id string) ([]resetRow, error) {
	scope := make(kclient.TopicPartitions)
	wanted := make(map[string]map[int32]int64)
	for _, r := range g.planned {
		if r.group != "" && r.group != id {
			continue
		}
		if wanted[r.topic] == nil {
			wanted[r.topic] = make(map[int32]int64)
		}
		if _, again := wanted[r.topic][r.partition]; !again {
			scope[r.topic] = append(scope[r.topic], r.partition)
		}
		wanted[r.topic][r.partition] = r.offset
	}
	if len(scope) == 0 {
		return nil, nil
	}
	bounds, err := g.bounds(ctx, scope)
	if err != nil {
		return nil, err
	}
	for t, parts := range wanted {
		for p, offset := range parts {
			wanted[t][p] = g.clamp(t, p, offset, bounds[t][p])
		}
	}
	return toRows(id, scope, wanted), nil
}

// commit stores one group's rows.
func (g *groupsRun) commit(ctx context.Context, id string, rows []resetRow) error {
	offsets := make(kadm.Offsets)
	for _, r := range rows {
		if r.group == id {
			offsets.AddOffset(r.topic, r.partition, r.offset, -1)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	return g.commitOffsets(ctx, id, offsets)
}

func (g *groupsRun) commitOffsets(ctx context.Context, id string, offsets kadm.Offsets) error {
	resp, err := kclient.UntilReachable(ctx, func() (kadm.OffsetResponses, error) {
		return g.admin.CommitOffsets(ctx, id, offsets)
	})
	if err != nil {
		return err
	}
	return resp.Error()
}

func (g *groupsRun) showReset(rows []resetRow) {
	group, topic := 15, 15
	for _, r := range rows {
		group, topic = max(group, len(r.group)), max(topic, len(r.topic))
	}
	fmt.Fprintf(g.Out, "\n%-*s %-*s %-10s %s\n", group, "GROUP", topic, "TOPIC", "PARTITION", "NEW-OFFSET")
	for _, r := range rows {
		fmt.Fprintf(g.Out, "%-*s %-*s %-10d %d\n", group, r.group, topic, r.topic, r.partition, r.offset)
	}
}

// export prints the plan as CSV, which --from-file reads.
func (g *groupsRun) export(rows []resetRow, several bool) error {
	sort.SliceStable(rows, func(i, j int) bool { return rows[i].group < rows[j].group })
	for _, r := range rows {
		if several {
			fmt.Fprintf(g.Out, "%s,", csvText(r.group))
		}
		fmt.Fprintf(g.Out, "%s,%d,%d\n", csvText(r.topic), r.partition, r.offset)
	}
	fmt.Fprintln(g.Out)
	return nil
}

// csvText quotes as Apache's CSV library does: whatever is longer than 24 characters or holds one up to the
// comma.
func csvText(s string) string {
	quote := len(s) > 24
	for i := 0; i < len(s); i++ {
		quote = quote || s[i] <= ','
	}
	if !quote {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}
