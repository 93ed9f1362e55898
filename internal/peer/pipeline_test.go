package peer

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transport/memnet"
)

func fetchOf(replica int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID = 14, replica
	return req
}

func TestPipeline(t *testing.T) {
	withClient(t, Config{}, func(t *testing.T, c *Client, network *memnet.Network) {
		if err := c.Send(fetchOf(0)); !errors.Is(err, ErrPipelineEnded) {
			t.Fatalf("without a connection: %v", err)
		}
		if err := heartbeat(t, c); err != nil {
			t.Fatal(err)
		}
		network.SetLatency(time.Second)
		began := time.Now() // on the virtual clock
		for i := range int32(20) {
			req := fetchOf(i)
			req.Rack = strings.Repeat("r", 30_000) // Together they exceed the connection's window.
			if err := c.Send(req); err != nil {
				t.Fatal(err)
			}
		}
		resp := kmsg.FetchResponse{Version: 14}
		for i := range int32(3) {
			<-c.Readable()
			if err := c.Receive(t.Context(), &resp); err != nil || resp.SessionID != i {
				t.Fatalf("response %d: got %d, %v", i, resp.SessionID, err)
			}
		}
		if took := c.ResponseBegan().Sub(began); took != 2*time.Second {
			t.Errorf("three responses took %v", took)
		}
		c.Readable()
		if err := c.CallInto(t.Context(), fetchOf(99), &resp); err != nil || resp.SessionID != 99 {
			t.Errorf("a call behind other requests: got %d, %v", resp.SessionID, err)
		}
		<-c.Readable()
		if err := c.Receive(t.Context(), &resp); !errors.Is(err, ErrPipelineEnded) {
			t.Errorf("a discarded response: %v", err)
		}
	})
}
