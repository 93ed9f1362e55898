package metrics

import (
	"fmt"
	"testing"
)

// Numbered znodes below the root must not fill the memory with counters.
func TestNamespaces_AreBounded(t *testing.T) {
	var n Namespaces
	for i := range 3 * maxNamespaces {
		n.Of(fmt.Sprint("/job", i))
	}
	if len(n.byName) != maxNamespaces || n.Of("/job5") == nil || n.Of("/late") != nil || n.Of("") != nil {
		t.Errorf("%d are counted", len(n.byName))
	}
}
