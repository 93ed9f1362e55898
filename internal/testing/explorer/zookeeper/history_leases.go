package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kalda/kalda/recipes"
)

// The model of locks, semaphores, elections and the queue.

// semaphoreLimit is how many leases the semaphore has.
const semaphoreLimit = 2

// lease is what the model needs of a recipes.Lease.
type lease interface {
	Context() context.Context
	Token() int64
}

type holder struct {
	*call
	lease  lease
	path   string // the lease's znode is below it
	shared bool   // It is a reader.
}

func (h holder) holds() bool { return h.lease.Context().Err() == nil }

func (h *recipeHistory) acquired(what string, next holder) {
	if !next.holds() { // It was lost before its holder could use it.
		return
	}
	if next.path == semaphorePath {
		h.checkRoom(next)
	} else {
		h.checkExclusion(what, next)
	}
	h.holders[what] = append(h.holders[what], next)
}

func (h *recipeHistory) checkExclusion(what string, next holder) {
	for _, earlier := range h.holders[what] {
		// A holder learns of its znode's deletion through a watch, which the next holder does not wait for.
		purged := h.purgedSince(next.path, min(earlier.began, next.began))
		switch {
		case earlier.shared && next.shared:
		case earlier.holds():
			if !h.excused(leasePurged, purged) {
				h.report(twoHolders, "%s gets %s while %s holds it", next.client, what, earlier.client)
			}
		case earlier.lease.Token() >= next.lease.Token():
			if !h.excused(leasePurged, h.purgedSince(next.path, next.began)) {
				h.report(tokenWentBack, "%s gets %s with token %#x, after %s with %#x",
					next.client, what, next.lease.Token(), earlier.client, earlier.lease.Token())
			}
		case earlier.client != next.client:
			h.count(leaseHandedOver)
		}
	}
}

func (h *recipeHistory) checkRoom(next holder) {
	holding, since := 1, next.began
	for _, earlier := range h.holders[semaphorePath] {
		if earlier.holds() {
			holding, since = holding+1, min(since, earlier.began)
		}
	}
	if holding == semaphoreLimit {
		h.count(semaphoreFull)
	}
	if holding > semaphoreLimit && !h.excused(leasePurged, h.purgedSince(semaphorePath, since)) {
		h.report(tooManyHolders, "%s is holder %d of %d", next.client, holding, semaphoreLimit)
	}
}

// item is one Put or Offer.
type item struct {
	write
	acknowledged bool
	mayBeGone    bool // an Ack of this item has, or may have, removed it
	listed       bool // an operator has found it in a subtree that it was about to delete
}

// mayBePurged reports whether an operator can have deleted an item. A purge does not explain the loss of an
// item that was stored before it began, and that it did not find.
func (h *recipeHistory) mayBePurged(it *item) bool {
	return it.listed || slices.ContainsFunc(h.purges, func(p *purge) bool {
		return overlap(p.path, itemsPath) && p.began < it.ended && it.began < p.ended
	})
}

func (h *recipeHistory) beginPut(client string) *item {
	it := &item{call: h.begin(client), name: fmt.Sprint("item-", len(h.items))}
	h.items[it.name] = it
	return it
}

func (h *recipeHistory) delivered(name, client string) {
	switch it := h.items[name]; {
	case it == nil:
		h.report(wrongResult, "%s takes %q, which nobody has put", client, name)
	case it.acknowledged:
		h.report(itemRedelivered, "%s takes %s", client, name)
	default:
		h.sawWrite(&it.write)
	}
}

func (h *recipeHistory) acknowledged(name string, err error) {
	if it := h.items[name]; it != nil && (err == nil || errors.Is(err, recipes.ErrOutcomeUnknown)) {
		it.acknowledged, it.mayBeGone = it.acknowledged || err == nil, true
		h.count(itemAcknowledged)
	}
}

// checkDrained takes the items that a lone consumer got after the faults, in that order.
func (h *recipeHistory) checkDrained(names []string) {
	for i, name := range names {
		for _, earlier := range names[:i] {
			if a, b := h.items[name], h.items[earlier]; a != nil && b != nil && a.precedes(b.call) {
				h.report(callsOutOfOrder, "%s was put before %s, but is delivered after it", name, earlier)
			}
		}
	}
	for _, it := range h.items {
		if it.outcome == succeeded && !it.mayBeGone && !h.excused(valuePurged, h.mayBePurged(it)) {
			h.report(itemLost, "%s of %s is gone, but nobody has acknowledged it", it.name, it.client)
		}
	}
}
