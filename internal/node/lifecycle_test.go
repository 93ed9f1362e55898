package node

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that was unregistered while it runs (kafka-cluster unregister) stops when told to: no controller has anything
// to take over from it. It waited for leave until whoever stops it lost patience.
func TestNode_StopsAfterItWasUnregistered(t *testing.T) {
	n, log := started(t, embedded(t, t.TempDir()))
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = n.cfg.NodeID
	resp, err := req.RequestWith(t.Context(), client(t, n))
	if err != nil || resp.ErrorCode != 0 {
		t.Fatal(resp, err)
	}
	if err := n.Stop(context.WithoutCancel(t.Context())); err != nil {
		t.Errorf("%v\n%s", err, log)
	}
}
