package zkcontroller

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
)

// maxDeparted bounds the absent brokers whose last state is remembered, each of which retains an image.
const maxDeparted = 8

// senders has a sender for each registered broker. It belongs to the controller's goroutine.
type senders struct {
	owner    *Controller
	epoch    int32
	sequence int64 // of the latest announcement
	live     map[meta.NodeID]*sender
	// announced is the latest image that any broker may have been told in this controller epoch.
	announced *meta.Image
	// departed lets a broker that returns be told to delete the replicas that were moved in its absence.
	departed []*sender
}

// announce hands a state to every registered broker. With full, it is sent whole. A broker of which
// nothing is known is assumed to have the replicas of the previous image.
func (all *senders) announce(ctx context.Context, previous *meta.Image, a zkmeta.Announcement, full bool) {
	all.sequence++
	all.announced = a.Image
	for id, s := range all.live {
		if b := a.Image.Broker(id); b == nil || b.Epoch != s.brokerEpoch {
			s.stop()
			delete(all.live, id)
			all.departed = append(slices.Delete(all.departed, 0, len(all.departed)/maxDeparted), s)
		}
	}
	for b := range a.Image.Brokers() {
		isNew := all.live[b.ID] == nil
		if isNew {
			all.live[b.ID] = startSender(ctx, all.owner, all.epoch, b, cmp.Or(all.takeLastKnown(b.ID), previous))
		}
		all.live[b.ID].setTarget(announcement{a, all.sequence}, full || isNew)
	}
}

func (all *senders) takeLastKnown(id meta.NodeID) *meta.Image {
	for i, s := range all.departed {
		if s.broker == id {
			all.departed = slices.Delete(all.departed, i, i+1)
			return s.acknowledged.Image
		}
	}
	return nil
}

// resend repeats the whole state to one broker.
func (all *senders) resend(id meta.NodeID) {
	if s := all.live[id]; s != nil {
		s.setTarget(s.target, true)
	}
}

// delivered returns the latest announcement that all reachable brokers have acknowledged.
func (all *senders) delivered() int64 {
	lowest := all.sequence
	for _, s := range all.live {
		if sequence, reachable := s.progress(); reachable {
			lowest = min(lowest, sequence)
		}
	}
	return lowest
}

func (all *senders) stop() {
	for _, s := range all.live {
		s.stop()
	}
}
