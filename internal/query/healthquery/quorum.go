package healthquery

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

func describeQuorum(ctx context.Context, controller kmsg.Requestor) ([]health.QuorumMember, error) {
	q, err := kafkaquery.DescribeQuorum(ctx, controller)
	if err != nil {
		return nil, err
	}
	return QuorumMembers(q), nil
}

// leaderClock returns the leader's time in Unix milliseconds, or -1. It reports that as its time of catching
// up.
func leaderClock(q *kafkaquery.Quorum) int64 {
	var now int64 = -1
	for _, v := range q.CurrentVoters {
		now = max(now, v.LastCaughtUpTimestamp)
	}
	return now
}

// QuorumMembers returns a quorum's voters in their order, and then its observers.
func QuorumMembers(q *kafkaquery.Quorum) (members []health.QuorumMember) {
	now := leaderClock(q)
	for i, v := range slices.Concat(q.CurrentVoters, q.Observers) {
		isVoter := i < len(q.CurrentVoters)
		members = append(members, health.QuorumMember{
			ID: meta.NodeID(v.ReplicaID), Directory: v.ReplicaDirectoryID,
			Voter: isVoter, Leader: isVoter && v.ReplicaID == q.LeaderID,
			SinceFetch:    time.Duration(now-v.LastFetchTimestamp) * time.Millisecond,
			SinceCaughtUp: time.Duration(now-v.LastCaughtUpTimestamp) * time.Millisecond,
		})
	}
	return members
}

// AskControllers asks the controllers at these addresses for their reports.
func AskControllers(ctx context.Context, links *Links, addrs map[meta.NodeID]string) []health.Controller {
	links.Retain(func(id meta.NodeID) bool { return addrs[id] != "" })
	controllers := make([]health.Controller, len(addrs))
	var calls sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(addrs)) {
		c := &controllers[i]
		c.ID = id
		calls.Go(func() {
			if a, err := askController(ctx, links.To(id, addrs[id]), Question{}); err != nil {
				c.Failure = reason(err)
			} else {
				c.Report = a.Report
			}
		})
	}
	calls.Wait()
	return controllers
}

// ControllerReport asks one controller for its report. It returns nil if none comes.
func ControllerReport(ctx context.Context, controller kmsg.Requestor) *health.Report {
	a, _ := askController(ctx, controller, Question{})
	return a.Report
}

func askController(ctx context.Context, controller kmsg.Requestor, q Question) (Answer, error) {
	req := kafkaquery.QuorumRequest()
	tags.SetJSON(&req.UnknownTags, tags.Health, q)
	resp, err := req.RequestWith(ctx, controller)
	if err != nil {
		return Answer{}, err
	}
	return answerIn(&resp.UnknownTags), nil
}
