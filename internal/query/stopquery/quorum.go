package stopquery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/canstop"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

const (
	// parkedFetchTime exceeds the 500 ms for which a leader holds a fetch. Apache's leader records the fetch
	// again when it answers, even if the sender has died meanwhile.
	parkedFetchTime = 700 * time.Millisecond
	// The quorum is described repeatedly until all members have fetched, but at most maxQuorumPolls times.
	quorumPollInterval = 250 * time.Millisecond
	maxQuorumPolls     = 10
)

// AskQuorum decides whether a controller without the broker role can stop. reports holds what the other
// controllers say of themselves.
func AskQuorum(
	ctx context.Context, leader kmsg.Requestor, reports health.ControlPlane, node int32,
) canstop.Verdict {
	q, err := observeQuorum(ctx, leader, healthquery.Answer{ControlPlane: reports}, nil)
	if err != nil {
		return unknown(int64(node), err)
	}
	return q.Decide(int64(node))
}

// observeQuorum watches which of the voters and the brokers fetch the metadata from now on.
func observeQuorum(
	ctx context.Context, leader kmsg.Requestor, reports healthquery.Answer, brokers []int32,
) (q *canstop.Quorum, err error) {
	first, err := kafkaquery.DescribeQuorum(ctx, leader)
	if err != nil {
		return nil, fmt.Errorf("describing the quorum: %w", err)
	}
	awaited := slices.Clone(brokers)
	for _, v := range first.CurrentVoters {
		awaited = append(awaited, v.ReplicaID)
	}
	for range maxQuorumPolls {
		clock.Sleep(ctx.Done(), quorumPollInterval)
		last, err := kafkaquery.DescribeQuorum(ctx, leader)
		if err != nil {
			return nil, fmt.Errorf("describing the quorum: %w", err)
		}
		if last.LeaderEpoch != first.LeaderEpoch || first.HighWatermark < 0 {
			return nil, errors.New("the quorum is changing its leader")
		}
		q = progressBetween(first, last)
		if !slices.ContainsFunc(awaited, func(id int32) bool { return !q.Current[int64(id)] }) {
			break
		}
	}
	for _, c := range append(reports.Controllers, health.Controller{Report: reports.Report}) {
		if c.Report != nil && c.Report.NotReady != "" {
			q.NotReady[c.Report.ID] = true
		}
	}
	return q, nil
}

// progressBetween compares two descriptions by one leader. A member is current if it has sent a new fetch
// since the first, and has all that was committed then. Only the leader's clock is used.
func progressBetween(first, last *kafkaquery.Quorum) *canstop.Quorum {
	var began int64
	for _, v := range first.CurrentVoters {
		began = max(began, v.LastCaughtUpTimestamp) // The leader gives the present time for itself.
	}
	q := &canstop.Quorum{Current: map[int64]bool{}, NotReady: map[int64]bool{}}
	for i, m := range slices.Concat(last.CurrentVoters, last.Observers) {
		id, isObserver := int64(m.ReplicaID), i >= len(last.CurrentVoters)
		if isObserver && q.Membership.IsVoter(id) {
			continue // The node has a new disk, with which it cannot vote.
		}
		q.Membership.Members = append(q.Membership.Members, zab.Member{ID: id, Observer: isObserver, Weight: 1})
		hasFetched := m.LastFetchTimestamp > began+parkedFetchTime.Milliseconds()
		if m.ReplicaID == last.LeaderID || hasFetched && m.LogEndOffset >= first.HighWatermark {
			q.Current[id] = true
		}
	}
	return q
}
