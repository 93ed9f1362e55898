//go:build long

package clustertest

import (
	"encoding/binary"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// librdkafka can keep losing a coordinator if it reads both replies at once.
func TestPipelinedFindCoordinatorRepliesArriveApart(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn(offsetsTopic, []int32{1})
		conn, err := c.dial(t.Context(), "tcp", c.Node(1).Addr())
		c.must(err)
		defer conn.Close()
		req := &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "g"}
		frame := new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)
		_, err = conn.Write(append(frame, frame...))
		c.must(err)
		receive := func() time.Time {
			var size uint32
			c.must(binary.Read(conn, binary.BigEndian, &size))
			_, err := io.CopyN(io.Discard, conn, int64(size))
			c.must(err)
			return time.Now()
		}
		if first, second := receive(), receive(); second.Sub(first) != 2*time.Millisecond {
			t.Errorf("the replies are %v of virtual time apart", second.Sub(first))
		}
	})
}
