package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// The config keys for throttles. The rates are broker configs, and the replica lists are topic configs.
const (
	keyLeaderRate       = "leader.replication.throttled.rate"
	keyFollowerRate     = "follower.replication.throttled.rate"
	keyLogDirRate       = "replica.alter.log.dirs.io.max.bytes.per.second"
	keyLeaderReplicas   = "leader.replication.throttled.replicas"
	keyFollowerReplicas = "follower.replication.throttled.replicas"
)

// pluralSuffix returns the suffix for a noun that follows the number n: "" for 1, and otherwise "s".
func pluralSuffix(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}

const errReassignmentInProgress = terseError("Cannot execute because there is an existing partition assignment. " +
	" Use --additional to override this and create a new partition assignment in addition to the existing one. " +
	"The --additional flag can also be used to change the throttle by resubmitting the current reassignment.")

const rollbackFormat = "Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback\n"

const startedFormat = "Successfully started partition reassignment%s for %s\n"

// execute implements --execute. It prints the current assignment, which the user can save to undo the
// reassignment. It sets the throttles before it starts any move, so that no data is copied unthrottled.
func (r *reassignRun) execute(ctx context.Context) error {
	target, err := r.readAssignment()
	if err == nil {
		err = target.validate()
	}
	if err != nil {
		return err
	}
	for _, name := range []string{"throttle", "replica-alter-log-dirs-throttle", "timeout"} {
		if _, err := r.Int64(name, 0); err != nil {
			return err
		}
	}
	active, err := r.activeReassignments(ctx)
	if err != nil {
		return err
	}
	if len(active) > 0 && !r.Has("additional") {
		return errReassignmentInProgress
	}
	current, err := r.rollbackAssignment(ctx, target)
	if err != nil {
		return err
	}
	fmt.Fprintf(r.Out, rollbackFormat, current)
	if err := r.setThrottles(ctx, target, current, active); err != nil {
		return err
	}
	failed, err := r.alterReassignments(ctx, target.replicas)
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		return terseError("Error reassigning partition(s):\n" + strings.Join(failed, "\n"))
	}
	fmt.Fprintf(r.Out, startedFormat, pluralSuffix(len(target.replicas)), cli.Join(target.sorted(), ","))
	r.checkNewMoves(ctx)
	dirs := target.explicitLogDirs()
	if len(dirs) == 0 {
		return nil
	}
	return r.startLogDirMoves(ctx, dirs)
}

// rollbackAssignment returns the current placement of the partitions in the target assignment. It fails if
// one of them does not exist, or the target needs a broker that is not live.
func (r *reassignRun) rollbackAssignment(ctx context.Context, target *assignment) (*assignment, error) {
	live, err := liveBrokers(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	current, err := r.currentAssignment(ctx, target.topics(), true)
	if err != nil {
		return nil, err
	}
	for _, id := range target.destinations(current) {
		if !live[id] {
			return nil, fmt.Errorf("Unknown broker id %d", id)
		}
	}
	for _, p := range target.sorted() {
		if _, ok := current.replicas[p]; !ok {
			return nil, &java.APIError{
				Code:    int16(kerr.UnknownTopicOrPartition),
				Message: "Unable to find partition: " + p.String(),
			}
		}
	}
	notInTarget := func(p ident.TopicPartition, _ []int32) bool { return target.replicas[p] == nil }
	maps.DeleteFunc(current.replicas, notInTarget)
	return current, r.fillLogDirs(ctx, current)
}

// destinations returns the broker of each replica that is new, or is given a log directory. Only those must
// be running. Apache's tool also refuses to leave a replica on a stopped broker, which blocks repairs in
// outages.
func (a *assignment) destinations(current *assignment) (ids []int32) {
	dirs := a.explicitLogDirs()
	for _, p := range a.sorted() {
		for _, id := range a.replicas[p] {
			if !slices.Contains(current.replicas[p], id) || dirs[replicaID{p, id}] != "" {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// alterReassignments asks the controller to move partitions. A nil replica list cancels the partition's
// reassignment. failed has a message for each partition that the controller rejected.
func (r *reassignRun) alterReassignments(
	ctx context.Context, to map[ident.TopicPartition][]int32,
) (failed []string, err error) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = 60_000
	req.AllowReplicationFactorChange = !r.Has("disallow-replication-factor-change")
	for _, p := range sortedPartitions(to) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = p.Topic
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		entry := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		entry.Partition, entry.Replicas = p.Partition, to[p]
		t.Partitions = append(t.Partitions, entry)
	}
	resp, err := req.RequestWith(ctx, r.requestor)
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

// explicitLogDirs returns the replicas for which the assignment names a specific log directory.
func (a *assignment) explicitLogDirs() map[replicaID]string {
	out := map[replicaID]string{}
	for p, dirs := range a.dirs {
		for i, d := range dirs {
			if d != anyDir {
				out[replicaID{p, a.replicas[p][i]}] = d
			}
		}
	}
	return out
}

func sortedReplicas[V any](m map[replicaID]V) []replicaID {
	return slices.SortedFunc(maps.Keys(m), func(a, b replicaID) int {
		return cmp.Or(a.Compare(b.TopicPartition), cmp.Compare(a.broker, b.broker))
	})
}

// startLogDirMoves starts moving replicas to log directories. If a broker does not host its replica yet, the
// move is retried until --timeout has passed.
func (r *reassignRun) startLogDirMoves(ctx context.Context, dirs map[replicaID]string) error {
	timeoutMs, err := r.Int64("timeout", 10_000)
	if err != nil {
		return err
	}
	pending, retries := maps.Clone(dirs), cli.Retries{Out: r.Err}
	for deadline := time.Now().Add(time.Duration(timeoutMs) * time.Millisecond); ; {
		if err := r.requestLogDirMoves(ctx, pending); err != nil {
			return err
		}
		if len(pending) == 0 {
			return nil
		}
		if !time.Now().Before(deadline) {
			return terseError(fmt.Sprintf("Timed out before moving to another log directory could begin for: %s",
				cli.Join(sortedReplicas(pending), ",")))
		}
		retries.Failed("move", "the brokers do not host these replicas yet: "+cli.Join(sortedReplicas(pending), ","))
		if !clock.Sleep(ctx.Done(), 100*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// requestLogDirMoves asks each broker to move its replicas, and deletes from pending the moves that started.
func (r *reassignRun) requestLogDirMoves(ctx context.Context, pending map[replicaID]string) error {
	byBroker := map[int32]*kmsg.AlterReplicaLogDirsRequest{}
	for _, replica := range sortedReplicas(pending) {
		req := byBroker[replica.broker]
		if req == nil {
			req = kmsg.NewPtrAlterReplicaLogDirsRequest()
			byBroker[replica.broker] = req
		}
		t := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
		t.Topic, t.Partitions = replica.Topic, []int32{replica.Partition}
		d := kmsg.NewAlterReplicaLogDirsRequestDir()
		d.Dir, d.Topics = pending[replica], append(d.Topics, t)
		req.Dirs = append(req.Dirs, d)
	}
	codes := map[replicaID]int16{}
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		resp, err := byBroker[id].RequestWith(ctx, kclient.Broker{Client: r.Client, ID: id})
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				codes[replicaID{ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, id}] = p.ErrorCode
			}
		}
	}
	for _, replica := range sortedReplicas(codes) {
		code := codes[replica]
		if code == int16(kerr.ReplicaNotAvailable) {
			continue
		}
		if err := java.ErrorFor(code, nil); err != nil {
			return fmt.Errorf("Failed to alter dir for %s\nCaused by: %s", replica, java.Throwable(err, ""))
		}
		fmt.Fprintf(r.Out, "Successfully started moving log directory to %s for replica %s with broker %d \n",
			pending[replica], replica.TopicPartition, replica.broker)
		delete(pending, replica)
	}
	return nil
}

func (r *reassignRun) cancel(ctx context.Context) error {
	target, err := r.readAssignment()
	if err != nil {
		return err
	}
	active, err := r.activeReassignments(ctx)
	if err != nil {
		return err
	}
	toCancel := map[ident.TopicPartition][]int32{}
	for p := range target.replicas {
		if _, ok := active[p]; ok {
			toCancel[p] = nil
		}
	}
	if len(toCancel) == 0 {
		fmt.Fprintln(r.Out, "None of the specified partition reassignments are active.")
	} else {
		failed, err := r.alterReassignments(ctx, toCancel)
		if err != nil {
			return err
		}
		if len(failed) > 0 {
			return terseError(fmt.Sprintf("Error cancelling partition reassignment%s for:\n%s", pluralSuffix(len(failed)),
				strings.Join(failed, "\n")))
		}
		fmt.Fprintf(r.Out, "Successfully cancelled partition reassignment%s for: %s\n", pluralSuffix(len(toCancel)),
			cli.Join(sortedPartitions(toCancel), ","))
	}
	if err := r.cancelLogDirMoves(ctx, target); err != nil || r.Has("preserve-throttles") {
		return err
	}
	return r.clearThrottles(ctx, target)
}

// cancelLogDirMoves cancels moves between log directories, by requesting a move of each replica to the
// directory that it is already in.
func (r *reassignRun) cancelLogDirMoves(ctx context.Context, target *assignment) error {
	currentDirs := map[replicaID]string{}
	if dirs := target.explicitLogDirs(); len(dirs) > 0 && !r.toControllers {
		found, err := r.describeReplicaDirs(ctx, target)
		if err != nil {
			return err
		}
		for replica := range dirs {
			if d := found[replica]; d.future != "" && d.current != "" {
				currentDirs[replica] = d.current
			}
		}
	}
	if len(currentDirs) == 0 {
		fmt.Fprint(r.Out, "None of the specified partition moves are active.") // Apache's tool prints no newline.
		return nil
	}
	return r.requestLogDirMoves(ctx, currentDirs)
}

// verify implements --verify. It removes the throttles only if no reassignment at all is in progress, because
// a broker's throttle rates also limit reassignments that are not in the file.
func (r *reassignRun) verify(ctx context.Context) error {
	target, err := r.readAssignment()
	if err != nil {
		return err
	}
	topics := map[string]bool{}
	for p := range target.replicas {
		topics[p.Topic] = true
	}
	current, err := r.currentAssignment(ctx, slices.Sorted(maps.Keys(topics)), false)
	if err != nil {
		return err
	}
	active, err := r.activeReassignments(ctx)
	if err != nil {
		return err
	}
	done := len(active) == 0
	r.printStatus(target, current, active, "completed")
	r.checkMoves(ctx, active)
	dirMovesDone, err := r.verifyLogDirMoves(ctx, target)
	if err != nil || !done || !dirMovesDone || r.Has("preserve-throttles") {
		return err
	}
	return r.clearThrottles(ctx, target)
}

// printStatus prints the state of each partition's reassignment. doneWord describes a finished reassignment:
// Kafka 4.4 prints "completed", and Kafka 2.8 with --zookeeper prints "complete".
func (r *reassignRun) printStatus(target, current *assignment, active reassignments, doneWord string) {
	fmt.Fprintln(r.Out, "Status of partition reassignment:")
	for _, p := range target.sorted() {
		switch _, busy := active[p]; {
		case busy:
			fmt.Fprintf(r.Out, "Reassignment of partition %s is still in progress.\n", p)
		case slices.Equal(current.replicas[p], target.replicas[p]):
			fmt.Fprintf(r.Out, "Reassignment of partition %s is %s.\n", p, doneWord)
		default:
			fmt.Fprintf(r.Out, "There is no active reassignment of partition %s, but replica set is %s rather than %s.\n", p, cli.JoinIDs(current.replicas[p]), cli.JoinIDs(target.replicas[p]))
		}
	}
}

// verifyLogDirMoves prints the state of each replica for which the target names a log directory. done is true
// if none of them is still moving or missing.
func (r *reassignRun) verifyLogDirMoves(ctx context.Context, target *assignment) (done bool, err error) {
	dirs := target.explicitLogDirs()
	if len(dirs) == 0 {
		fmt.Fprintln(r.Out)
		return true, nil
	}
	found, err := r.describeReplicaDirs(ctx, target)
	if err != nil {
		return false, err
	}
	done = true
	for _, replica := range sortedReplicas(dirs) {
		actual, targetDir := found[replica], dirs[replica]
		switch {
		case actual.current == "":
			done = false
			fmt.Fprintf(r.Out, "Partition %s is not found in any live log dir on broker %d. There is likely an offline log directory on the broker.\n", replica.TopicPartition, replica.broker)
		case actual.future == targetDir:
			done = false
			fmt.Fprintf(r.Out, "Reassignment of replica %s is still in progress.\n", replica)
		case actual.future != "":
			done = false
			fmt.Fprintf(r.Out, "Partition %s on broker %d is being moved to log dir %s instead of %s.\n", replica.TopicPartition,
				replica.broker, actual.future, targetDir)
		case actual.current == targetDir:
			fmt.Fprintf(r.Out, "Reassignment of replica %s completed successfully.\n", replica)
		default:
			fmt.Fprintf(r.Out, "Partition %s on broker %d is not being moved from log dir %s to %s.\n", replica.TopicPartition,
				replica.broker, actual.current, targetDir)
		}
	}
	return done, nil
}

// copyRoute lists the brokers that already have a partition's data, and the brokers that will copy it.
type copyRoute struct{ sources, destinations []int32 }

// copyRoutes returns a copyRoute for each partition that is being reassigned (in active), or is about to be
// (in target).
func copyRoutes(target, current *assignment, active reassignments) map[ident.TopicPartition]copyRoute {
	out := map[ident.TopicPartition]copyRoute{}
	without := func(list, other []int32) []int32 {
		return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(other, id) })
	}
	for p, m := range active {
		out[p] = copyRoute{without(m.Replicas, m.AddingReplicas), m.AddingReplicas}
	}
	for p, replicas := range target.replicas {
		m, isActive := out[p]
		if !isActive {
			m.sources = current.replicas[p]
		}
		m.destinations = without(slices.Concat(replicas, without(m.destinations, replicas)), m.sources)
		out[p] = m
	}
	return out
}

// setThrottles applies --throttle and --replica-alter-log-dirs-throttle.
func (r *reassignRun) setThrottles(
	ctx context.Context, target, current *assignment, active reassignments,
) error {
	brokerRate, err := r.Int64("throttle", -1)
	logDirRate, err2 := r.Int64("replica-alter-log-dirs-throttle", -1)
	if err = cmp.Or(err, err2); err != nil || brokerRate < 0 && logDirRate < 0 {
		return err
	}
	fmt.Fprintln(r.Out, "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.")
	if brokerRate >= 0 {
		if err := r.throttleRoutes(ctx, copyRoutes(target, current, active), fmt.Sprint(brokerRate)); err != nil {
			return err
		}
		fmt.Fprintf(r.Out, "The inter-broker throttle limit was set to %d B/s\n", brokerRate)
	}
	if logDirRate >= 0 {
		brokers := map[int32]bool{}
		for replica := range target.explicitLogDirs() {
			brokers[replica.broker] = true
		}
		for _, id := range slices.Sorted(maps.Keys(brokers)) {
			limit := []setting{{keyLogDirRate, fmt.Sprint(logDirRate)}}
			if err := r.alterBrokerConfig(ctx, id, limit, nil); err != nil {
				return err
			}
		}
		fmt.Fprintf(r.Out, "The replica-alter-dir throttle limit was set to %d B/s\n", logDirRate)
	}
	return nil
}

// throttleRoutes limits the copying between the routes' brokers to rate bytes per second. In the topics'
// configs it lists the sources as throttled leader replicas and the destinations as throttled follower
// replicas, and it sets the rate on all of these brokers.
func (r *reassignRun) throttleRoutes(
	ctx context.Context, all map[ident.TopicPartition]copyRoute, rate string,
) error {
	leaders, followers, brokers := map[string][]string{}, map[string][]string{}, map[int32]bool{}
	for p, route := range all {
		leaders[p.Topic] = append(leaders[p.Topic], throttledReplicaList(p, route.sources)...)
		followers[p.Topic] = append(followers[p.Topic], throttledReplicaList(p, route.destinations)...)
		for _, id := range slices.Concat(route.sources, route.destinations) {
			brokers[id] = true
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(leaders)) {
		slices.Sort(leaders[topic])
		slices.Sort(followers[topic])
		err := r.alterTopicConfig(ctx, topic, []setting{
			{keyLeaderReplicas, strings.Join(leaders[topic], ",")},
			{keyFollowerReplicas, strings.Join(followers[topic], ",")},
		}, nil)
		if err != nil {
			return err
		}
	}
	// Skip a broker that is down. It cannot handle the request, and it copies no records that would need a
	// throttle.
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		limits := []setting{{keyLeaderRate, rate}, {keyFollowerRate, rate}}
		if err := r.alterBrokerConfig(ctx, id, limits, nil); err != nil && !kclient.IsBrokerDown(err) {
			return err
		}
	}
	return nil
}

// throttledReplicaList returns the partition:broker entries for a *.throttled.replicas config.
func throttledReplicaList(p ident.TopicPartition, brokers []int32) (out []string) {
	for _, id := range brokers {
		out = append(out, fmt.Sprintf("%d:%d", p.Partition, id))
	}
	return out
}

func (r *reassignRun) alterTopicConfig(
	ctx context.Context, topic string, add []setting, remove []string,
) error {
	if r.zk != nil {
		return r.zk.alterConfig(ctx, znode.Entity{Type: znode.Topics, Name: topic}, add, remove)
	}
	c := &configsRun{Env: r.Env, client: r.Client, controller: r.controller}
	return c.alterResourceConfigs(ctx, entity{kind: "topics", name: topic, hasName: true}, add, remove)
}

func (r *reassignRun) alterBrokerConfig(ctx context.Context, id int32, add []setting, remove []string) error {
	if r.zk != nil {
		return r.zk.alterConfig(ctx, znode.Entity{Type: znode.Brokers, Name: fmt.Sprint(id)}, add, remove)
	}
	c := &configsRun{Env: r.Env, client: r.Client, controller: r.controller}
	return c.alterResourceConfigs(ctx, entity{kind: "brokers", name: fmt.Sprint(id), hasName: true}, add, remove)
}

// clearThrottles removes the throttles from the topics and brokers in target, and from all live brokers. With
// --bootstrap-controller, the controllers take the place of the live brokers.
func (r *reassignRun) clearThrottles(ctx context.Context, target *assignment) error {
	nodes, err := (&configsRun{Env: r.Env, client: r.Client, controller: r.controller}).nodeIDs(ctx)
	if err != nil {
		return err
	}
	return r.clearThrottlesOn(ctx, convertIDs[int32](nodes), target)
}

func (r *reassignRun) clearThrottlesOn(ctx context.Context, nodes []int32, target *assignment) error {
	brokers, topics := map[int32]bool{}, map[string]bool{}
	for _, id := range nodes {
		brokers[id] = true
	}
	for p, replicas := range target.replicas {
		topics[p.Topic] = true
		for _, id := range replicas {
			brokers[id] = true
		}
	}
	ids, names := slices.Sorted(maps.Keys(brokers)), slices.Sorted(maps.Keys(topics))
	fmt.Fprintf(r.Out, "Clearing broker-level throttles on broker%s %s\n", pluralSuffix(len(ids)), cli.JoinIDs(ids))
	// The error for a broker that is down is returned only at the end, so that the other throttles are still
	// removed.
	var unreachable error
	for _, id := range ids {
		err := r.alterBrokerConfig(ctx, id, nil, []string{keyLeaderRate, keyFollowerRate, keyLogDirRate})
		if kclient.IsBrokerDown(err) {
			unreachable = err
		} else if err != nil {
			return err
		}
	}
	fmt.Fprintf(r.Out, "Clearing topic-level throttles on topic%s %s\n", pluralSuffix(len(names)),
		strings.Join(names, ","))
	for _, topic := range names {
		err := r.alterTopicConfig(ctx, topic, nil, []string{keyLeaderReplicas, keyFollowerReplicas})
		if f, ok := errors.AsType[*java.APIError](err); ok && f.Code == int16(kerr.UnknownTopicOrPartition) {
			return &java.APIError{Code: f.Code, Message: fmt.Sprintf("The topic '%s' does not exist.", topic)}
		}
		if err != nil {
			return err
		}
	}
	return unreachable
}
