package broker

import (
	"time"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
)

// The pauses while a share coordinator is looked for: it may have to be made, to load or to move.
const (
	keeperPause    = 20 * time.Millisecond
	keeperMaxPause = time.Second
)

// keep is shareState for who can't look for another coordinator itself. What a coordinator may have done
// already can be told again.
func (b *Broker) keep(key *share.Key, in share.Input, done func(*share.Answer)) {
	until, pause := time.Now().Add(b.cfg.ShareWait), keeperPause
	var ask func()
	again := func() {
		now := pause
		pause = min(2*pause, keeperMaxPause) // before the timer: ask reads it on another goroutine
		time.AfterFunc(now, ask)
	}
	ask = func() {
		b.shareState(key, in, func(out *share.Answer) {
			switch {
			case !passes(out.Code):
				done(out)
			case b.stopping() || time.Now().After(until):
				done(in.Reject(kerr.CoordinatorNotAvailable))
			case partitionsOf(b.Image(), shareTopic) == 0:
				b.autoCreate([]string{shareTopic}, Origin{Principal: "User:ANONYMOUS"}, again)
			default:
				again()
			}
		})
	}
	ask()
}

// passes tells that a coordinator's answer may soon be another.
func passes(code kerr.Code) bool {
	return code == kerr.NotCoordinator || code == kerr.CoordinatorLoadInProgress ||
		code == kerr.CoordinatorNotAvailable
}

func (b *Broker) stopping() bool {
	select {
	case <-b.stop:
		return true
	default:
		return false
	}
}

// persister is the share coordinator as the group coordinator sees it.
type persister struct{ b *Broker }

// Initialize implements SharePersister.
func (p persister) Initialize(group string, parts []ShareInit, done func([]ShareOutcome)) {
	p.all(len(parts), done, func(i int) (share.Key, share.Input) {
		key := parts[i].key(group)
		return key, &share.Initialize{Key: key, StateEpoch: parts[i].StateEpoch, Start: parts[i].Start}
	})
}

// Delete implements SharePersister.
func (p persister) Delete(group string, parts []SharePartition, done func([]ShareOutcome)) {
	p.all(len(parts), done, func(i int) (share.Key, share.Input) {
		key := parts[i].key(group)
		return key, &share.Delete{Key: key}
	})
}

// Summary implements SharePersister.
func (p persister) Summary(group string, parts []SharePartition, done func([]ShareOutcome)) {
	p.all(len(parts), done, func(i int) (share.Key, share.Input) {
		key := parts[i].key(group)
		return key, &share.Summary{Key: key}
	})
}

func (s SharePartition) key(group string) share.Key {
	return share.Key{Group: group, TopicID: s.Topic, Partition: s.Partition}
}

// all asks about n partitions at a time.
func (p persister) all(n int, done func([]ShareOutcome), ask func(i int) (share.Key, share.Input)) {
	outs := make([]ShareOutcome, n)
	part := gather(n, func() { done(outs) })
	for i := range n {
		key, in := ask(i)
		p.b.keep(&key, in, func(a *share.Answer) {
			outs[i] = ShareOutcome{
				Code: a.Code, Message: a.Message, StateEpoch: a.State.StateEpoch, LeaderEpoch: a.State.LeaderEpoch,
				Start: a.State.StartOffset, Complete: a.State.DeliveryComplete,
			}
			part()
		})
	}
}
