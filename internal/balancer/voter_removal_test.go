package balancer

import (
	"strings"
	"testing"
)

func TestDescribeRemoval_SaysWhatTheQuorumSurvives(t *testing.T) {
	q := quorum{leader: 1}
	for id := range int32(5) {
		q.voters = append(q.voters, voter{ReplicaID: id + 1, LastFetchTimestamp: 60_000})
	}
	q.voters[4].LastFetchTimestamp = 0
	for want, ids := range map[string][]int32{
		"from 5 to 3 and then survives the failure of 1": {4, 5},
		"from 5 to 2 and then survives no failure":       {3, 4, 5},
		"from 5 to 4 and then survives no failure":       {4, 9},
		"no running majority":                            {2, 3, 4},
	} {
		if got := q.describeRemoval(ids); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", ids, got, want)
		}
	}
	if got := q.describeRemoval([]int32{9}); got != "" {
		t.Errorf("for a node without a vote: %q", got)
	}
}
