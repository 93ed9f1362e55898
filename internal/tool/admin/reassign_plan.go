package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/layout"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func sortedPartitions[V any](m map[ident.TopicPartition]V) []ident.TopicPartition {
	return slices.SortedFunc(maps.Keys(m), ident.TopicPartition.Compare)
}

// anyDir, in place of a log directory, lets the broker choose one.
const anyDir = "any"

// assignment is the current or the target placement of some partitions' replicas.
type assignment struct {
	replicas  map[ident.TopicPartition][]int32
	dirs      map[ident.TopicPartition][]string // parallel to replicas; nil means anyDir for all
	fileOrder []ident.TopicPartition            // the partitions in file order, including duplicates
}

// sorted returns the partitions, sorted by topic and number.
func (a *assignment) sorted() []ident.TopicPartition { return sortedPartitions(a.replicas) }

// String returns the assignment in the format of --reassignment-json-file.
func (a *assignment) String() string {
	var b strings.Builder
	b.WriteString(`{"version":1,"partitions":[`)
	for i, p := range a.sorted() {
		if i > 0 {
			b.WriteByte(',')
		}
		dirs := make([]string, len(a.replicas[p]))
		for j := range dirs {
			dirs[j] = layout.Quote(anyDir)
			if j < len(a.dirs[p]) {
				dirs[j] = layout.Quote(a.dirs[p][j])
			}
		}
		fmt.Fprintf(&b, `{"topic":%s,"partition":%d,"replicas":[%s],"log_dirs":[%s]}`, layout.Quote(p.Topic),
			p.Partition, cli.JoinIDs(a.replicas[p]), strings.Join(dirs, ","))
	}
	b.WriteString(`]}`)
	return b.String()
}

// readAssignment reads --reassignment-json-file.
func (r *reassignRun) readAssignment() (*assignment, error) {
	file, err := readPlanFile(r.Err, r.ValueOr("reassignment-json-file", ""))
	if err != nil {
		return nil, err
	}
	file.checkVersion()
	a := &assignment{replicas: map[ident.TopicPartition][]int32{}, dirs: map[ident.TopicPartition][]string{}}
	for _, e := range file.entries("partitions", "topic", "partition", "replicas", "log_dirs") {
		p, replicas, dirs := file.asPartition(e), []int32{}, []string(nil)
		for _, id := range file.asArray(file.requiredField(e, "replicas")) {
			replicas = append(replicas, file.asInt32(id))
		}
		if list := e.Fields["log_dirs"]; list != nil && list.Text != "null" {
			for _, dir := range file.asArray(list) {
				dirs = append(dirs, file.asString(dir))
			}
			if len(dirs) != len(replicas) {
				file.fail(list, "Size of replicas list [%s] is different from size of log dirs list [%s] for partition %s", cli.Join(replicas, ", "), strings.Join(dirs, ", "), p)
			}
		}
		a.fileOrder = append(a.fileOrder, p)
		a.replicas[p], a.dirs[p] = replicas, dirs
	}
	return a, file.err
}

// validate returns an error if the assignment is empty, or has empty replica lists or duplicates.
func (a *assignment) validate() error {
	if len(a.fileOrder) == 0 {
		return errors.New("Partition reassignment list cannot be empty")
	}
	for _, p := range a.fileOrder {
		if len(a.replicas[p]) == 0 {
			return errors.New("Partition replica list cannot be empty")
		}
	}
	if dups := duplicates(a.fileOrder); len(dups) > 0 {
		return fmt.Errorf("Partition reassignment contains duplicate topic partitions: %s", cli.Join(dups, ","))
	}
	var bad []string
	for _, p := range a.fileOrder {
		if dups := duplicates(a.replicas[p]); len(dups) > 0 {
			bad = append(bad, fmt.Sprintf("%s contains multiple entries for %s", p, cli.Join(dups, ", ")))
		}
	}
	if len(bad) > 0 {
		return fmt.Errorf("Partition replica lists may not contain duplicate entries: %s", strings.Join(bad, ". "))
	}
	return nil
}

// duplicates returns each element that occurs more than once in list.
func duplicates[T comparable](list []T) (dups []T) {
	count := map[T]int{}
	for _, v := range list {
		count[v]++
		if count[v] == 2 {
			dups = append(dups, v)
		}
	}
	return dups
}

// currentAssignment returns the current replicas of the topics' partitions. An unknown topic is an error if
// mustExist is set, and is skipped otherwise.
func (r *reassignRun) currentAssignment(
	ctx context.Context, topics []string, mustExist bool,
) (*assignment, error) {
	a := &assignment{replicas: map[ident.TopicPartition][]int32{}, dirs: map[ident.TopicPartition][]string{}}
	if len(topics) == 0 {
		return a, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = new(name)
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		name := nullable.ValueOr(t.Topic, topics[i])
		if t.ErrorCode == int16(kerr.UnknownTopicOrPartition) {
			if mustExist {
				return nil, &java.APIError{Code: t.ErrorCode, Message: fmt.Sprintf("Topic %s not found.", name)}
			}
			continue
		}
		if err := java.ErrorFor(t.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			a.replicas[ident.TopicPartition{Topic: name, Partition: p.Partition}] = p.Replicas
		}
	}
	return a, nil
}

// replicaID identifies one partition's replica on one broker.
type replicaID struct {
	ident.TopicPartition
	broker int32
}

func (r replicaID) String() string { return fmt.Sprintf("%s-%d", r.TopicPartition, r.broker) }

// replicaDirs holds a replica's current log directory and, during a move, its future one.
type replicaDirs struct{ current, future string }

// describeReplicaDirs asks the brokers of an assignment for the log directories of its replicas. It skips
// brokers that are down, so that partitions can be moved away from them.
func (r *reassignRun) describeReplicaDirs(
	ctx context.Context, a *assignment,
) (map[replicaID]replicaDirs, error) {
	byBroker := map[int32][]ident.TopicPartition{}
	for _, p := range a.sorted() {
		for _, id := range a.replicas[p] {
			byBroker[id] = append(byBroker[id], p)
		}
	}
	found := map[replicaID]replicaDirs{}
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		for _, p := range byBroker[id] {
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
				t := kmsg.NewDescribeLogDirsRequestTopic()
				t.Topic = p.Topic
				req.Topics = append(req.Topics, t)
			}
			t := &req.Topics[len(req.Topics)-1]
			t.Partitions = append(t.Partitions, p.Partition)
		}
		resp, err := req.RequestWith(ctx, kclient.Broker{Client: r.Client, ID: id})
		if kclient.IsBrokerDown(err) {
			continue
		}
		if err == nil {
			err = java.ErrorFor(resp.ErrorCode, nil)
		}
		if err != nil {
			return nil, err
		}
		for i := range resp.Dirs {
			addReplicaDirs(found, id, &resp.Dirs[i])
		}
	}
	return found, nil
}

func addReplicaDirs(found map[replicaID]replicaDirs, id int32, d *kmsg.DescribeLogDirsResponseDir) {
	for _, t := range d.Topics {
		for _, p := range t.Partitions {
			replica := replicaID{ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, id}
			dirs := found[replica]
			if p.IsFuture {
				dirs.future = d.Dir
			} else {
				dirs.current = d.Dir
			}
			found[replica] = dirs
		}
	}
}

// fillLogDirs sets a.dirs to the replicas' current log directories.
func (r *reassignRun) fillLogDirs(ctx context.Context, a *assignment) error {
	found, err := r.describeReplicaDirs(ctx, a)
	if err != nil {
		return err
	}
	for p, replicas := range a.replicas {
		a.dirs[p] = make([]string, len(replicas))
		for i, id := range replicas {
			a.dirs[p][i] = found[replicaID{p, id}].current
			if a.dirs[p][i] == "" {
				a.dirs[p][i] = anyDir
			}
		}
	}
	return nil
}

// generate implements --generate.
func (r *reassignRun) generate(ctx context.Context) error {
	ids, topics, err := r.parseGenerateArgs()
	if err != nil {
		return err
	}
	current, err := r.currentAssignment(ctx, topics, true)
	if err != nil {
		return err
	}
	if err := r.fillLogDirs(ctx, current); err != nil {
		return err
	}
	brokers, err := r.brokersWithRacks(ctx, ids)
	if err != nil {
		return err
	}
	return r.printProposal(current, brokers)
}

// printProposal prints the current assignment, and a new one that spreads its partitions over the brokers.
func (r *reassignRun) printProposal(current *assignment, brokers []*meta.Broker) error {
	proposed := &assignment{replicas: map[ident.TopicPartition][]int32{}}
	// Each iteration places the replicas of one topic, whose partitions are the first n elements of list.
	for list := current.sorted(); len(list) > 0; {
		n := 0
		for n < len(list) && list[n].Topic == list[0].Topic {
			n++
		}
		random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
		placed, failure := meta.PlaceReplicas(random, brokers, n, len(current.replicas[list[0]]))
		if !failure.OK() {
			return errors.New(failure.Message)
		}
		for i, p := range list[:n] {
			for _, id := range placed[i] {
				proposed.replicas[p] = append(proposed.replicas[p], int32(id))
			}
		}
		list = list[n:]
	}
	fmt.Fprintf(r.Out, "Current partition replica assignment\n%s\n\n", current)
	fmt.Fprintf(r.Out, "Proposed partition reassignment configuration\n%s\n", proposed)
	return nil
}

func (r *reassignRun) parseGenerateArgs() (ids []int32, topics []string, err error) {
	for word := range strings.SplitSeq(r.ValueOr("broker-list", ""), ",") {
		id, err := strconv.ParseInt(word, 10, 32)
		if err != nil {
			return nil, nil, fmt.Errorf("For input string: \"%s\"", word)
		}
		ids = append(ids, int32(id))
	}
	if dups := duplicates(ids); len(dups) > 0 {
		return nil, nil, fmt.Errorf("Broker list contains duplicate entries: [%s]", cli.Join(dups, ", "))
	}
	file, err := readPlanFile(r.Err, r.ValueOr("topics-to-move-json-file", ""))
	if err != nil {
		return nil, nil, err
	}
	file.checkVersion()
	for _, e := range file.entries("topics", "topic") {
		topics = append(topics, file.asString(file.requiredField(e, "topic")))
	}
	if file.err != nil {
		return nil, nil, file.err
	}
	if dups := duplicates(topics); len(dups) > 0 {
		return nil, nil, fmt.Errorf("List of topics to reassign contains duplicate entries: [%s]",
			cli.Join(dups, ", "))
	}
	return ids, topics, nil
}

var errMissingRacks = errors.New("Not all brokers have rack information. " +
	"Add --disable-rack-aware in command line to make replica assignment without rack information.")

// brokersWithRacks returns the live brokers among ids, with their racks unless --disable-rack-aware is given.
// It fails if only some of them have a rack.
func (r *reassignRun) brokersWithRacks(ctx context.Context, ids []int32) ([]*meta.Broker, error) {
	nodes, err := kclient.ClusterNodes(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	var brokers []*meta.Broker
	withRack := 0
	for _, n := range nodes.Brokers {
		if !slices.Contains(ids, n.NodeID) {
			continue
		}
		b := &meta.Broker{ID: meta.NodeID(n.NodeID)}
		if n.Rack != nil && !r.Has("disable-rack-aware") {
			b.Rack = *n.Rack
			withRack++
		}
		brokers = append(brokers, b)
	}
	if withRack > 0 && withRack < len(brokers) {
		return nil, errMissingRacks
	}
	return brokers, nil
}
