package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/quorum"
)

// A broker whose metadata disk is stalled or full sends no heartbeats, and cannot read the record that fences
// it. It would keep its clients on partitions that have other leaders. So it asks the other brokers, and
// suspends its listeners once one of them no longer lists it. Otherwise it keeps serving, as on a single
// node, because its clients can then still read records and delete them to free space.
//
// The same holds for a broker that cannot apply the metadata because a log directory is stalled.

const (
	probeInterval = 250 * time.Millisecond
	probeTimeout  = time.Second
)

// isDiskStalled reports whether the metadata has waited for a disk for half a session. With a short session
// the limit is higher, so that the session does not expire before the quorum too takes the disk for hung.
//
// A pause of the whole process looks the same at first, but the interrupted work then ends at once. So a new
// stall counts only if it goes on while this goroutine watches it.
func (b *Broker) isDiskStalled(ctx context.Context) bool {
	const checks = 10
	limit := max(b.cfg.SessionTimeout/2, quorum.MaxDiskWait-b.cfg.SessionTimeout)
	for range checks {
		stalled := b.cfg.Stalled()
		if stalled <= limit {
			return false
		}
		if time.Since(b.stalledAt) < stalled { // This stall has been seen before.
			break
		}
		clock.Sleep(ctx.Done(), b.cfg.SessionTimeout/4/checks)
	}
	return true
}

// suspendIfFenced asks one other broker, the next in turn, whether this one is still unfenced.
func (b *Broker) suspendIfFenced(ctx context.Context) {
	if b.suspended || b.State() < Running || time.Since(b.probedAt) < probeInterval {
		return
	}
	var others []meta.NodeID
	for other := range b.cfg.Replicas.Image().Brokers() {
		if other.ID != b.cfg.NodeID {
			others = append(others, other.ID)
		}
	}
	if len(others) == 0 {
		return
	}
	b.probes++
	b.probedAt = time.Now()
	other := others[b.probes%len(others)]

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	resp, err := b.cfg.CallBroker(ctx, other, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return // A broker that does not answer proves nothing.
	}
	isSelf := func(listed kmsg.MetadataResponseBroker) bool { return meta.NodeID(listed.NodeID) == b.cfg.NodeID }
	if slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Brokers, isSelf) {
		return
	}
	b.cfg.Log.Error("refusing connections until the disk works again: this broker has been fenced, and cannot follow the metadata", "reportedBy", other)
	b.suspended = true
	b.cfg.Suspend()
}

// resume ends a suspension. It is called for each accepted heartbeat, since that also unfences the broker.
func (b *Broker) resume() error {
	if !b.suspended {
		return nil
	}
	if err := b.cfg.Resume(); err != nil {
		return fmt.Errorf("the disk works again, but the listeners cannot be opened: %w", err)
	}
	b.suspended = false
	b.cfg.Log.Info("accepting connections again")
	return nil
}
