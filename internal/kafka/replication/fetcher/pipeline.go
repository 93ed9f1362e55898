package fetcher

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// exchange sends a request, and applies responses until the next request is due. Without pipelining, that is
// exactly its own response.
func (f *fetcher) exchange(interrupted context.Context, req *kmsg.FetchRequest) error {
	f.window.OnSend(time.Now())
	if !f.session.pipelined {
		if err := f.poll(interrupted, req); err != nil {
			return err
		}
		f.session.advance()
		return f.onResponse(interrupted)
	}
	req.SetVersion(f.response.Version)
	if err := f.client.Send(req); err != nil {
		return err
	}
	f.session.advance()
	for f.awaitResponse(interrupted) {
		ctx, _ := f.pollTimeout.atLeast(f.ctx, f.cfg.Timeout+f.cfg.MaxWait)
		if err := f.client.Receive(ctx, &f.response); err != nil {
			return err
		}
		if err := f.onResponse(interrupted); err != nil {
			return err
		}
	}
	return nil
}

// awaitResponse returns true if the fetcher should read a response, and false if it should send a request.
func (f *fetcher) awaitResponse(interrupted context.Context) bool {
	hasNews := len(f.changed) > 0 || interrupted.Err() != nil
	wait, sends := f.window.NextSend(time.Now(), hasNews, int(f.cfg.windowBytes()))
	switch {
	case sends && wait == 0:
		return false
	case !sends && f.window.InFlight() > 1:
		return true
	case !sends:
		wait = f.cfg.MaxWait // The only request is a long poll, which an interruption must be able to end.
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-f.client.Readable():
		return true
	case <-timer.C:
		return !sends
	case <-interrupted.Done():
		return false
	}
}

// onResponse handles f.response, which answers the oldest request in flight.
func (f *fetcher) onResponse(interrupted context.Context) error {
	request := f.session.number - int64(f.window.InFlight())
	now := time.Now()
	sent := f.window.OnResponse(f.client.ResponseBegan(), now, f.takeTiming())
	if code := kerr.Code(f.response.ErrorCode); code != kerr.None {
		clock.Sleep(interrupted.Done(), shortWait)
		return code
	}
	f.link.onAnswer(now)
	if f.unreachable {
		f.unreachable = false
		f.log.Info("fetching from the leader works again")
	}
	f.applyResponse(request, sent)
	f.session.id = f.response.SessionID
	if f.session.id == 0 { // The leader keeps no session for this fetcher.
		f.resetSession()
	}
	return nil
}

// takeTiming describes f.response. It empties the tag, which decoding the next response would leave in place.
func (f *fetcher) takeTiming() (t replica.FetchTiming) {
	if waited, _ := tags.Lookup(&f.response.UnknownTags, tags.Pipeline); len(waited) >= 8 {
		t.Supported = true
		t.Waited = time.Duration(binary.BigEndian.Uint64(waited)) * time.Microsecond
		f.response.UnknownTags.Set(tags.Pipeline, nil)
	}
	for i := range f.response.Topics {
		for j := range f.response.Topics[i].Partitions {
			t.Bytes += len(f.response.Topics[i].Partitions[j].RecordBatches)
		}
	}
	return t
}
