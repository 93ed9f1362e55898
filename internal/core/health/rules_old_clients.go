package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// checkOldClients reports the clients that send request versions which Kafka 4.0 removed. The findings are
// only Info, even if the requests are refused: the cluster is healthy, and any client can cause them.
func (e *evaluation) checkOldClients() {
	upgrade := "Upgrade these clients before you remove `kalda.keep.old.request.versions`."
	keep := "Upgrade these clients, or keep their versions with " + e.command("configs",
		"--alter --entity-type brokers --entity-default --add-config kalda.keep.old.request.versions=true") + "."
	for _, kind := range []struct {
		support      OldVersionSupport
		effect, next string
	}{
		{OldVersionsRefused, "These requests are refused, and their connections are closed.", keep},
		{OldVersionsUntilUpgrade, kinds[OldRequestVersions].effect, keep},
		{OldVersionsKept, "They are served, because a setting keeps these versions.", upgrade},
	} {
		groups := GroupOldClients(slices.Collect(maps.Values(e.reports)), kind.support)
		if len(groups) > 0 && e.viewer != nil {
			// A viewer's rights cover topics and groups, but not other users and their addresses.
			groups = []OldClientGroup{{"some clients", "some clients send request versions that Kafka 4 removed"}}
			kind.next = e.command("doctor", "") + " names them."
		}
		for _, g := range groups {
			f := e.add(subject{where: g.Clients}.finding(OldRequestVersions, Info, g.Cause, kind.next))
			f.Effect = kind.effect
		}
	}
}

// OldClientGroup describes the clients that have the same user, software and old requests. Usually they are
// the instances of one application. What a client has chosen is quoted, so both texts are safe to print.
type OldClientGroup struct {
	Clients string // their ids and addresses
	Cause   string // a clause with what they have in common
}

// GroupOldClients describes up to MaxListed old clients of the nodes that have the given support.
func GroupOldClients(reports []*Report, support OldVersionSupport) (groups []OldClientGroup) {
	clients, incomplete := mergeOldClients(reports, support)
	members := map[string][]string{}
	for _, c := range clients {
		software := "unknown software"
		if c.Software != "" {
			software = fmt.Sprintf("software %q", c.Software)
		}
		cause := fmt.Sprintf("clients of %q (%s) send request versions that Kafka 4 removed: %s",
			c.User, software, strings.Join(c.Requests, ", "))
		member := fmt.Sprintf("client %q from %s (%v ago)", c.ID, c.Address, c.Idle.Round(time.Second))
		members[cause] = append(members[cause], member)
	}
	for _, cause := range slices.Sorted(maps.Keys(members)) {
		groups = append(groups, OldClientGroup{strings.Join(members[cause], ", "), cause})
	}
	if incomplete {
		cause := fmt.Sprintf("over %d clients send old request versions, and the rest are not listed", MaxListed)
		groups = append(groups, OldClientGroup{"other clients", cause})
	}
	return groups
}

// mergeOldClients lists each client once, the most recently seen first.
func mergeOldClients(reports []*Report, support OldVersionSupport) (clients []OldClient, incomplete bool) {
	merged := map[Client]OldClient{}
	for _, r := range reports {
		if r == nil || r.OldClients == nil || r.OldClients.Support != support {
			continue
		}
		incomplete = incomplete || r.OldClients.Incomplete
		for _, c := range r.OldClients.Clients {
			if known, ok := merged[c.Client]; ok {
				c.Requests, c.Idle = sortedUnion(c.Requests, known.Requests), min(c.Idle, known.Idle)
			}
			merged[c.Client] = c
		}
	}
	clients = slices.SortedFunc(maps.Values(merged), func(a, b OldClient) int {
		return cmp.Or(cmp.Compare(a.Idle, b.Idle), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Address, b.Address))
	})
	return clients[:min(len(clients), MaxListed)], incomplete || len(clients) > MaxListed
}
