package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// The keys that hold throttles: of brokers, and of topics.
const (
	keyLeaderRate      = "leader.replication.throttled.rate"
	keyFollowerRate    = "follower.replication.throttled.rate"
	keyLogDirRate      = "replica.alter.log.dirs.io.max.bytes.per.second"
	keyLeaderThrottled = "leader.replication.throttled.replicas"
	keyFollowThrottled = "follower.replication.throttled.replicas"
)

// plural is "s" for other numbers than one.
func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}

const errReassigning = terseError("Cannot execute because there is an existing partition assignment. " +
	" Use --additional to override this and create a new partition assignment in addition to the existing one. " +
	"The --additional flag can also be used to change the throttle by resubmitting the current reassignment.")

const rollbackFormat = "Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback\n"

const startedFormat = "Successfully started partition reassignment%s for %s\n"

func (r *reassign) execute(ctx context.Context) error {
	want, err := r.readAssignment()
	if err == nil {
		err = want.check()
	}
	if err != nil {
		return err
	}
	for _, name := range []string{"throttle", "replica-alter-log-dirs-throttle", "timeout"} {
		if _, err := r.Int64(name, 0); err != nil {
			return err
		}
	}
	moving, err := r.moving(ctx)
	if err != nil {
		return err
	}
	if len(moving) > 0 && !r.Has("additional") {
		return errReassigning
	}
	now, err := r.before(ctx, want)
	if err != nil {
		return err
	}
	fmt.Fprintf(r.Out, rollbackFormat, now)
	if err := r.throttle(ctx, want, now, moving); err != nil {
		return err
	}
	failed, err := r.alter(ctx, want.replicas)
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		return terseError("Error reassigning partition(s):\n" + strings.Join(failed, "\n"))
	}
	fmt.Fprintf(r.Out, startedFormat, plural(len(want.replicas)),
		join(want.sorted(), ","))
	dirs := want.logDirs()
	if len(dirs) == 0 {
		return nil
	}
	return r.startMoves(ctx, dirs)
}

// before is where the partitions are that are to move: all must be there, and so must the brokers.
func (r *reassign) before(ctx context.Context, want *assignment) (*assignment, error) {
	live, err := liveBrokers(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	topics := map[string]bool{}
	for _, p := range want.sorted() {
		topics[p.topic] = true
		for _, id := range want.replicas[p] {
			if !live[id] {
				return nil, fmt.Errorf("Unknown broker id %d", id)
			}
		}
	}
	now, err := r.current(ctx, slices.Sorted(maps.Keys(topics)), true)
	if err != nil {
		return nil, err
	}
	for _, p := range want.sorted() {
		if _, ok := now.replicas[p]; !ok {
			return nil, &java.APIError{
				Code:    int16(kerr.UnknownTopicOrPartition),
				Message: "Unable to find partition: " + p.String(),
			}
		}
	}
	maps.DeleteFunc(now.replicas, func(p partition, _ []int32) bool { return want.replicas[p] == nil })
	return now, r.locate(ctx, now)
}

// alter asks the controller to move partitions; nil replicas end a move. failed says what it refused.
func (r *reassign) alter(ctx context.Context, to map[partition][]int32) (failed []string, err error) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = 60_000
	req.AllowReplicationFactorChange = !r.Has("disallow-replication-factor-change")
	for _, p := range sortedPartitions(to) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.topic {
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = p.topic
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		k := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		k.Partition, k.Replicas = p.number, to[p]
		t.Partitions = append(t.Partitions, k)
	}
	resp, err := req.RequestWith(ctx, r.at)
	if err == nil {
		err = java.ErrorFor(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := java.ErrorFor(p.ErrorCode, p.ErrorMessage); err != nil {
				failed = append(failed, fmt.Sprintf("%s-%d: %s", t.Topic, p.Partition, err))
			}
		}
	}
	slices.Sort(failed)
	return failed, nil
}

// logDirs are the replicas for which the assignment names a log directory.
func (a *assignment) logDirs() map[replicaOf]string {
	out := map[replicaOf]string{}
	for p, dirs := range a.dirs {
		for i, d := range dirs {
			if d != anyDir {
				out[replicaOf{p, a.replicas[p][i]}] = d
			}
		}
	}
	return out
}

func sortedReplicas[V any](m map[replicaOf]V) []replicaOf {
	return slices.SortedFunc(maps.Keys(m), func(a, b replicaOf) int {
		if c := a.compare(b.partition); c != 0 {
			return c
		}
		return int(a.broker) - int(b.broker)
	})
}

// startMoves begins to move replicas to log directories. One that isn't on its broker yet is asked for again
// until --timeout.
func (r *reassign) startMoves(ctx context.Context, dirs map[replicaOf]string) error {
	limit, err := r.Int64("timeout", 10_000)
	if err != nil {
		return err
	}
	left := maps.Clone(dirs)
	for end := time.Now().Add(time.Duration(limit) * time.Millisecond); ; {
		if err := r.moveDirs(ctx, left); err != nil {
			return err
		}
		if len(left) == 0 {
			return nil
		}
		if !time.Now().Before(end) {
			return terseError(fmt.Sprintf("Timed out before moving to another log directory could begin for: %s",
				join(sortedReplicas(left), ",")))
		}
		if !clock.Sleep(ctx.Done(), 100*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// moveDirs asks each broker to move its replicas, and takes out of left those that it does.
func (r *reassign) moveDirs(ctx context.Context, left map[replicaOf]string) error {
	byBroker := map[int32]*kmsg.AlterReplicaLogDirsRequest{}
	for _, at := range sortedReplicas(left) {
		req := byBroker[at.broker]
		if req == nil {
			req = kmsg.NewPtrAlterReplicaLogDirsRequest()
			byBroker[at.broker] = req
		}
		t := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
		t.Topic, t.Partitions = at.topic, []int32{at.number}
		d := kmsg.NewAlterReplicaLogDirsRequestDir()
		d.Dir, d.Topics = left[at], append(d.Topics, t)
		req.Dirs = append(req.Dirs, d)
	}
	codes := map[replicaOf]int16{}
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		resp, err := byBroker[id].RequestWith(ctx, kclient.Broker{Client: r.Client, ID: id})
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				codes[replicaOf{partition{t.Topic, p.Partition}, id}] = p.ErrorCode
			}
		}
	}
	for _, at := range sortedReplicas(codes) {
		code := codes[at]
		if code == int16(kerr.ReplicaNotAvailable) {
			continue
		}
		if err := java.ErrorFor(code, nil); err != nil {
			return fmt.Errorf("Failed to alter dir for %s\nCaused by: %s", at, java.Throwable(err, ""))
		}
		fmt.Fprintf(r.Out, "Successfully started moving log directory to %s for replica %s with broker %d \n",
			left[at], at.partition, at.broker)
		delete(left, at)
	}
	return nil
}

func (r *reassign) cancel(ctx context.Context) error {
	want, err := r.readAssignment()
	if err != nil {
		return err
	}
	moving, err := r.moving(ctx)
	if err != nil {
		return err
	}
	stop := map[partition][]int32{}
	for p := range want.replicas {
		if _, ok := moving[p]; ok {
			stop[p] = nil
		}
	}
	if len(stop) == 0 {
		fmt.Fprintln(r.Out, "None of the specified partition reassignments are active.")
	} else {
		failed, err := r.alter(ctx, stop)
		if err != nil {
			return err
		}
		if len(failed) > 0 {
			return terseError(fmt.Sprintf("Error cancelling partition reassignment%s for:\n%s", plural(len(failed)),
				strings.Join(failed, "\n")))
		}
		fmt.Fprintf(r.Out, "Successfully cancelled partition reassignment%s for: %s\n", plural(len(stop)),
			join(sortedPartitions(stop), ","))
	}
	if err := r.cancelMoves(ctx, want); err != nil || r.Has("preserve-throttles") {
		return err
	}
	return r.clearThrottles(ctx, want)
}

// cancelMoves sends replicas that are on their way to another log directory back to where they are.
func (r *reassign) cancelMoves(ctx context.Context, want *assignment) error {
	stay := map[replicaOf]string{}
	if dirs := want.logDirs(); len(dirs) > 0 && !r.controllers {
		found, err := r.logDirsOf(ctx, want)
		if err != nil {
			return err
		}
		for at := range dirs {
			if w := found[at]; w.next != "" && w.now != "" {
				stay[at] = w.now
			}
		}
	}
	if len(stay) == 0 {
		fmt.Fprint(r.Out, "None of the specified partition moves are active.") // without an end of the line
		return nil
	}
	return r.moveDirs(ctx, stay)
}

func (r *reassign) verify(ctx context.Context) error {
	want, err := r.readAssignment()
	if err != nil {
		return err
	}
	topics := map[string]bool{}
	for p := range want.replicas {
		topics[p.topic] = true
	}
	now, err := r.current(ctx, slices.Sorted(maps.Keys(topics)), false)
	if err != nil {
		return err
	}
	moving, err := r.moving(ctx)
	if err != nil {
		return err
	}
	done := len(moving) == 0
	r.printStatus(want, now, moving, "completed")
	still, err := r.verifyMoves(ctx, want)
	if err != nil || !done || !still || r.Has("preserve-throttles") {
		return err
	}
	return r.clearThrottles(ctx, want)
}

// printStatus says how far each partition is. The word for done differs between releases.
func (r *reassign) printStatus(want, now *assignment, moving movements, done string) {
	fmt.Fprintln(r.Out, "Status of partition reassignment:")
	for _, p := range want.sorted() {
		switch _, busy := moving[p]; {
		case busy:
			fmt.Fprintf(r.Out, "Reassignment of partition %s is still in progress.\n", p)
		case slices.Equal(now.replicas[p], want.replicas[p]):
			fmt.Fprintf(r.Out, "Reassignment of partition %s is %s.\n", p, done)
		default:
			fmt.Fprintf(r.Out, "There is no active reassignment of partition %s, but replica set is %s rather than %s.\n", p, cli.Commas(now.replicas[p]), cli.Commas(want.replicas[p]))
		}
	}
}

// verifyMoves tells of each replica for which a log directory is named whether it is there. done: none of
// them is on its way, or lost.
func (r *reassign) verifyMoves(ctx context.Context, want *assignment) (done bool, err error) {
	dirs := want.logDirs()
	if len(dirs) == 0 {
		fmt.Fprintln(r.Out)
		return true, nil
	}
	found, err := r.logDirsOf(ctx, want)
	if err != nil {
		return false, err
	}
	done = true
	for _, at := range sortedReplicas(dirs) {
		w, to := found[at], dirs[at]
		switch {
		case w.now == "":
			done = false
			fmt.Fprintf(r.Out, "Partition %s is not found in any live log dir on broker %d. There is likely an offline log directory on the broker.\n", at.partition, at.broker)
		case w.next == to:
			done = false
			fmt.Fprintf(r.Out, "Reassignment of replica %s is still in progress.\n", at)
		case w.next != "":
			done = false
			fmt.Fprintf(r.Out, "Partition %s on broker %d is being moved to log dir %s instead of %s.\n", at.partition,
				at.broker, w.next, to)
		case w.now == to:
			fmt.Fprintf(r.Out, "Reassignment of replica %s completed successfully.\n", at)
		default:
			fmt.Fprintf(r.Out, "Partition %s on broker %d is not being moved from log dir %s to %s.\n", at.partition,
				at.broker, w.now, to)
		}
	}
	return done, nil
}

// route is from where to where a partition's records go.
type route struct{ from, to []int32 }

// routes are those of all partitions that are moving, or are about to.
func routes(want, now *assignment, moving movements) map[partition]route {
	out := map[partition]route{}
	without := func(list, other []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(other, id) })
	}
	for p, m := range moving {
		out[p] = route{without(m.Replicas, m.AddingReplicas), m.AddingReplicas}
	}
	for p, replicas := range want.replicas {
		m, known := out[p]
		if !known {
			m.from = now.replicas[p]
		}
		m.to = without(slices.Concat(replicas, without(m.to, replicas)), m.from)
		out[p] = m
	}
	return out
}

// throttle sets the limits that are asked for.
func (r *reassign) throttle(ctx context.Context, want, now *assignment, moving movements) error {
	between, err := r.Int64("throttle", -1)
	inside, err2 := r.Int64("replica-alter-log-dirs-throttle", -1)
	if err = cli.FirstError(err, err2); err != nil || between < 0 && inside < 0 {
		return err
	}
	fmt.Fprintln(r.Out, "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.")
	if between >= 0 {
		if err := r.throttleRoutes(ctx, routes(want, now, moving), fmt.Sprint(between)); err != nil {
			return err
		}
		fmt.Fprintf(r.Out, "The inter-broker throttle limit was set to %d B/s\n", between)
	}
	if inside >= 0 {
		brokers := map[int32]bool{}
		for at := range want.logDirs() {
			brokers[at.broker] = true
		}
		for _, id := range slices.Sorted(maps.Keys(brokers)) {
			if err := r.alterBroker(ctx, id, []setting{{keyLogDirRate, fmt.Sprint(inside)}}, nil); err != nil {
				return err
			}
		}
		fmt.Fprintf(r.Out, "The replica-alter-dir throttle limit was set to %d B/s\n", inside)
	}
	return nil
}

// throttleRoutes limits the topics' replicas that send and those that fetch, on the brokers that have any.
func (r *reassign) throttleRoutes(ctx context.Context, all map[partition]route, rate string) error {
	leaders, followers, brokers := map[string][]string{}, map[string][]string{}, map[int32]bool{}
	for p, m := range all {
		leaders[p.topic] = append(leaders[p.topic], throttled(p, m.from)...)
		followers[p.topic] = append(followers[p.topic], throttled(p, m.to)...)
		for _, id := range slices.Concat(m.from, m.to) {
			brokers[id] = true
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(leaders)) {
		slices.Sort(leaders[topic])
		slices.Sort(followers[topic])
		err := r.alterTopic(ctx, topic, []setting{
			{keyLeaderThrottled, strings.Join(leaders[topic], ",")},
			{keyFollowThrottled, strings.Join(followers[topic], ",")},
		}, nil)
		if err != nil {
			return err
		}
	}
	// A broker that is down sends no records, and cannot take the request.
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		limits := []setting{{keyLeaderRate, rate}, {keyFollowerRate, rate}}
		if err := r.alterBroker(ctx, id, limits, nil); err != nil && !kclient.IsDown(err) {
			return err
		}
	}
	return nil
}

func throttled(p partition, brokers []int32) (out []string) {
	for _, id := range brokers {
		out = append(out, fmt.Sprintf("%d:%d", p.number, id))
	}
	return out
}

func (r *reassign) alterTopic(ctx context.Context, topic string, add []setting, remove []string) error {
	if r.zk != nil {
		return r.zk.alterConfig(ctx, znode.Entity{Type: znode.Topics, Name: topic}, add, remove)
	}
	c := &configsRun{Env: r.Env, client: r.Client, controller: r.controller}
	return c.alterResource(ctx, entity{kind: "topics", name: topic, named: true}, add, remove)
}

func (r *reassign) alterBroker(ctx context.Context, id int32, add []setting, remove []string) error {
	if r.zk != nil {
		return r.zk.alterConfig(ctx, znode.Entity{Type: znode.Brokers, Name: fmt.Sprint(id)}, add, remove)
	}
	c := &configsRun{Env: r.Env, client: r.Client, controller: r.controller}
	return c.alterResource(ctx, entity{kind: "brokers", name: fmt.Sprint(id), named: true}, add, remove)
}

// clearThrottles removes the limits from all brokers, and from the topics of an assignment.
func (r *reassign) clearThrottles(ctx context.Context, want *assignment) error {
	nodes, err := (&configsRun{Env: r.Env, client: r.Client, controller: r.controller}).brokerIDs(ctx)
	if err != nil {
		return err
	}
	return r.clearThrottlesOn(ctx, convertIDs[int32](nodes), want)
}

func (r *reassign) clearThrottlesOn(ctx context.Context, nodes []int32, want *assignment) error {
	brokers, topics := map[int32]bool{}, map[string]bool{}
	for _, id := range nodes {
		brokers[id] = true
	}
	for p, replicas := range want.replicas {
		topics[p.topic] = true
		for _, id := range replicas {
			brokers[id] = true
		}
	}
	ids, names := slices.Sorted(maps.Keys(brokers)), slices.Sorted(maps.Keys(topics))
	fmt.Fprintf(r.Out, "Clearing broker-level throttles on broker%s %s\n", plural(len(ids)), cli.Commas(ids))
	var unreachable error // Reported last, so that a broker which is down leaves no other limit in place.
	for _, id := range ids {
		err := r.alterBroker(ctx, id, nil, []string{keyLeaderRate, keyFollowerRate, keyLogDirRate})
		if kclient.IsDown(err) {
			unreachable = err
		} else if err != nil {
			return err
		}
	}
	fmt.Fprintf(r.Out, "Clearing topic-level throttles on topic%s %s\n", plural(len(names)),
		strings.Join(names, ","))
	for _, topic := range names {
		err := r.alterTopic(ctx, topic, nil, []string{keyLeaderThrottled, keyFollowThrottled})
		if f, ok := errors.AsType[*java.APIError](err); ok && f.Code == int16(kerr.UnknownTopicOrPartition) {
			return &java.APIError{Code: f.Code, Message: fmt.Sprintf("The topic '%s' does not exist.", topic)}
		}
		if err != nil {
			return err
		}
	}
	return unreachable
}
