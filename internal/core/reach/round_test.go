package reach

import (
	"slices"
	"testing"
)

func TestWitnesses(t *testing.T) {
	for name, c := range map[string]struct {
		round Round
		want  []int64
	}{
		"no peers":            {Round{}, nil},
		"hung disks":          {Round{1: Reached, 2: Reached}, nil},
		"Apache's brokers":    {Round{1: Unsupported, 2: Unsupported}, nil},
		"one broken caller":   {Round{1: Unreached, 2: Reached}, nil},
		"closed port":         {Round{1: Unreached, 2: Unreached}, []int64{1, 2}},
		"one can be followed": {Round{1: Silent, 2: Unreached}, []int64{2}},
		"cut off":             {Round{1: Silent, 2: Silent}, []int64{1, 2}},
		"the only peer":       {Round{3: Unreached}, []int64{3}},
		"only one is sound":   {Round{1: Silent, 3: Silent}, nil},
	} {
		if got := c.round.Witnesses([]int64{1, 2}); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
