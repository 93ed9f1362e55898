package hosting

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/reach"
	"github.com/kalda/kalda/internal/format/tags"
)

const (
	// reachabilityInterval is how often a broker looks at its fetchers, and an unreachable one asks again.
	reachabilityInterval = 5 * time.Second
	// witnessLifetime is how long the result of a round may be used. It is short because it also shows that a
	// controller answers: a leader refuses acks=1 from its offer until the answer.
	witnessLifetime = 3 * time.Second
)

// witnessCache passes the result of the latest round to the partitions.
type witnessCache struct {
	wanted chan struct{}
	latest atomic.Pointer[witnesses]
}

type witnesses struct {
	brokers []meta.NodeID
	foundAt time.Time
}

// find implements replica.FindWitnesses.
func (c *witnessCache) find() (_ []meta.NodeID, known bool) {
	if w := c.latest.Load(); w != nil && time.Since(w.foundAt) < witnessLifetime {
		return w.brokers, true
	}
	clock.Wake(c.wanted)
	return nil, false
}

// watchReachability asks the other brokers to call this one back when its replication traffic has stopped or
// they have not reached it since its start, and then until they succeed or the Host closes.
//
// A broker whose own fetches get no answers asks too. If the links between all brokers are broken, all have
// then reported that before a leader looks for a successor, and no leadership moves.
func (h *Host) watchReachability() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	h.wg.Go(func() {
		<-h.stop
		cancel()
	})
	ticker := time.NewTicker(reachabilityInterval)
	defer ticker.Stop()
	var round reach.Round
	unansweredTicks := 0
	for ctx.Err() == nil {
		select {
		case <-h.stop:
			return
		case <-h.witnesses.wanted:
		case <-ticker.C:
			unansweredTicks++
			if !h.fetchers.NoLeaderAnswers() {
				unansweredTicks = 0
			}
			mayBeUnreachable := unansweredTicks >= 2 || round.IsUnreachable() || h.cfg.IsUnreachedSinceStart()
			if !mayBeUnreachable {
				continue
			}
		}
		round = h.cfg.AskToCallBack(ctx)
		h.publishWitnesses(round)
	}
}

// publishWitnesses completes a round, and lets the leaders that wait for it decide.
func (h *Host) publishWitnesses(round reach.Round) {
	found := &witnesses{foundAt: time.Now()}
	if round.IsUnreachable() {
		if sound, understood := h.reportUnreachable(); understood {
			for _, id := range round.Witnesses(sound) {
				found.brokers = append(found.brokers, meta.NodeID(id))
			}
		}
	}
	h.witnesses.latest.Store(found)
	for _, check := range h.brokersChanged {
		clock.Wake(check)
	}
}

// reportUnreachable keeps automatic elections away from this broker for a while. It returns the brokers that
// the controller finds sound, if one answers that knows the report.
func (h *Host) reportUnreachable() (sound []int64, understood bool) {
	req := h.alterPartitionRequest(nil)
	req.UnknownTags.Set(tags.Unreachable, nil)
	resp, ok := h.askController(req).(*kmsg.AlterPartitionResponse)
	if !ok {
		return nil, false
	}
	field, understood := tags.Lookup(&resp.UnknownTags, tags.Unreachable)
	for _, id := range meta.DecodeIDs(field) {
		sound = append(sound, int64(id))
	}
	return sound, understood
}

// askController returns the controller's response, or nil if the Host closes first.
func (h *Host) askController(req kmsg.Request) kmsg.Response {
	replies := make(chan kmsg.Response, 1)
	h.cfg.Dirs.ToController(req, func(r kmsg.Response) { replies <- r })
	select {
	case <-h.stop:
		return nil
	case resp := <-replies:
		return resp
	}
}
