package ident

import (
	"cmp"
	"testing"
)

func TestString(t *testing.T) {
	tp := TopicPartition{Topic: "orders-eu", Partition: 12}
	if got, want := tp.String(), "orders-eu-12"; got != want {
		t.Errorf("String() = %q; want %q", got, want)
	}
}

// The order is not that of the strings, in which a-10 comes before a-2.
func TestCompare(t *testing.T) {
	sorted := []TopicPartition{{"a", -1}, {"a", 2}, {"a", 10}, {"a-1", 0}, {"b", 0}}
	for i, a := range sorted {
		for j, b := range sorted {
			if got, want := a.Compare(b), cmp.Compare(i, j); got != want {
				t.Errorf("%v.Compare(%v) = %d; want %d", a, b, got, want)
			}
		}
	}
}
