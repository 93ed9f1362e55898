package fetcher

import (
	"errors"
	"io"
	"testing"
	"time"
)

func TestLinkIsBrokenOnlyWhileFetchesKeepFailing(t *testing.T) {
	var s linkState
	now := time.Unix(1000, 0)
	expectAfter := func(d time.Duration, want Link) {
		t.Helper()
		now = now.Add(d)
		if got := s.describe(now, time.Second); got.Works != want.Works || !errors.Is(got.Failure, want.Failure) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	expectAfter(0, Link{})
	s.onFailure(now, io.ErrClosedPipe)
	expectAfter(lastingFailure/2, Link{})
	s.onFailure(now, io.EOF)
	expectAfter(lastingFailure/2, Link{Failure: io.EOF})
	s.onAnswer(now)
	expectAfter(time.Second, Link{Works: true})
	expectAfter(time.Minute, Link{})
	s.onFailure(now, io.EOF)
	s.onIdle()
	expectAfter(time.Minute, Link{})
}
