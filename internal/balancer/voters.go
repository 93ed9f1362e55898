package balancer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxVoterSilence is how far a voter's last fetch may lie behind the leader's clock for it to count as alive.
const maxVoterSilence = 5 * time.Second

type voter = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorum is the metadata quorum. In ZooKeeper mode it has no voters.
type quorum struct {
	leader int32
	voters []voter
}

func (b *Balancer) readQuorum(ctx context.Context) (q quorum, err error) {
	if served, err := b.serves(ctx, kmsg.DescribeQuorum); err != nil || !served {
		return q, err
	}
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}
	resp, err := ask[*kmsg.DescribeQuorumResponse](ctx, b, b.reader, req)
	if err != nil {
		return q, err
	}
	code := resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			q = (quorum{p.LeaderID, p.CurrentVoters})
			if code == 0 {
				code = p.ErrorCode
			}
		}
	}
	return q, codeError("describe the quorum", code, nil)
}

func (q quorum) find(id int32) (voter, bool) {
	if i := slices.IndexFunc(q.voters, func(v voter) bool { return v.ReplicaID == id }); i >= 0 {
		return q.voters[i], true
	}
	return voter{}, false
}

// checkRemovable returns an error if one of the nodes is a voter that must not or cannot be removed.
func (q quorum) checkRemovable(view *View, ids []int32) error {
	for _, id := range ids {
		v, votes := q.find(id)
		if !votes {
			continue
		}
		if _, isBroker := view.registered[id]; !isBroker && !view.holdsAny([]int32{id}) {
			return Permanent(fmt.Errorf("node %d is a voter, and not known as a broker: use `kalda metadata-quorum remove-controller`", id))
		}
		if !slices.ContainsFunc(q.voters, func(v voter) bool { return !slices.Contains(ids, v.ReplicaID) }) {
			return Permanent(errors.New("no voter of the metadata quorum would remain: add one first"))
		}
		if v.ReplicaDirectoryID == [16]byte{} {
			return Permanent(fmt.Errorf("node %d is a voter of a static quorum, which cannot shrink: first run `kalda features upgrade --feature kraft.version=1`", id))
		}
	}
	return nil
}

// AnnounceVoterRemoval gives a notice if removing the nodes shrinks the quorum. It changes nothing.
func (b *Balancer) AnnounceVoterRemoval(ctx context.Context, ids []int32) error {
	return b.repeat(ctx, func() (done bool, err error) {
		q, err := b.readQuorum(ctx)
		if err != nil {
			return false, err
		}
		if notice := q.describeRemoval(ids); notice != "" {
			b.events.Notice(notice)
		}
		return true, nil
	})
}

// describeRemoval says what is left of the quorum without the nodes. It returns "" if none of them votes.
func (q quorum) describeRemoval(ids []int32) string {
	var leaving []int32
	left, live := 0, 0
	for _, v := range q.voters {
		if slices.Contains(ids, v.ReplicaID) {
			leaving = append(leaving, v.ReplicaID)
			continue
		}
		left++
		if !slices.Contains(q.silent(), v.ReplicaID) {
			live++
		}
	}
	if len(leaving) == 0 {
		return ""
	}
	notice := fmt.Sprintf("This removes the voters %v from the metadata quorum, which shrinks from %d to %d",
		leaving, len(q.voters), left)
	spare := live - (left/2 + 1)
	switch {
	case spare < 0:
		return notice + " and would have no running majority. Start the other voters first."
	case spare == 0:
		return notice + " and then survives no failure. To avoid that, first run `kalda metadata-quorum add-controller` for another node."
	}
	return fmt.Sprintf("%s and then survives the failure of %d.", notice, spare)
}

// silent returns the voters that do not fetch.
func (q quorum) silent() (ids []int32) {
	leader, _ := q.find(q.leader)
	for _, v := range q.voters {
		if leader.LastFetchTimestamp-v.LastFetchTimestamp > maxVoterSilence.Milliseconds() {
			ids = append(ids, v.ReplicaID)
		}
	}
	return ids
}

// nextRemoval picks the voter to remove, a silent one first. It fails if the others have no live majority,
// which Apache's leader does not check.
func (q quorum) nextRemoval(ids []int32) (v voter, found bool, err error) {
	silent := q.silent()
	for _, id := range slices.Concat(silent, ids) {
		v, found = q.find(id)
		if !found || !slices.Contains(ids, id) {
			continue
		}
		silent = slices.DeleteFunc(silent, func(other int32) bool { return other == id })
		if remaining := len(q.voters) - 1; remaining-len(silent) <= remaining/2 {
			return v, true, fmt.Errorf("removing voter %d would leave the quorum without a majority, because the voters %v are not fetching from the leader",
				id, silent)
		}
		return v, true, nil
	}
	return v, false, nil
}

// removeVoters takes the nodes out of the quorum, one at a time.
func (b *Balancer) removeVoters(ctx context.Context, ids []int32) error {
	return b.repeat(ctx, func() (done bool, err error) {
		q, err := b.readQuorum(ctx)
		if err != nil {
			return false, err
		}
		v, found, err := q.nextRemoval(ids)
		if err != nil || !found {
			return true, err
		}
		req := &kmsg.RemoveRaftVoterRequest{VoterID: v.ReplicaID, VoterDirectoryID: v.ReplicaDirectoryID}
		resp, err := ask[*kmsg.RemoveRaftVoterResponse](ctx, b, b.reader, req)
		if err != nil || resp.ErrorCode == kerr.VoterNotFound.Code {
			return false, err
		}
		err = codeError(fmt.Sprintf("remove voter %d", v.ReplicaID), resp.ErrorCode, resp.ErrorMessage)
		if err != nil {
			return false, err
		}
		b.events.Notice(fmt.Sprintf("Removed voter %d from the metadata quorum. Voters left: %d.", v.ReplicaID,
			len(q.voters)-1))
		return false, nil
	})
}
