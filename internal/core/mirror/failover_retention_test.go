package mirror

import (
	"fmt"
	"testing"
	"time"
)

func TestRetentionAtFailover(t *testing.T) {
	for _, tc := range []struct {
		policy, ms, bytes string
		stopped           bool
		behind            time.Duration
		want              string
	}{
		{"delete", "100000", "5", false, 10 * time.Second, "map[]"},
		{"delete", "100000", "5", false, 11 * time.Second, "map[retention.ms:111000]"},
		{"compact,delete", "100000", "5", false, time.Hour, "map[retention.ms:-1]"},
		{"delete", "100000", "5", true, 0, "map[retention.bytes:-1 retention.ms:-1]"},
		{"delete", "9223372036854775807", "-1", false, time.Hour, "map[]"},
		{"delete", "-1", "-1", true, time.Hour, "map[]"},
		{"compact", "100000", "5", true, time.Hour, "map[]"},
	} {
		s := Settings{Known: true, Inherited: map[string]string{
			"cleanup.policy": tc.policy, "retention.ms": tc.ms, "retention.bytes": tc.bytes,
		}}
		if got := fmt.Sprint(RetentionAtFailover(s, tc.stopped, tc.behind)); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
