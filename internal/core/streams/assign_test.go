package streams

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// twoSubtopologies has stateless tasks in "0" and tasks with a changelog in "1".
func twoSubtopologies(t *testing.T, stateless, stateful int32) *Layout {
	t.Helper()
	l, err := layoutOf(subtopologies{
		{ID: "0", Sources: []string{"a"}}, {ID: "1", Sources: []string{"b"}, Changelogs: internal{{Name: "c"}}},
	}, counts{"a": stateless, "b": stateful, "c": stateful})
	if err != nil || l.Problem != nil {
		t.Fatal(err, l)
	}
	return l
}

func activeOf(a Assignment) Assignment {
	return slices.DeleteFunc(slices.Clone(a), func(r TaskWithRole) bool { return r.Role != Active })
}

// checkedAssign checks the rules of Assign, and stores the result as the members' previous assignment.
func checkedAssign(t *testing.T, l *Layout, members []Member, standbys int) (movedActive int) {
	t.Helper()
	copies, byProcess := map[TaskWithRole]int{}, map[string]map[Task]bool{}
	var loads []int
	for i, a := range l.Assign(members, standbys) {
		m := &members[i]
		if byProcess[m.Process] == nil {
			byProcess[m.Process] = map[Task]bool{}
		}
		for _, r := range a {
			if copies[r]++; byProcess[m.Process][r.Task] || !l.HasTask(r.Task) {
				t.Fatalf("process %s must not get %v", m.Process, r)
			}
			byProcess[m.Process][r.Task] = true
		}
		_, added := activeOf(a).SplitByMembership(m.PreviousTarget)
		m.PreviousTarget, loads, movedActive = a, append(loads, len(activeOf(a))), movedActive+len(added)
	}
	all, stateful := l.listTasks()
	for _, task := range all {
		want := 0
		if slices.Contains(stateful, task) {
			want = min(standbys, len(byProcess)-1)
		}
		if copies[TaskWithRole{Active, task}] != 1 || copies[TaskWithRole{Standby, task}] != want {
			t.Fatalf("task %v: %v", task, copies)
		}
	}
	if slices.Max(loads)-slices.Min(loads) > 1 {
		t.Fatalf("active tasks: %v", loads)
	}
	return movedActive
}

func TestAssignKeepsItsRulesAndMovesLittle(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		l, standbys := twoSubtopologies(t, 1+r.Int32N(12), 1+r.Int32N(12)), r.IntN(3)
		newMember := func() Member { return Member{Process: fmt.Sprint(r.IntN(4))} }
		members := []Member{newMember()}
		tasks := checkedAssign(t, l, members, standbys)
		for range 12 {
			most := 0
			if i := r.IntN(len(members)); len(members) > 1 && r.IntN(3) == 0 {
				most = len(activeOf(members[i].PreviousTarget))
				members = slices.Delete(members, i, i+1)
			} else {
				members = slices.Insert(members, i, newMember())
				most = (tasks + len(members) - 1) / len(members)
			}
			if moved := checkedAssign(t, l, members, standbys); moved > most {
				t.Fatalf("seed %d: %d active tasks moved, and %d suffice", seed, moved, most)
			}
			if moved := checkedAssign(t, l, members, standbys); moved > 0 {
				t.Fatalf("seed %d: %d active tasks moved without a change", seed, moved)
			}
		}
	}
}

func TestAnOrphanedTaskGoesWhereItsStateIs(t *testing.T) {
	l, task := twoSubtopologies(t, 1, 1), Task{"1", 0}
	for name, third := range map[string]Member{
		"standby": {Process: "c", PreviousTarget: Assignment{{Standby, task}}},
		"offsets": {Process: "c", Offsets: map[Task]int64{task: 9}},
	} {
		members := []Member{{Process: "a"}, {Process: "b", Offsets: map[Task]int64{task: 8}}, third}
		if got := l.Assign(members, 0); !got[2].Has(TaskWithRole{Active, task}) {
			t.Errorf("%s: Assign() = %v; want %v active on the third member", name, got, task)
		}
	}
}

func TestMembersThatJoinOneByOneShareEachSubtopology(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		l := twoSubtopologies(t, 1+r.Int32N(12), 1+r.Int32N(36))
		var members []Member
		for n := range 6 {
			members = slices.Insert(members, r.IntN(n+1), Member{Process: fmt.Sprint(n)})
			checkedAssign(t, l, members, 0)
			shares := map[string][]int{"0": make([]int, n+1), "1": make([]int, n+1)}
			for i, m := range members {
				for _, task := range m.PreviousTarget {
					shares[task.Subtopology][i]++
				}
			}
			for _, counts := range shares {
				if slices.Max(counts)-slices.Min(counts) > 2 {
					t.Fatalf("seed %d: the shares are %v", seed, shares)
				}
			}
		}
	}
}
