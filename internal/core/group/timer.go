package group

import (
	"container/heap"
	"time"
)

// timer calls a function at a deadline. Timers with the same deadline fire in the order in which they were
// set, so that runs are deterministic.
type timer struct {
	at    time.Time
	seq   uint64 // breaks ties between equal deadlines
	index int    // position in the heap; -1 if the timer is not set
	fire  func()
}

func newTimer(fire func()) *timer { return &timer{index: -1, fire: fire} }

func (t *timer) armed() bool { return t.index >= 0 }

// timerHeap holds all timers that are set. Changing a timer's deadline allocates nothing, which matters
// because every heartbeat changes one.
type timerHeap struct {
	heap []*timer
	seq  uint64
}

func (t *timerHeap) set(x *timer, at time.Time) {
	t.seq++
	x.at, x.seq = at, t.seq
	if x.armed() {
		heap.Fix(t, x.index)
	} else {
		heap.Push(t, x)
	}
}

func (t *timerHeap) cancel(x *timer) {
	if x != nil && x.armed() {
		heap.Remove(t, x.index)
	}
}

// popDue removes and returns the earliest timer if it is due, and otherwise returns nil.
func (t *timerHeap) popDue(now time.Time) *timer {
	if len(t.heap) == 0 || t.heap[0].at.After(now) {
		return nil
	}
	return heap.Pop(t).(*timer)
}

func (t *timerHeap) deadline() time.Time {
	if len(t.heap) == 0 {
		return time.Time{}
	}
	return t.heap[0].at
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (t *timerHeap) Len() int { return len(t.heap) }

func (t *timerHeap) Less(i, j int) bool {
	a, b := t.heap[i], t.heap[j]
	if !a.at.Equal(b.at) {
		return a.at.Before(b.at)
	}
	return a.seq < b.seq
}

func (t *timerHeap) Swap(i, j int) {
	t.heap[i], t.heap[j] = t.heap[j], t.heap[i]
	t.heap[i].index, t.heap[j].index = i, j
}

func (t *timerHeap) Push(x any) {
	y := x.(*timer)
	y.index = len(t.heap)
	t.heap = append(t.heap, y)
}

func (t *timerHeap) Pop() any {
	n := len(t.heap) - 1
	x := t.heap[n]
	t.heap[n] = nil
	t.heap = t.heap[:n]
	x.index = -1
	return x
}
