package wire

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestThrottledConnectionLogsOncePerInterval(t *testing.T) {
	inMemory(t, func(t *testing.T, f *fixture) {
		const intervals, requests = 3, 20
		c := f.dial()
		if err := c.SetDeadline(time.Now().Add(2 * intervals * throttleLogInterval)); err != nil {
			t.Fatal(err)
		}
		for range intervals {
			for range requests {
				c.send(frame(keyHandOver, 0, 1, nil))
				r := <-f.unanswered
				r.Mute(time.Millisecond)
				r.Reply(&kmsg.HeartbeatResponse{})
				c.readReply(1)
				synctest.Wait()
			}
			time.Sleep(throttleLogInterval)
		}
		if got := strings.Count(f.logs.String(), "throttling a client"); got != intervals {
			t.Errorf("the log has %d lines about throttling; want %d:\n%s", got, intervals, f.logs)
		}
		if got := f.cfg.Metrics.QuotaWaits.Load(); got != intervals*requests {
			t.Errorf("QuotaWaits = %d; want %d", got, intervals*requests)
		}
	})
}
