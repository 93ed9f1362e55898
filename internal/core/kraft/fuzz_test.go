package kraft

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// FuzzStep sends arbitrary messages to a voter. It may stop, for example at two leaders in one epoch, but it
// never panics, and its epoch and high watermark never decrease.
func FuzzStep(f *testing.F) {
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16})
	f.Add([]byte("\x08\x08\x08\x00\x01\x00\x01\x08\x02\x02\x01\x01\x00\x03\x09\x09\x05\x05\x01\x02\x03"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := &fuzzReader{b: b}
		at := func(id ID) []Endpoint { return []Endpoint{{Name: "C", Host: "h", Port: uint16(id)}} }
		cfg := Config{
			Self: Key{ID: 1}, CanVote: true, Listener: "C", Endpoints: at(1), ElectionTimeout: time.Second,
			ElectionBackoffMax: time.Second, FetchTimeout: time.Second, FetchWait: time.Second, RequestTimeout: time.Second,
			RetryBackoff: time.Millisecond, FetchMaxBytes: 100, FetchSnapshotMaxBytes: 100, MaxFetches: 4,
		}
		for id := ID(1); id <= 3; id++ {
			cfg.StaticVoters = append(cfg.StaticVoters, Voter{ID: id, Endpoints: at(id)})
		}
		now := time.Unix(1, 0)
		c, err := New(cfg, DiskState{Election: Election{Leader: NoID, Voted: Key{ID: NoID}}}, now)
		if err != nil {
			t.Fatal(err)
		}
		for range c.roundTrips.samples {
			c.roundTrips.add(time.Second)
		}
		var tags []uint64
		for len(r.b) > 0 {
			before := c.State()
			now = now.Add(time.Duration(r.intN(4)) * 300 * time.Millisecond)
			c.Step(now, r.input(tags))
			for round := 0; ; round++ {
				e := c.Drain()
				if round > 100 {
					t.Fatalf("Drain never becomes empty: %+v %+v", e, c.State())
				}
				if e.Fatal != nil {
					return
				}
				if e.Empty() {
					break
				}
				for _, s := range e.Sends {
					tags = append(tags, s.RequestID)
				}
				for _, op := range e.Disk {
					if i, ok := op.(InstallSnapshot); ok {
						c.Step(now, SnapshotInstalled{ID: i.ID})
					}
				}
				if r.intN(2) == 0 {
					c.Step(now, LogSynced{c.log.End})
				}
			}
			s := c.State()
			if s.Epoch < before.Epoch || s.HighWatermark < before.HighWatermark || s.HighWatermark > s.Log.End {
				t.Fatalf("%+v, then %+v", before, s)
			}
		}
	})
}

type fuzzReader struct{ b []byte }

func (r *fuzzReader) intN(limit int) int {
	if len(r.b) == 0 {
		return 0
	}
	v := int(r.b[0]) % limit
	r.b = r.b[1:]
	return v
}

func (r *fuzzReader) status() Status {
	codes := [...]kerr.Code{kerr.None, kerr.None, kerr.None, kerr.None, kerr.NotLeaderOrFollower, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.InvalidRequest}
	s := Status{Error: codes[r.intN(len(codes))]}
	s.Leader, s.Epoch = ID(r.intN(4))-1, Epoch(r.intN(6))
	if s.Leader > 0 {
		s.Endpoints = []Endpoint{{Name: "C", Host: "h", Port: 7}}
	}
	return s
}

func (r *fuzzReader) input(tags []uint64) Input {
	in := IncomingRequest{RequestID: uint64(r.intN(200))}
	k := func() Key { return Key{ID: ID(r.intN(5)) - 1} }
	switch r.intN(10) {
	case 0:
		in.Body = &VoteRequest{
			Candidate: k(), Voter: k(), Epoch: Epoch(r.intN(6)), LastEpoch: Epoch(r.intN(6)),
			End: Offset(r.intN(9)), PreVote: r.intN(2) == 0,
		}
	case 1:
		in.Body = &BeginQuorumEpochRequest{Voter: k(), Leader: k().ID, Epoch: Epoch(r.intN(6))}
	case 2:
		in.Body = &EndQuorumEpochRequest{Leader: k().ID, Epoch: Epoch(r.intN(6)), Successors: []Key{k(), k()}}
	case 3:
		in.Body = &FetchRequest{
			From: k(), Epoch: Epoch(r.intN(6)), Offset: Offset(r.intN(9)), LastEpoch: Epoch(r.intN(6)),
			MaxWait:  time.Duration(r.intN(2)) * time.Second,
			Pipeline: &PipelineRequest{ID: uint64(r.intN(3)), Width: r.intN(9) - 1},
		}
	case 4:
		in.Body = &FetchSnapshotRequest{From: k(), Epoch: Epoch(r.intN(6)), ID: SnapshotID{Offset(r.intN(4)), Epoch(r.intN(4))}}
	case 5:
		in.Body = DescribeRequest{}
	case 6:
		return Resign{Epoch(r.intN(6))}
	default:
		if len(tags) == 0 {
			return nil
		}
		return IncomingResponse{RequestID: tags[max(0, len(tags)-1-r.intN(3))], Body: r.response()}
	}
	return in
}

func (r *fuzzReader) response() Response {
	s := r.status()
	switch r.intN(6) {
	case 0, 1:
		return &VoteResponse{Status: s, Granted: r.intN(3) > 0}
	case 2:
		return &BeginQuorumEpochResponse{s}
	case 3:
		return &EndQuorumEpochResponse{s}
	case 4:
		id := SnapshotID{Offset(r.intN(9)), Epoch(r.intN(4))}
		return &FetchSnapshotResponse{
			Status: s, ID: id, Size: int64(r.intN(3)), Position: int64(r.intN(2)), Data: make([]byte, r.intN(3)),
		}
	}
	f := &FetchResponse{Status: s, HighWatermark: Offset(r.intN(9)) - 1}
	switch r.intN(4) {
	case 0:
		f.Diverging = &EpochEnd{Epoch(r.intN(6)), Offset(r.intN(9))}
	case 1:
		f.Snapshot = &SnapshotID{Offset(r.intN(9)), Epoch(r.intN(4))}
	default:
		o := Offset(r.intN(9))
		f.Pipeline = &PipelineResponse{From: o - Offset(r.intN(2))}
		f.Batches = []Batch{{Base: o, Last: o + Offset(r.intN(2)), Epoch: Epoch(r.intN(6))}}
	}
	return f
}
