package hosting

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestChangeQueueKeepsTheOrderAndIsBounded(t *testing.T) {
	var q changeQueue
	var roles []change
	for epoch := range int32(2 * maxQueuedChanges) {
		role := change{kind: changeRole, state: &meta.Partition{LeaderEpoch: epoch}, active: true}
		roles = append(roles, role)
		q.push(change{kind: changeConfig})
		q.push(role)
		q.push(role)
	}
	removal := change{kind: changeRemoval, state: roles[0].state}
	q.push(removal)

	newest := roles[len(roles)-1]
	want := slices.Concat([]change{{kind: changeConfig}}, roles[:maxQueuedChanges-2], []change{newest, removal})
	if !slices.Equal(q.waiting, want) {
		t.Errorf("the queue holds %v, want %v", q.waiting, want)
	}
}
