package replica

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
)

// The leader's log has gaps, so the offsets of the records would not reveal a skipped answer.
func TestFetchStream_NeverSkipsOrRepeatsRecords(t *testing.T) {
	type message struct {
		request int64
		put     *SessionPartition
		span    []byte
		records []batch.Offset
	}
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var leaderLog, log []batch.Offset
		for i := range 30 {
			leaderLog = append(leaderLog, batch.Offset(3*i+r.IntN(3)))
		}
		logEnd := func() batch.Offset { return slices.Max(append(slices.Clone(log), -1)) + 1 }
		var stream FetchStream
		var session Session
		var requests, answers []message
		for step := range int64(3000) {
			faulty := step < 500 && r.IntN(6) == 0
			switch action := r.IntN(3); {
			case action == 0 && len(requests)+len(answers) < 6:
				if faulty {
					log = log[:r.IntN(len(log)+1)]
				}
				put := &SessionPartition{FetchOffset: logEnd(), Continue: stream.ContinuesAt(logEnd())}
				if put.Continue {
					stream.Acknowledge(step)
				} else {
					stream.Start(step, logEnd())
				}
				requests = append(requests, message{request: step, put: put})
			case action == 1 && len(requests) > 0:
				m := requests[0]
				entry := session.Put(*m.put)
				span := Span{entry.SentEnd(), entry.SentEnd()}
				if i, _ := slices.BinarySearch(leaderLog, span.From); i < len(leaderLog) {
					m.records, span.Next = leaderLog[i:i+1], leaderLog[i]+1
				}
				session.RecordAnswer(entry, PartitionAnswer{Pipelined: true, Next: span.Next})
				m.span, requests = span.AppendTo(nil), requests[1:]
				if !faulty { // Otherwise the answer is lost.
					answers = append(answers, m)
				}
			case action == 2 && len(answers) > 0:
				m := answers[0]
				answers = answers[1:]
				span, _ := DecodeSpan(m.span)
				if accepted := stream.AcceptSpan(m.request, span); accepted && faulty {
					stream.Break()
				} else if accepted {
					log = append(log, m.records...)
				}
			}
			if !slices.Equal(log, leaderLog[:len(log)]) {
				t.Fatalf("seed %d: copied %v from %v", seed, log, leaderLog)
			}
		}
		if len(log) != len(leaderLog) {
			t.Fatalf("seed %d: stopped after %d records", seed, len(log))
		}
	}
}

func TestFetchStream_ErrorsCountOnlyForThePresentPosition(t *testing.T) {
	var s FetchStream
	s.Start(5, 10)
	if s.Accept(4) || !s.Accept(5) {
		t.Error("only the answers since the start count")
	}
	s.AcceptSpan(5, Span{10, 20})
	if unacknowledged := s; unacknowledged.Accept(6) || unacknowledged.ContinuesAt(20) {
		t.Error("an error about offset 10 must start the stream again at 20")
	}
	s.Acknowledge(8)
	if earlier := s; earlier.Accept(7) || !s.Accept(8) {
		t.Error("only request 8 is about offset 20")
	}
	if _, ok := DecodeSpan(make([]byte, SpanBytes-1)); ok {
		t.Error("decoded a short span")
	}
}

func TestSession_RepeatsWatermarksWhenAStreamStartsAgain(t *testing.T) {
	for _, continues := range []bool{false, true} {
		var s Session
		answer := PartitionAnswer{HighWatermark: 3, Pipelined: true, Next: 3}
		s.RecordAnswer(s.Put(SessionPartition{}), answer)
		if sent := s.RecordAnswer(s.Put(SessionPartition{FetchOffset: 3, Continue: continues}), answer); sent == continues {
			t.Errorf("continues: %v, sent: %v", continues, sent)
		}
	}
}

// The log grows by 10 offsets between two fetches, and the follower is always 50 behind.
func TestFollower_IsCaughtUpOnlyIfTheRestIsInFlight(t *testing.T) {
	for inFlight, want := range map[batch.Offset]bool{0: false, 39: false, 40: true} {
		f := follower{leaderEndAtFetch: 90}
		var latest time.Time
		for i := range 20 {
			end := batch.Offset(100 + 10*i)
			if at := f.trackSentRecords(&FollowerFetch{LogEnd: end - 50, InFlight: inFlight}); !at.IsZero() {
				latest = at
				if at != t0.Add(time.Duration(i-5)*time.Second) {
					t.Errorf("fetch %d: caught up at %v", i, at.Sub(t0))
				}
			}
			f.fetchedAt, f.leaderEndAtFetch = t0.Add(time.Duration(i)*time.Second), end
		}
		if got := latest.After(t0.Add(10 * time.Second)); got != want {
			t.Errorf("%d in flight: caught up at %v", inFlight, latest)
		}
	}
}
