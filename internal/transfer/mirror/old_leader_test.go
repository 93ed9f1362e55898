//go:build long

package mirror_test

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	core "github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

// oldLeaderConn changes the acks of conditional appends while isOld is set. The broker then answers
// INVALID_REQUIRED_ACKS, as Apache Kafka does.
type oldLeaderConn struct {
	net.Conn
	isOld *atomic.Bool
}

func (c oldLeaderConn) Write(request []byte) (int, error) {
	if c.isOld.Load() {
		const timeout = "\x00\x00\x27\x10"
		request = bytes.Replace(request, []byte("\x4b\x01"+timeout), []byte("\x4b\x02"+timeout), 1)
	}
	return c.Conn.Write(request)
}

func TestRun_ReportsAnOldLeaderOfAnIdlePartition(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		var isOld atomic.Bool
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
			conn, err := p.to.Net.Host(clustertest.ClientHost).Dial(ctx, addr)
			return oldLeaderConn{conn, &isOld}, err
		}
		p.config.Destination = p.to.ClientOptions(kgo.Dialer(dial))
		p.start()
		p.awaitCopy("t", 0)
		isOld.Store(true)
		time.Sleep(time.Minute)
		await(p, "the problem", true, func() bool { return strings.Contains(p.status("t").Problem, "Kalda 0.4.0") })

		isOld.Store(false) // No client has written, so the copy goes on.
		p.from.Produce("t", 0, "d")
		p.awaitCopy("t", 0)
		await(p, "the problem", "", func() string { return p.status("t").Problem })
	})
}

func TestStop_AClientHasWrittenToAnIdlePartition(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.start()
		p.awaitCopy("t", 0)
		time.Sleep(5 * time.Second)
		// This leaves the log as an old leader would after a client's write.
		writer := destination.New(p.to.client)
		copies, err := writer.Mirrors(p.Context(), nil)
		p.to.check(nil, err)
		meta := batch.MetaWithoutProducer(3, 0, time.Now().UnixMilli())
		foreign, err := batch.Build(nil, meta, []batch.Record{{Value: []byte("foreign")}})
		p.to.check(nil, err)
		appends := []destination.Append{{Target: copies[0].Targets()[0], End: 3, Batches: foreign}}
		p.to.check(nil, writer.Append(p.Context(), appends)[0].Err)

		time.Sleep(time.Minute)
		expect(p, "cause", p.cause("t"), core.CauseTruncated)
		p.config.DryRun = true
		p.fails(mirror.Failover, "a client wrote to the copy")
		p.from.Produce("t", 0, "d", "e")
		time.Sleep(time.Minute)
		expect(p, "copy", p.to.values("t"), "a b c foreign")
	})
}
