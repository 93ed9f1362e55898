package clientquota

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/wire"
)

// A throttled AlterPartition would delay ISR changes in ZooKeeper mode, where it arrives on a broker's listener.
func TestRequestsOfBrokersAreExempt(t *testing.T) {
	for key, want := range map[kmsg.Key]bool{kmsg.AlterPartition: true, kmsg.WriteTxnMarkers: true, kmsg.Metadata: false} {
		var r wire.Request
		if r.Key = key.Int16(); isInterBroker(&r) != want {
			t.Errorf("%s: exempt is not %t", key.Name(), want)
		}
	}
}
