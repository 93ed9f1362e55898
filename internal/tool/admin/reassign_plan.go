package admin

import (
	"cmp"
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
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/layout"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// partition names one partition.
type partition struct {
	topic  string
	number int32
}

func (p partition) String() string { return fmt.Sprintf("%s-%d", p.topic, p.number) }

func (p partition) compare(q partition) int {
	return cmp.Or(strings.Compare(p.topic, q.topic), cmp.Compare(p.number, q.number))
}

func sortedPartitions[V any](m map[partition]V) []partition {
	return slices.SortedFunc(maps.Keys(m), partition.compare)
}

// anyDir leaves it to the broker where a replica lies.
const anyDir = "any"

// assignment is where the replicas of some partitions are, or are to go.
type assignment struct {
	replicas map[partition][]int32
	dirs     map[partition][]string // by position; nil: any
	order    []partition            // as they were given, some perhaps twice
}

// sorted are the partitions in the order in which they are told of.
func (a *assignment) sorted() []partition { return sortedPartitions(a.replicas) }

// String is the assignment in the form that --reassignment-json-file has.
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
		fmt.Fprintf(&b, `{"topic":%s,"partition":%d,"replicas":[%s],"log_dirs":[%s]}`, layout.Quote(p.topic),
			p.number, cli.Commas(a.replicas[p]), strings.Join(dirs, ","))
	}
	b.WriteString(`]}`)
	return b.String()
}

// readAssignment reads --reassignment-json-file.
func (r *reassign) readAssignment() (*assignment, error) {
	file, err := readPlan(r.Err, r.Or("reassignment-json-file", ""))
	if err != nil {
		return nil, err
	}
	file.checkVersion()
	a := &assignment{replicas: map[partition][]int32{}, dirs: map[partition][]string{}}
	for _, e := range file.entries("partitions", "topic", "partition", "replicas", "log_dirs") {
		p, replicas, dirs := file.partition(e), []int32{}, []string(nil)
		for _, id := range file.array(file.field(e, "replicas")) {
			replicas = append(replicas, file.integer(id))
		}
		if list := e.Fields["log_dirs"]; list != nil && list.Text != "null" {
			for _, dir := range file.array(list) {
				dirs = append(dirs, file.text(dir))
			}
			if len(dirs) != len(replicas) {
				file.fail(list, "Size of replicas list [%s] is different from size of log dirs list [%s] for partition %s", join(replicas, ", "), strings.Join(dirs, ", "), p)
			}
		}
		a.order = append(a.order, p)
		a.replicas[p], a.dirs[p] = replicas, dirs
	}
	return a, file.err
}

// check refuses what can't be executed.
func (a *assignment) check() error {
	if len(a.order) == 0 {
		return errors.New("Partition reassignment list cannot be empty")
	}
	for _, p := range a.order {
		if len(a.replicas[p]) == 0 {
			return errors.New("Partition replica list cannot be empty")
		}
	}
	if twice := duplicates(a.order); len(twice) > 0 {
		return fmt.Errorf("Partition reassignment contains duplicate topic partitions: %s", join(twice, ","))
	}
	var bad []string
	for _, p := range a.order {
		if twice := duplicates(a.replicas[p]); len(twice) > 0 {
			bad = append(bad, fmt.Sprintf("%s contains multiple entries for %s", p, join(twice, ", ")))
		}
	}
	if len(bad) > 0 {
		return fmt.Errorf("Partition replica lists may not contain duplicate entries: %s", strings.Join(bad, ". "))
	}
	return nil
}

// duplicates are the elements that a list has more than once, each told once.
func duplicates[T comparable](list []T) (twice []T) {
	count := map[T]int{}
	for _, v := range list {
		if count[v]++; count[v] == 2 {
			twice = append(twice, v)
		}
	}
	return twice
}

func join[T any](list []T, sep string) string {
	words := make([]string, len(list))
	for i, v := range list {
		words[i] = fmt.Sprint(v)
	}
	return strings.Join(words, sep)
}

// current is where the replicas of some topics are now. Topics that aren't there are an error only if must.
func (r *reassign) current(ctx context.Context, topics []string, must bool) (*assignment, error) {
	a := &assignment{replicas: map[partition][]int32{}, dirs: map[partition][]string{}}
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
		name := topics[i]
		if t.Topic != nil {
			name = *t.Topic
		}
		if t.ErrorCode == int16(kerr.UnknownTopicOrPartition) {
			if must {
				return nil, &java.APIError{Code: t.ErrorCode, Message: fmt.Sprintf("Topic %s not found.", name)}
			}
			continue
		}
		if err := java.ErrorFor(t.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			a.replicas[partition{name, p.Partition}] = p.Replicas
		}
	}
	return a, nil
}

// replicaOf is one partition's copy on one broker.
type replicaOf struct {
	partition
	broker int32
}

func (r replicaOf) String() string { return fmt.Sprintf("%s-%d", r.partition, r.broker) }

// whereabouts is a replica's log directory, and the one that it is on its way to.
type whereabouts struct{ now, next string }

// logDirsOf asks the brokers of an assignment for its replicas' log directories. It leaves out the brokers
// that are down, so that partitions can be moved away from them.
func (r *reassign) logDirsOf(ctx context.Context, a *assignment) (map[replicaOf]whereabouts, error) {
	byBroker := map[int32][]partition{}
	for _, p := range a.sorted() {
		for _, id := range a.replicas[p] {
			byBroker[id] = append(byBroker[id], p)
		}
	}
	found := map[replicaOf]whereabouts{}
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		for _, p := range byBroker[id] {
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.topic {
				t := kmsg.NewDescribeLogDirsRequestTopic()
				t.Topic = p.topic
				req.Topics = append(req.Topics, t)
			}
			t := &req.Topics[len(req.Topics)-1]
			t.Partitions = append(t.Partitions, p.number)
		}
		resp, err := req.RequestWith(ctx, kclient.Broker{Client: r.Client, ID: id})
		if kclient.IsDown(err) {
			continue
		}
		if err == nil {
			err = java.ErrorFor(resp.ErrorCode, nil)
		}
		if err != nil {
			return nil, err
		}
		for i := range resp.Dirs {
			noteLogDir(found, id, &resp.Dirs[i])
		}
	}
	return found, nil
}

func noteLogDir(found map[replicaOf]whereabouts, id int32, d *kmsg.DescribeLogDirsResponseDir) {
	for _, t := range d.Topics {
		for _, p := range t.Partitions {
			at := replicaOf{partition{t.Topic, p.Partition}, id}
			w := found[at]
			if p.IsFuture {
				w.next = d.Dir
			} else {
				w.now = d.Dir
			}
			found[at] = w
		}
	}
}

// locate enters the replicas' log directories in an assignment.
func (r *reassign) locate(ctx context.Context, a *assignment) error {
	found, err := r.logDirsOf(ctx, a)
	if err != nil {
		return err
	}
	for p, replicas := range a.replicas {
		a.dirs[p] = make([]string, len(replicas))
		for i, id := range replicas {
			if a.dirs[p][i] = found[replicaOf{p, id}].now; a.dirs[p][i] == "" {
				a.dirs[p][i] = anyDir
			}
		}
	}
	return nil
}

// generate proposes an assignment.
func (r *reassign) generate(ctx context.Context) error {
	ids, topics, err := r.generateArgs()
	if err != nil {
		return err
	}
	now, err := r.current(ctx, topics, true)
	if err != nil {
		return err
	}
	if err := r.locate(ctx, now); err != nil {
		return err
	}
	brokers, err := r.racks(ctx, ids)
	if err != nil {
		return err
	}
	return r.propose(now, brokers)
}

// propose prints an assignment, and one that spreads the same partitions over the brokers.
func (r *reassign) propose(now *assignment, brokers []*meta.Broker) error {
	next := &assignment{replicas: map[partition][]int32{}}
	for list := now.sorted(); len(list) > 0; {
		n := 0
		for n < len(list) && list[n].topic == list[0].topic {
			n++
		}
		random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
		placed, f := meta.Spread(random, brokers, n, len(now.replicas[list[0]]))
		if !f.OK() {
			return errors.New(f.Message)
		}
		for i, p := range list[:n] {
			for _, id := range placed[i] {
				next.replicas[p] = append(next.replicas[p], int32(id))
			}
		}
		list = list[n:]
	}
	fmt.Fprintf(r.Out, "Current partition replica assignment\n%s\n\n", now)
	fmt.Fprintf(r.Out, "Proposed partition reassignment configuration\n%s\n", next)
	return nil
}

func (r *reassign) generateArgs() (ids []int32, topics []string, err error) {
	for word := range strings.SplitSeq(r.Or("broker-list", ""), ",") {
		id, err := strconv.ParseInt(word, 10, 32)
		if err != nil {
			return nil, nil, fmt.Errorf("For input string: \"%s\"", word)
		}
		ids = append(ids, int32(id))
	}
	if twice := duplicates(ids); len(twice) > 0 {
		return nil, nil, fmt.Errorf("Broker list contains duplicate entries: [%s]", join(twice, ", "))
	}
	file, err := readPlan(r.Err, r.Or("topics-to-move-json-file", ""))
	if err != nil {
		return nil, nil, err
	}
	file.checkVersion()
	for _, e := range file.entries("topics", "topic") {
		topics = append(topics, file.text(file.field(e, "topic")))
	}
	if file.err != nil {
		return nil, nil, file.err
	}
	if twice := duplicates(topics); len(twice) > 0 {
		return nil, nil, fmt.Errorf("List of topics to reassign contains duplicate entries: [%s]",
			join(twice, ", "))
	}
	return ids, topics, nil
}

var errMissingRacks = errors.New("Not all brokers have rack information. " +
	"Add --disable-rack-aware in command line to make replica assignment without rack information.")

// racks are the brokers of --broker-list that there are, with their racks unless those don't matter.
func (r *reassign) racks(ctx context.Context, ids []int32) ([]*meta.Broker, error) {
	nodes, err := kclient.ClusterNodes(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	var brokers []*meta.Broker
	named := 0
	for _, n := range nodes.Brokers {
		if !slices.Contains(ids, n.NodeID) {
			continue
		}
		b := &meta.Broker{ID: meta.NodeID(n.NodeID)}
		if n.Rack != nil && !r.Has("disable-rack-aware") {
			b.Rack = *n.Rack
			named++
		}
		brokers = append(brokers, b)
	}
	if named > 0 && named < len(brokers) {
		return nil, errMissingRacks
	}
	return brokers, nil
}
