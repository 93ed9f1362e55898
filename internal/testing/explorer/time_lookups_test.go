package explorer

import "testing"

func TestCheckLookup(t *testing.T) {
	log := replicaLog{start: 1, entries: []entry{
		{offset: 1, timestamp: 10}, {offset: 2, timestamp: 30}, {offset: 3, timestamp: 20},
	}}
	for at, right := range map[int64]int64{5: 1, 10: 1, 20: 2, 31: -1} {
		for offset := int64(-1); offset <= 3; offset++ {
			if err := checkLookup(log, at, offset); (err == nil) != (offset == right) {
				t.Errorf("offset %d for time %d: %v", offset, at, err)
			}
		}
	}
}
