package quorum

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/kalda/kalda/internal/core/kraft"
)

// encodeElection returns the content of the quorum-state file, whose format depends on the finalized
// kraft.version.
func encodeElection(e *kraft.Election) []byte {
	var b []byte
	number := func(key string, v int64) {
		b = append(b, key...)
		b = strconv.AppendInt(b, v, 10)
	}
	b = append(b, '{')
	if e.Lost != (kraft.EpochEnd{}) { // Apache Kafka and earlier releases ignore these keys.
		number(`"lostEpoch":`, int64(e.Lost.Epoch))
		number(`,"lostEndOffset":`, int64(e.Lost.End))
		b = append(b, ',')
	}
	if e.Version >= 1 {
		number(`"leaderId":`, int64(e.Leader))
		number(`,"leaderEpoch":`, int64(e.Epoch))
		number(`,"votedId":`, int64(e.Voted.ID))
		b = append(b, `,"votedDirectoryId":"`...)
		b = base64.RawURLEncoding.AppendEncode(b, e.Voted.Dir[:])
		return append(b, `","data_version":1}`...)
	}
	number(`"clusterId":"","leaderId":`, int64(e.Leader))
	number(`,"leaderEpoch":`, int64(e.Epoch))
	number(`,"votedId":`, int64(e.Voted.ID))
	b = append(b, `,"appliedOffset":0,"currentVoters":[`...)
	for i, id := range e.Voters {
		if i > 0 {
			b = append(b, ',')
		}
		number(`{"voterId":`, int64(id))
		b = append(b, '}')
	}
	return append(b, `],"data_version":0}`...)
}

// quorumStateJSON is the quorum-state file. The required fields are pointers, so that their absence can be
// detected.
type quorumStateJSON struct {
	LeaderID    *kraft.ID    `json:"leaderId"`
	LeaderEpoch *kraft.Epoch `json:"leaderEpoch"`
	VotedID     *kraft.ID    `json:"votedId"`
	VotedDir    string       `json:"votedDirectoryId"`
	LostEpoch   kraft.Epoch  `json:"lostEpoch"`
	LostEnd     kraft.Offset `json:"lostEndOffset"`
	DataVersion *int16       `json:"data_version"`
	Voters      []struct {
		ID kraft.ID `json:"voterId"`
	} `json:"currentVoters"`
}

// decodeElection parses both formats of the quorum-state file. A damaged file is an error and is never
// treated as empty, because it may have held a vote.
func decodeElection(b []byte) (kraft.Election, error) {
	var s quorumStateJSON
	e := kraft.Election{Leader: kraft.NoID, Voted: kraft.Key{ID: kraft.NoID}}
	if err := json.Unmarshal(b, &s); err != nil {
		return e, err
	}
	if s.LeaderID == nil || s.LeaderEpoch == nil || s.VotedID == nil || s.DataVersion == nil {
		return e, fmt.Errorf("one of leaderId, leaderEpoch, votedId and data_version is missing")
	}
	if *s.DataVersion < 0 || *s.DataVersion > 1 {
		return e, fmt.Errorf("data_version %d is not supported", *s.DataVersion)
	}
	if *s.LeaderEpoch < 0 || *s.LeaderID < -1 || *s.VotedID < -1 {
		return e, fmt.Errorf("leaderEpoch is negative, or leaderId or votedId is below -1")
	}
	e.Leader, e.Epoch, e.Voted.ID, e.Version = *s.LeaderID, *s.LeaderEpoch, *s.VotedID, *s.DataVersion
	e.Lost = kraft.EpochEnd{Epoch: s.LostEpoch, End: s.LostEnd}
	for _, v := range s.Voters {
		e.Voters = append(e.Voters, v.ID)
	}
	if s.VotedDir != "" {
		dir, err := base64.RawURLEncoding.DecodeString(s.VotedDir)
		if err != nil || len(dir) != len(e.Voted.Dir) {
			return e, fmt.Errorf("votedDirectoryId %q is not a UUID", s.VotedDir)
		}
		copy(e.Voted.Dir[:], dir)
	}
	return e, nil
}
