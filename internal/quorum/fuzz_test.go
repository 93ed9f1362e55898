package quorum

import (
	"bytes"
	"os"
	"testing"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/peer"
)

// snapshotBytes is a SnapshotFile in memory.
type snapshotBytes struct{ *bytes.Reader }

func (snapshotBytes) Close() error { return nil }

func FuzzSnapshotFile(f *testing.F) {
	dir := "testdata/golden/standalone/" + partitionDir
	b, err := os.ReadFile(dir + "/00000000000000000048-0000000001.checkpoint")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(_ *testing.T, b []byte) {
		_, _ = readSnapshot(snapshotBytes{bytes.NewReader(b)}, kraft.SnapshotID{Offset: 48, Epoch: 1}, ignoreRecord)
		_, _ = kraft.ParseBatches(b)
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
		decoded, err := decodeElection(encodeElection(&e))
		if e.Version == 0 {
			e.Voted.Dir = [16]byte{} // Version 0 of the file has no directory id.
		}
		if err != nil || decoded.Voted != e.Voted || decoded.Epoch != e.Epoch || decoded.Leader != e.Leader {
			t.Errorf("%+v, then %+v: %v", e, decoded, err)
		}
	})
}

// FuzzResponses decodes arbitrary responses from another node.
func FuzzResponses(f *testing.F) {
	exchanges := []struct {
		body kraft.Request
		resp kraft.Response
	}{
		{&kraft.VoteRequest{}, &kraft.VoteResponse{Granted: true}},
		{&kraft.BeginQuorumEpochRequest{}, &kraft.BeginQuorumEpochResponse{}},
		{&kraft.EndQuorumEpochRequest{}, &kraft.EndQuorumEpochResponse{}},
		{&kraft.FetchRequest{}, &kraft.FetchResponse{Diverging: &kraft.EpochEnd{Epoch: 1, End: 2}}},
		{&kraft.FetchSnapshotRequest{}, &kraft.FetchSnapshotResponse{Size: 3, Data: []byte("abc")}},
		{&kraft.AddVoterRequest{}, &kraft.VoterResponse{Message: "m"}},
		{&kraft.RemoveVoterRequest{}, &kraft.VoterResponse{Message: "m"}},
		{&kraft.UpdateVoterRequest{}, &kraft.VoterResponse{Message: "m"}},
	}
	for i, a := range exchanges {
		req := requestEncoder{}.encode(a.body)
		resp := encodeResponse(req, a.resp)
		resp.SetVersion(req.GetVersion())
		f.Add(uint8(i), resp.AppendTo([]byte{0})) // The zero says that the header has no tagged fields.
	}
	f.Fuzz(func(t *testing.T, i uint8, b []byte) {
		req := requestEncoder{}.encode(exchanges[int(i)%len(exchanges)].body)
		resp := req.ResponseKind()
		if peer.DecodeResponse(resp, b) != nil {
			return
		}
		body, err := requestEncoder{}.decodeResponse(resp, "C")
		if err == nil && body == nil {
			t.Fatal("decodeResponse returned neither a response nor an error")
		}
	})
}
