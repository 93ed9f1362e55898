package kraft

import (
	"math"
	"testing"
)

func shortenedVoter(lost EpochEnd) *Core {
	return &Core{lost: lost, leader: NoID, votedFor: Key{ID: NoID}, log: Log{End: 10, Epochs: []EpochStart{{3, 0}}}}
}

func TestLostRecords_CountInVotes(t *testing.T) {
	c := shortenedVoter(EpochEnd{4, 20})
	for end, want := range map[EpochEnd]bool{{3, 10}: false, {3, 30}: false, {4, 19}: false, {4, 20}: true, {5, 15}: true} {
		for _, preVote := range []bool{false, true} {
			if got := c.canGrantVote(&VoteRequest{LastEpoch: end.Epoch, End: end.End, PreVote: preVote}); got != want {
				t.Errorf("candidate at %v, pre-vote %t: granted %t", end, preVote, got)
			}
		}
	}
}

func TestLostRecords_UnknownEndNeedsTheLeadersWholeLog(t *testing.T) {
	for response, want := range map[*FetchResponse]bool{
		{HighWatermark: 10}:                       false,
		{HighWatermark: 11}:                       true,
		{HighWatermark: NoOffset}:                 true,
		{HighWatermark: 10, HasInvalidData: true}: true,
		{HighWatermark: 10, Batches: []Batch{{}}}: true,
	} {
		c := shortenedVoter(EpochEnd{3, math.MaxInt64})
		c.forgetLossIfRestored(response)
		if c.lacksRecords() != want {
			t.Errorf("after %+v, the loss is %v", response, c.lost)
		}
	}
}
