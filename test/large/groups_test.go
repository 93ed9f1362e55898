//go:build processes

package large

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
)

const (
	groupPrefix     = "billing-"
	membersPerGroup = 2

	// A group without members commits about every 100 s. After five minutes, the doctor would call it stuck.
	groupsPerCommitter = 50
	commitPause        = 2 * time.Second
)

// offsets has an offset for each partition of a topic. Zero stands for none, because no group commits it.
type offsets [partitionsPerTopic]int64

// group reads one topic.
type group struct {
	name, topic string

	mu        sync.Mutex
	committed offsets // the highest that were acknowledged
}

func (g *group) acknowledge(commit offsets) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for index, offset := range commit {
		g.committed[index] = max(g.committed[index], offset)
	}
}

func (g *group) acknowledged() offsets {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.committed
}

// shortfalls names the partitions whose offsets are below the wanted ones.
func (g *group) shortfalls(got, want offsets) (faults []string) {
	for index := range want {
		if got[index] < want[index] {
			faults = append(faults, fmt.Sprintf("%s is at %d in %s-%d, want at least %d",
				g.name, got[index], g.topic, index, want[index]))
		}
	}
	return faults
}

// groups is all groups, and their clients.
type groups struct {
	all, live []*group
	producer  *producer
	admin     *kadm.Client        // commits for the groups without members
	losses    operator.Complaints // of acknowledged offsets
	failures  operator.Complaints // of requests. A consumer must expect these when its coordinator moves.
}

func (c *cluster) startGroups() *groups {
	gs := &groups{producer: c.producer, admin: c.newAdmin(shopLogin)}
	for i, topic := range c.topicNames() {
		gs.all = append(gs.all, &group{name: fmt.Sprintf("%s%04d", groupPrefix, i), topic: topic})
	}
	gs.live = gs.all[:c.liveGroups]
	for piece := range slices.Chunk(gs.all[c.liveGroups:], groupsPerCommitter) {
		c.Await(func() error { return launch.Each(piece, func(g *group) error { return gs.commit(c.Ctx, g) }) })
		c.inBackground(func(ctx context.Context) { gs.keepCommitting(ctx, piece) })
	}
	for i, g := range gs.live {
		options := []kgo.Opt{
			kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		}
		if i%2 == 1 {
			options = append(options, kgo.ServerSideBalancer())
		}
		for range membersPerGroup {
			client := c.newClient(c.T.Context(), shopLogin, options...)
			c.inBackground(func(ctx context.Context) { gs.consume(ctx, g, client) })
		}
	}
	return gs
}

// keepCommitting checks a group's offsets before each commit, which would hide a loss.
func (gs *groups) keepCommitting(ctx context.Context, piece []*group) {
	for turn := 0; clock.Sleep(ctx.Done(), commitPause); turn++ {
		g := piece[turn%len(piece)]
		err := gs.findLosses(ctx, g)
		if err == nil {
			err = gs.commit(ctx, g)
		}
		complain(ctx, &gs.failures, g.name, err)
	}
}

// commit moves a group without members to the end of its topic.
func (gs *groups) commit(ctx context.Context, g *group) error {
	ends := gs.producer.ends(g.topic)
	var request kadm.Offsets
	for index, end := range ends {
		request.AddOffset(g.topic, int32(index), end, -1)
	}
	if err := gs.admin.CommitAllOffsets(ctx, g.name, request); err != nil {
		return fmt.Errorf("committing for %s: %w", g.name, err)
	}
	g.acknowledge(ends)
	return nil
}

// consume is one member, which commits whatever it has received.
func (gs *groups) consume(ctx context.Context, g *group, client *kgo.Client) {
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		complain(ctx, &gs.failures, g.name+" polls", fetches.Err())
		records := fetches.Records()
		err := client.CommitRecords(ctx, records...)
		complain(ctx, &gs.failures, g.name+" commits", err)
		if err == nil {
			var commit offsets
			for _, r := range records {
				commit[r.Partition] = r.Offset + 1
			}
			g.acknowledge(commit)
		}
		client.AllowRebalance()
		clock.Sleep(ctx.Done(), time.Second)
	}
}

// findLosses adds to gs.losses the groups whose offsets are below the acknowledged ones. An error means that it
// could not fetch them.
func (gs *groups) findLosses(ctx context.Context, piece ...*group) error {
	var names []string
	var want []offsets
	for _, g := range piece {
		names = append(names, g.name)
		want = append(want, g.acknowledged())
	}
	responses := gs.admin.FetchManyOffsets(ctx, names...)
	for i, g := range piece {
		response := responses[g.name]
		if err := errors.Join(response.Err, response.Fetched.Error()); err != nil {
			return fmt.Errorf("fetching the offsets of %s: %w", g.name, err)
		}
		var got offsets
		for index, stored := range response.Fetched[g.topic] {
			got[index] = stored.At
		}
		gs.losses.Add("lost", operator.Summarize(g.shortfalls(got, want[i])))
	}
	return nil
}

// catchUp returns a check that passes once the members have committed all records that are acknowledged now.
func (gs *groups) catchUp() func() error {
	var want []offsets
	for _, g := range gs.live {
		want = append(want, gs.producer.ends(g.topic))
	}
	return func() error {
		var faults []string
		for i, g := range gs.live {
			faults = append(faults, g.shortfalls(g.acknowledged(), want[i])...)
		}
		return operator.Summarize(faults)
	}
}

// checkListed passes if the cluster has all groups, and those with members are stable in both protocols.
func (gs *groups) checkListed(ctx context.Context) error {
	all, errAll := gs.admin.ListGroups(ctx)
	classic, errClassic := gs.admin.ListGroupsByType(ctx, []string{"classic"}, "Stable")
	consumer, errConsumer := gs.admin.ListGroupsByType(ctx, []string{"consumer"}, "Stable")
	if err := errors.Join(errAll, errClassic, errConsumer); err != nil {
		return fmt.Errorf("listing the groups: %w", err)
	}
	got := [...]int{len(all), len(classic), len(consumer)}
	want := [...]int{len(gs.all), len(gs.live) / 2, len(gs.live) / 2}
	if got != want {
		return fmt.Errorf("all groups, the stable classic and the stable consumer groups are %v, want %v", got, want)
	}
	return nil
}
