package raft

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Progress is what the leader knows of one member's log.
type Progress struct {
	ID       int
	IsVoter  bool
	IsLeader bool

	MatchIndex uint64    // the member has the leader's log up to this index; 0 if that is not known
	Lag        uint64    // how many of the leader's entries follow MatchIndex
	LastFetch  time.Time // when it last asked this leader for entries, by the leader's clock; zero if never
}

// Progress asks the leader how far each member has replicated the log. It lists, in order of ID, all voters
// and the non-voters that have fetched entries in the last five minutes. A member that has lost its folder
// appears twice: as the voter that it was, and as a non-voter.
func (n *Node) Progress(ctx context.Context) ([]Progress, error) {
	resp, _, err := n.callLeader(ctx, request{Op: opProgress})
	if err != nil {
		return nil, fmt.Errorf("raft: progress: %w", err)
	}
	return resp.Progress, nil
}

// describeProgress answers on the leader.
func (n *Node) describeProgress(ctx context.Context) response {
	resp, err := n.quorum.Load().Call(ctx, kraft.DescribeRequest{})
	d, _ := resp.(*kraft.DescribeResponse)
	if err != nil || d.Error != kerr.None {
		return failure(retriable, "the leader has changed or is overloaded")
	}
	var members []Progress
	var lastIndex uint64
	for i, r := range slices.Concat(d.Voters, d.Observers) {
		p := Progress{
			ID: int(r.ID), IsVoter: i < len(d.Voters), IsLeader: int(r.ID) == n.cfg.ID,
			MatchIndex: lastBefore(int64(r.End)),
		}
		if r.LastFetch >= 0 {
			p.LastFetch = time.UnixMilli(r.LastFetch)
		}
		lastIndex = max(lastIndex, p.MatchIndex)
		members = append(members, p)
	}
	for i := range members {
		members[i].Lag = lastIndex - members[i].MatchIndex
	}
	slices.SortStableFunc(members, func(a, b Progress) int { return cmp.Compare(a.ID, b.ID) })
	return response{Outcome: succeeded, Progress: members}
}
