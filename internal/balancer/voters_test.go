package balancer

import "testing"

func TestAVoterIsRemovedOnlyIfTheOthersKeepAMajority(t *testing.T) {
	q := quorum{leader: 1, voters: []voter{
		{ReplicaID: 1, LastFetchTimestamp: 60_000},
		{ReplicaID: 2, LastFetchTimestamp: 59_000},
		{ReplicaID: 3, LastFetchTimestamp: 1000},
	}}
	for _, c := range []struct {
		remove  []int32
		first   int32
		refused bool
	}{
		{[]int32{2}, 2, true}, {[]int32{1}, 1, true}, {[]int32{3}, 3, false}, {[]int32{2, 3}, 3, false},
	} {
		if v, found, err := q.nextRemoval(c.remove); !found || v.ReplicaID != c.first || (err != nil) != c.refused {
			t.Errorf("removing %v: voter %d, %v, %v", c.remove, v.ReplicaID, found, err)
		}
	}
	if _, found, err := q.nextRemoval([]int32{4}); found || err != nil {
		t.Errorf("removing a plain broker: %v, %v", found, err)
	}
}
