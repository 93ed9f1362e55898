package quorum

import (
	"bytes"
	"os"
	"testing"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/peer"
)

func FuzzSnapshot(f *testing.F) {
	dir := "testdata/golden/standalone/" + partitionDir
	b, err := os.ReadFile(dir + "/00000000000000000048-0000000001.checkpoint")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(_ *testing.T, b []byte) {
		_, _ = readSnapshot(memFile{bytes.NewReader(b)}, kraft.SnapshotID{Offset: 48, Epoch: 1}, anything)
		_, _ = kraft.Split(b)
	})
}

func FuzzQuorumState(f *testing.F) {
	f.Add([]byte(`{"leaderId":1,"leaderEpoch":1,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA",` +
		`"data_version":1}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := decodeElection(b)
		if err != nil {
			return
		}
		again, err := decodeElection(encodeElection(&e))
		if e.Version == 0 {
			e.Voted.Dir = [16]byte{} // that form has no room for it
		}
		if err != nil || again.Voted != e.Voted || again.Epoch != e.Epoch || again.Leader != e.Leader {
			t.Errorf("%+v, then %+v: %v", e, again, err)
		}
	})
}

// FuzzAnswers reads what another node may answer.
func FuzzAnswers(f *testing.F) {
	asked := []struct {
		body kraft.Request
		resp kraft.Response
	}{
		{&kraft.VoteRequest{}, &kraft.VoteResponse{Granted: true}},
		{&kraft.BeginRequest{}, &kraft.BeginResponse{}},
		{&kraft.EndRequest{}, &kraft.EndResponse{}},
		{&kraft.FetchRequest{}, &kraft.FetchResponse{Diverging: &kraft.EpochEnd{Epoch: 1, End: 2}}},
		{&kraft.SnapshotRequest{}, &kraft.SnapshotResponse{Size: 3, Data: []byte("abc")}},
		{&kraft.AddVoterRequest{}, &kraft.VoterResponse{Message: "m"}},
		{&kraft.RemoveVoterRequest{}, &kraft.VoterResponse{Message: "m"}},
		{&kraft.UpdateVoterRequest{}, &kraft.VoterResponse{Message: "m"}},
	}
	for i, a := range asked {
		req := encoder{}.request(a.body)
		resp := response(req, a.resp)
		resp.SetVersion(req.GetVersion())
		f.Add(uint8(i), resp.AppendTo([]byte{0})) // no tags in the header
	}
	f.Fuzz(func(t *testing.T, i uint8, b []byte) {
		req := encoder{}.request(asked[int(i)%len(asked)].body)
		resp := req.ResponseKind()
		if peer.DecodeResponse(resp, b) != nil {
			return
		}
		body, err := encoder{}.answer(resp, "C")
		if err == nil && body == nil {
			t.Fatal("neither an answer nor an error")
		}
	})
}
