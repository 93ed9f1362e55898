package sortedmap

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// Each copy must keep the entries that the map had when it was copied, in order.
func TestCopiesMatchAPlainMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	m, model := new(Map[int]), map[string]int{}
	copies := map[*Map[int]]map[string]int{m: model}
	for step := range 5000 {
		key := strconv.Itoa(random.IntN(500))
		want, present := model[key]
		if got, ok := m.Get(key); got != want || ok != present {
			t.Fatalf("step %d: Get(%s) = %d, %t, want %d, %t", step, key, got, ok, want, present)
		}
		if random.IntN(3) > 0 {
			m.Set(key, step)
			model[key] = step
		} else if got, ok := m.Delete(key); got != want || ok != present {
			t.Fatalf("step %d: Delete(%s) = %d, %t, want %d, %t", step, key, got, ok, want, present)
		} else {
			delete(model, key)
		}
		if step%250 == 0 {
			copies[m.Copy()] = maps.Clone(model)
		}
	}
	for m, model := range copies {
		var want []int
		for _, key := range slices.Sorted(maps.Keys(model)) {
			want = append(want, model[key])
		}
		if got := slices.Collect(m.Values()); !slices.Equal(got, want) || m.Len() != len(want) ||
			!maps.Equal(maps.Collect(m.Scan), model) {
			t.Fatalf("got the values %v, want %v", got, want)
		}
	}
}

func TestRangesIncludeTheirFirstKey(t *testing.T) {
	var m Map[int]
	for i, key := range []string{"a", "b", "c", "d"} {
		m.Set(key, i)
	}
	var visited string
	visit := func(key string, _ int) bool { visited += key; return len(visited) != 2 }
	m.Ascend("b", visit)
	m.Descend("c", visit)
	if visited != "bccba" {
		t.Fatalf("visited %q, want bccba", visited)
	}
}

func TestAFieldKeepsItsEntriesApartFromItsCopy(t *testing.T) {
	original := new(Field[int])
	Of(original).Set("a", 1)
	copied := CopyField(original)
	Of(copied).Set("b", 2)
	if got := slices.Collect(Of(original).Values()); !slices.Equal(got, []int{1}) {
		t.Errorf("the original holds %v, want [1]", got)
	}
	if got := slices.Collect(Of(copied).Values()); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("the copy holds %v, want [1 2]", got)
	}
}
