package slow

import (
	"testing"
	"time"
)

func TestCutPrefix(t *testing.T) {
	const ms = time.Millisecond
	for prefix, want := range map[string]Conditions{
		"": {}, "rtt0-": {}, "rtt20-": {20 * ms, 0}, "fsync600-": {0, 600 * ms}, "rtt2-fsync5-": {2 * ms, 5 * ms},
	} {
		got, rest, found := CutPrefix(prefix + "rtt-1")
		if got != want || rest != "rtt-1" || found != (prefix != "") {
			t.Errorf("%q: got %+v, %q, %t", prefix, got, rest, found)
		}
	}
}
