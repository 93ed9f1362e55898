package healthquery

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/peer"
)

// SuspectLink leads to a broker that does not answer this broker's fetches.
type SuspectLink struct {
	Addr       string
	FetchError error // why they keep failing; nil if they have not failed yet
}

// BrokenLinks calls some brokers, to find the step at which each link fails. A link whose fetches fail is
// broken even if that small call succeeds; one that is only slow is not. It takes at most dialTimeout, so it
// fits into the answer to another observer.
func (k *Collector) BrokenLinks(
	ctx context.Context, suspects map[meta.NodeID]SuspectLink,
) []health.BrokenLink {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	links := make([]health.BrokenLink, len(suspects))
	var calls sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(suspects)) {
		calls.Go(func() { links[i] = k.tryLink(ctx, id, suspects[id]) })
	}
	calls.Wait()
	return slices.DeleteFunc(links, func(l health.BrokenLink) bool { return l.Failure == "" })
}

func (k *Collector) tryLink(ctx context.Context, id meta.NodeID, s SuspectLink) health.BrokenLink {
	link := health.BrokenLink{To: id, Addr: s.Addr}
	if err := k.TryDial(ctx, s.Addr); err != nil {
		link.Failure = reason(err)
		return link
	}
	_, err := k.Brokers.To(id, s.Addr).Request(ctx, kmsg.NewPtrApiVersionsRequest())
	link.LoginFailed = peer.IsSecurityError(err)
	if link.LoginFailed || errors.Is(err, peer.ErrWrongNode) {
		link.Failure = reason(err)
	} else if s.FetchError != nil {
		link.Failure = "its fetches fail: " + reason(s.FetchError)
		link.LoginFailed = peer.IsSecurityError(s.FetchError)
	}
	return link
}
