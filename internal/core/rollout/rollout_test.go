package rollout

import "testing"

const none = -1

func orNone(id int32, ok bool) int32 {
	if !ok {
		return none
	}
	return id
}

func TestFirst(t *testing.T) {
	for name, tt := range map[string]struct {
		set            Set
		replicas, want int32
	}{
		"one pod is down": {Set{Replicas: 3, Ready: 2}, 3, 2},
		"an ensemble":     {Set{FirstID: 1, Replicas: 3, Ready: 3}, 3, 3},
		"fewer brokers":   {Set{Replicas: 5, Ready: 5}, 4, 3},
		"more brokers":    {Set{Replicas: 3, Ready: 2}, 4, none},
		"all are down":    {Set{Replicas: 3}, 3, none},
		"OnDelete":        {Set{Replicas: 3, Ready: 2, Manual: true}, 3, none},
		"staged":          {Set{Replicas: 3, Ready: 2, Partition: 3}, 3, none},
	} {
		if got := orNone(tt.set.First(tt.replicas)); got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

func TestNext(t *testing.T) {
	for name, tt := range map[string]struct {
		set        Set
		pods       []PodState
		self, want int32
	}{
		"no rollout":           {Set{}, []PodState{Updated, Updated, Updated}, 2, none},
		"the first step":       {Set{}, []PodState{Outdated, Outdated, Updated}, 2, 1},
		"a lower pod is gone":  {Set{}, []PodState{Deleted, Outdated, Updated}, 2, 1},
		"a pod is skipped":     {Set{FirstID: 1000}, []PodState{Outdated, Updated, Updated}, 1002, 1000},
		"an old pod restarts":  {Set{}, []PodState{Outdated, Outdated, Updated}, 1, none},
		"the next one is gone": {Set{}, []PodState{Outdated, Deleted, Updated}, 2, none},
		"a canary":             {Set{Partition: 2}, []PodState{Outdated, Outdated, Updated}, 2, none},
		"OnDelete":             {Set{Manual: true}, []PodState{Outdated, Outdated, Updated}, 2, none},
	} {
		if got := orNone(tt.set.Next(tt.self, tt.pods)); got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

func TestMinISR(t *testing.T) {
	for name, tt := range map[string]struct {
		change MinISR
		ready  int32
		stored int
		want   bool
	}{
		"grown":                       {MinISR{Old: 1, New: 2}, 3, 1, true},
		"shrunk":                      {MinISR{Old: 2, New: 1}, 3, 2, true},
		"grown, with an own choice":   {MinISR{Old: 1, New: 2}, 3, 3, false},
		"unchanged":                   {MinISR{Old: 2, New: 2}, 3, 1, false},
		"production after growing":    {MinISR{Old: 2, New: 2, Raise: true}, 3, 1, true},
		"production in an outage":     {MinISR{Old: 2, New: 2, Raise: true}, 2, 1, false},
		"production, and raised":      {MinISR{Old: 2, New: 2, Raise: true}, 3, 3, false},
		"named after growing":         {MinISR{Old: 2, New: 2, Explicit: true}, 3, 1, true},
		"lowered for an outage":       {MinISR{Old: 2, New: 2, Explicit: true}, 2, 1, false},
		"raised by an operator":       {MinISR{Old: 2, New: 2, Explicit: true}, 3, 3, false},
		"lowered by the values":       {MinISR{Old: 2, New: 1, Explicit: true}, 3, 3, true},
		"the cluster is down":         {MinISR{Old: 1, New: 2, Explicit: true}, 0, 1, false},
		"the chart passes no minimum": {MinISR{Old: 2, New: 0}, 3, 2, false},
	} {
		got := tt.change.NeedsCheck(Set{Replicas: 3, Ready: tt.ready}) && tt.change.Replaces(tt.stored)
		if got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
	for replicas := 1; replicas <= 3; replicas++ {
		raised, named := MinISR{Old: 2, New: 2, Raise: true}, MinISR{Old: 1, New: 2, Explicit: true}
		if raised.Exempts(1, replicas) != (replicas == 2) || named.Exempts(1, replicas) {
			t.Errorf("a topic with %d replicas is treated wrongly", replicas)
		}
	}
}
