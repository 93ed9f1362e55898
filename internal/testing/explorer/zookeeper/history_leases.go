package zookeeper

import (
	"errors"

	"github.com/kalda/kalda/recipes"
)

// leaseHistory is what the users of recipes have seen.
type leaseHistory struct {
	*verdict
	holders map[string][]holder // all that each lock, election and item has had
	items   map[string]*item
}

type holder struct {
	client string
	lease  *recipes.Lease
	shared bool
}

// item is one Put.
type item struct {
	stored       bool
	acknowledged bool
	mayBeGone    bool // an Ack has, or may have, removed it
}

func newLeaseHistory(v *verdict) leaseHistory {
	return leaseHistory{verdict: v, holders: map[string][]holder{}, items: map[string]*item{}}
}

func (h leaseHistory) acquired(what string, next holder) {
	if next.lease.Context().Err() != nil { // It was lost before its holder could use it.
		return
	}
	for _, earlier := range h.holders[what] {
		switch {
		case earlier.shared && next.shared:
		case earlier.lease.Context().Err() == nil:
			h.report(twoHolders, "%s gets %s while %s holds it", next.client, what, earlier.client)
		case earlier.lease.Token() >= next.lease.Token():
			h.report(tokenWentBack, "%s gets %s with token %#x, after %s with %#x",
				next.client, what, next.lease.Token(), earlier.client, earlier.lease.Token())
		case earlier.client != next.client:
			h.count(leaseHandedOver)
		}
	}
	h.holders[what] = append(h.holders[what], next)
}

func (h leaseHistory) delivered(id, client string) {
	switch it := h.items[id]; {
	case it == nil:
		h.report(wrongResult, "%s takes %q, which nobody has put", client, id)
	case it.acknowledged:
		h.report(itemRedelivered, "%s takes %s", client, id)
	}
}

func (h leaseHistory) acknowledged(id string, err error) {
	if it := h.items[id]; it != nil && (err == nil || errors.Is(err, recipes.ErrOutcomeUnknown)) {
		it.acknowledged, it.mayBeGone = it.acknowledged || err == nil, true
		h.count(itemAcknowledged)
	}
}

// waiting reports whether the queue must still have an item.
func (h leaseHistory) waiting() bool {
	for _, it := range h.items {
		if it.stored && !it.mayBeGone {
			return true
		}
	}
	return false
}
