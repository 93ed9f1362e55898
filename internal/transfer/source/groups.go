package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/printable"
)

const (
	// groupsPerRoundTrip bounds the groups whose offsets are awaited from one broker.
	groupsPerRoundTrip = 250
	// OffsetFetch takes several groups since version 8 (Kafka 3.0), and names its topics until version 9.
	severalGroupsSince = 8
	offsetNamesUntil   = 9
)

// Groups returns the wanted groups, or all if wanted is nil, with their committed offsets, sorted by name.
// Groups and topics that the client may not describe are left out, as are share groups.
//
// Beside an error, it returns what it could read. An offset that an open transaction is about to replace is
// left out, with the error kerr.UnstableOffsetCommit if nothing else has failed.
func Groups(ctx context.Context, client *kgo.Client, wanted func(group string) bool) ([]mirror.Group, error) {
	return (&groupListing{wanted: wanted, requireStable: true}).read(ctx, client)
}

// GroupsSoFar is like Groups, but also returns the committed offsets that open transactions are about to
// replace. A busy exactly-once application may never have others.
func GroupsSoFar(ctx context.Context, client *kgo.Client, wanted func(string) bool) ([]mirror.Group, error) {
	return (&groupListing{wanted: wanted}).read(ctx, client)
}

// GroupsWithoutOffsets returns those of the groups whose coordinators confirm that they have no offset. It
// leaves out the groups that the client may not describe.
func GroupsWithoutOffsets(ctx context.Context, client *kgo.Client, groups []string,
) (empty []string, failure error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	fail := func(err error) {
		if err != nil && !isDenied(err) {
			failure = fmt.Errorf("look for groups that are no longer listed: %w", err)
		}
	}
	for some := range slices.Chunk(groups, groupsPerRoundTrip) {
		req := kmsg.NewPtrOffsetFetchRequest()
		for _, name := range some {
			req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
		}
		for _, shard := range client.RequestSharded(ctx, req) {
			if shard.Err != nil {
				fail(shard.Err)
				continue
			}
			for _, g := range shard.Resp.(*kmsg.OffsetFetchResponse).Groups {
				if err := kerr.ErrorForCode(g.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
					fail(err)
				} else if len(g.Topics) == 0 {
					empty = append(empty, g.Group)
				}
			}
		}
	}
	return empty, failure
}

func (l *groupListing) read(ctx context.Context, client *kgo.Client) ([]mirror.Group, error) {
	l.groups, l.complete = map[string]mirror.Group{}, map[string]bool{}
	err := retryBriefly(ctx, func() error { return l.readCluster(ctx, client) })
	byName := func(a, b mirror.Group) int { return cmp.Compare(a.Name, b.Name) }
	return slices.SortedFunc(maps.Values(l.groups), byName), err
}

// groupListing collects groups from all brokers, over several attempts.
type groupListing struct {
	requireStable bool
	share         bool // It reads the share groups, instead of all others.

	mu       sync.Mutex
	wanted   func(string) bool
	groups   map[string]mirror.Group
	complete map[string]bool
	listed   map[string]int // by how many brokers, in this attempt
	failure  error          // of this attempt
}

// readCluster asks each broker for the groups that it coordinates. No broker lists a group whose coordinator
// is missing or moving, so the coordinators are checked too, as far as the client may see them.
func (l *groupListing) readCluster(ctx context.Context, client *kgo.Client) error {
	l.failure, l.listed = nil, map[string]int{}
	offsetsTopic := []string{"__consumer_offsets"}
	before, err := loadMetadata(ctx, client, offsetsTopic)
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	for id := range before.addresses {
		wg.Go(func() {
			if err := l.readBroker(ctx, client.Broker(int(id))); err != nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.fail(fmt.Errorf("read the groups of broker %d: %w", id, err))
			}
		})
	}
	wg.Wait()
	for name, brokers := range l.listed {
		if brokers > 1 { // One of them has been deposed, and its offsets are old.
			l.fail(fmt.Errorf("%d brokers claim to coordinate the group %s", brokers, printable.Name(name)))
			delete(l.groups, name)
			delete(l.complete, name)
		}
	}
	after, err := loadMetadata(ctx, client, offsetsTopic)
	if err != nil {
		return err
	}
	if !maps.Equal(before.leaders, after.leaders) || !maps.Equal(before.addresses, after.addresses) {
		l.fail(errors.New("the coordinators changed while their groups were read"))
	}
	for p := range after.leaders {
		if _, err := after.leaderOf(p); err != nil {
			l.fail(fmt.Errorf("read the groups of %s: %w", p, err))
		}
	}
	return l.failure
}

// fail keeps the first error, but prefers any other to an unstable offset, which is ordinary.
func (l *groupListing) fail(err error) {
	if l.failure == nil || errors.Is(l.failure, kerr.UnstableOffsetCommit) {
		l.failure = err
	}
}

func (l *groupListing) readBroker(ctx context.Context, to kmsg.Requestor) error {
	req := kmsg.NewPtrListGroupsRequest()
	fetch := func(ctx context.Context, names []string) ([]kmsg.OffsetFetchResponseGroup, error) {
		return broker{to, offsetNamesUntil}.fetchOffsets(ctx, names, l.requireStable)
	}
	if l.share {
		req.TypesFilter, fetch = []string{"share"}, broker{to: to}.fetchShareOffsets
	}
	listed, err := req.RequestWith(ctx, broker{to: to})
	if err != nil {
		return err
	}
	states := l.selectGroups(listed.Groups)
	for names := range slices.Chunk(slices.Sorted(maps.Keys(states)), groupsPerRoundTrip) {
		answers, err := fetch(ctx, names)
		if err != nil {
			return err
		}
		for _, answer := range answers {
			l.add(answer, states[answer.Group])
		}
	}
	return kerr.ErrorForCode(listed.ErrorCode)
}

// selectGroups returns the states of the listed groups whose offsets are still needed.
func (l *groupListing) selectGroups(listed []kmsg.ListGroupsResponseGroup) map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	states := map[string]string{}
	for _, g := range listed {
		if isShareGroup(g) != l.share || l.wanted != nil && !l.wanted(g.Group) {
			continue
		}
		l.listed[g.Group]++
		if !l.complete[g.Group] {
			states[g.Group] = g.GroupState
		}
	}
	return states
}

func (l *groupListing) add(answer kmsg.OffsetFetchResponseGroup, state string) {
	failure := kerr.ErrorForCode(answer.ErrorCode)
	if isDenied(failure) || errors.Is(failure, kerr.GroupIDNotFound) {
		return
	}
	group := mirror.Group{Name: answer.Group, State: state}
	for _, t := range answer.Topics {
		for _, p := range t.Partitions {
			switch err := kerr.ErrorForCode(p.ErrorCode); {
			case err != nil && !isDenied(err):
				failure = err
			case err == nil && (p.Offset >= 0 || l.share):
				group.Offsets = append(group.Offsets, mirror.GroupOffset{
					Partition: ident.TopicPartition{Topic: t.Topic, Partition: p.Partition},
					Offset:    p.Offset, Metadata: *cmp.Or(p.Metadata, new("")),
				})
			}
		}
	}
	slices.SortFunc(group.Offsets, func(a, b mirror.GroupOffset) int { return a.Partition.Compare(b.Partition) })

	l.mu.Lock()
	defer l.mu.Unlock()
	if answer.ErrorCode == 0 {
		l.groups[group.Name] = group
	}
	l.complete[group.Name] = failure == nil
	if failure != nil {
		l.fail(fmt.Errorf("read the offsets of the group %s: %w", printable.Name(group.Name), failure))
	}
}

// fetchOffsets reads the offsets of one or more groups. An older broker answers only for the first
// group, and then gets pipelined requests for the others.
func (b broker) fetchOffsets(ctx context.Context, groups []string, requireStable bool,
) ([]kmsg.OffsetFetchResponseGroup, error) {
	req := &kmsg.OffsetFetchRequest{Group: groups[0], RequireStable: requireStable}
	for _, name := range groups {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
	}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	if resp.Version >= severalGroupsSince {
		return resp.Groups, nil
	}
	first := kmsg.OffsetFetchResponseGroup{Group: groups[0], ErrorCode: resp.ErrorCode}
	for _, t := range resp.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
		}
		first.Topics = append(first.Topics, topic)
	}
	others := make([][]kmsg.OffsetFetchResponseGroup, len(groups)-1)
	errs := make([]error, len(others))
	var wg sync.WaitGroup
	for i, name := range groups[1:] {
		wg.Go(func() { others[i], errs[i] = b.fetchOffsets(ctx, []string{name}, requireStable) })
	}
	wg.Wait()
	return append(slices.Concat(others...), first), cmp.Or(errs...)
}
