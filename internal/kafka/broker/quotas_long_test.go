//go:build long

package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// With acks=0 there is no reply to carry a throttle time, so the connection is only muted.
func TestProduceQuotaWithoutAcks(t *testing.T) {
	f := start(t, shortWindow)
	f.topic("t", 1)
	f.quota("user", "ANONYMOUS", "producer_byte_rate", 1000)
	c := f.dial()
	began := time.Now()
	c.send(produceTo("t", 0, 0, records(40)), 9)
	roundTrip[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
	if waited := time.Since(began); waited < 100*time.Millisecond {
		t.Errorf("read again after %v", waited)
	}
}
