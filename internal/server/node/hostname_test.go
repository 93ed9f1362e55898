package node

import (
	"context"
	"testing"
)

func TestQualifyOnlyAddsADomain(t *testing.T) {
	for canonical, want := range map[string]string{
		"k1.kafka.test.": "k1.kafka.test", "k1.": "k1", "localhost.": "k1", "k10.kafka.test.": "k1", "": "k1",
	} {
		lookup := func(context.Context, string) (string, error) { return canonical, nil }
		if got := qualify("k1", lookup); got != want {
			t.Errorf("%q: got %q, want %q", canonical, got, want)
		}
	}
}
