package streams

import (
	"cmp"
	"slices"

	"github.com/kalda/kalda/internal/format/record"
)

// Task processes one partition number of all inputs of a subtopology.
type Task struct {
	Subtopology string
	Partition   int32
}

// Compare orders tasks by subtopology, then by partition.
func (t Task) Compare(u Task) int {
	return cmp.Or(cmp.Compare(t.Subtopology, u.Subtopology), cmp.Compare(t.Partition, u.Partition))
}

// Role is what a member does for a task. It indexes record.TasksByRole.
type Role int8

// The roles. Assign makes no warm-up tasks, but another coordinator may have.
const (
	Active  Role = iota // processes the input
	Standby             // keeps a copy of the state
	Warmup              // builds a copy of the state, in order to become active
)

// Replica is a task in one role.
type Replica struct {
	Role Role
	Task
}

func compareReplicas(a, b Replica) int { return cmp.Or(cmp.Compare(a.Role, b.Role), a.Compare(b.Task)) }

// Assignment is a sorted set of replicas. It is never changed once it is shared.
type Assignment []Replica

// NewAssignment sorts replicas in place and removes duplicates.
func NewAssignment(replicas []Replica) Assignment {
	slices.SortFunc(replicas, compareReplicas)
	return slices.Compact(replicas)
}

// AssignmentOf converts the form of records and messages. The result is never nil.
func AssignmentOf(tasks *record.TasksByRole) Assignment {
	replicas := []Replica{}
	for role := range tasks {
		for _, t := range tasks[role] {
			for _, p := range t.Partitions {
				replicas = append(replicas, Replica{Role(role), Task{t.Subtopology, p}})
			}
		}
	}
	return NewAssignment(replicas)
}

// Has reports whether r is in the assignment.
func (a Assignment) Has(r Replica) bool {
	_, found := slices.BinarySearchFunc(a, r, compareReplicas)
	return found
}

// Find returns the replica of a task, in whichever role.
func (a Assignment) Find(t Task) (Replica, bool) {
	for _, role := range [...]Role{Active, Standby, Warmup} {
		if r := (Replica{role, t}); a.Has(r) {
			return r, true
		}
	}
	return Replica{}, false
}

// Split returns the replicas that are also in b, and the others.
func (a Assignment) Split(b Assignment) (common, rest Assignment) {
	for _, r := range a {
		if b.Has(r) {
			common = append(common, r)
		} else {
			rest = append(rest, r)
		}
	}
	return common, rest
}

// ByRole converts to the form of records and messages. If epochs is not nil, the active tasks get theirs.
func (a Assignment) ByRole(epochs map[Task]int32) (tasks record.TasksByRole) {
	for _, r := range a {
		list := &tasks[r.Role]
		if n := len(*list); n == 0 || (*list)[n-1].Subtopology != r.Subtopology {
			*list = append(*list, record.TaskIDs{Subtopology: r.Subtopology})
		}
		t := &(*list)[len(*list)-1]
		if t.Partitions = append(t.Partitions, r.Partition); epochs != nil && r.Role == Active {
			t.Epochs = append(t.Epochs, epochs[r.Task])
		}
	}
	return tasks
}
