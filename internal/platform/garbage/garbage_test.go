package garbage

import (
	"runtime/debug"
	"testing"
)

var sink []byte

func TestPace_HoldsTheLimitWhenTheCollectorDoesNot(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const most, each = 32 << 20, 1 << 20
	SetLimit(most)
	defer SetLimit(0)
	for range 100 {
		Pace(each)
		sink = make([]byte, each)
		if got := mappedBytes(); got > most+4*int64(len(sink)) {
			t.Fatalf("%d MiB are mapped", got>>20)
		}
	}
}
