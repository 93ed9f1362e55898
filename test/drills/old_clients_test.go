//go:build processes && linux

package drills

import (
	"context"
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/core/health"
)

// loggedInConnection takes over a client's connection, for a request that the client would refuse to send.
func (d *drill) loggedInConnection() (conn net.Conn) {
	client := d.client(kgo.Dialer(func(ctx context.Context, _, address string) (_ net.Conn, err error) {
		conn, err = d.security.Dial(ctx, address)
		return conn, err
	}))
	_, err := kmsg.NewPtrMetadataRequest().RequestWith(d.Ctx, client.SeedBrokers()[0])
	d.must(err)
	return conn
}

func oldClient(d *drill) {
	node := d.startCluster(1)[0]
	d.createTopic("1")
	d.inject(func() {
		conn := d.loggedInConnection()
		_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ListOffsetsRequest{Version: 0}, 1))
		d.must(err, conn.Close())
	}, health.OldRequestVersions, "Kafka 4 removed.*refused")
	d.runBlock("configs")
	d.produce(d.client(kgo.MaxVersions(kversion.V0_10_2()), kgo.DisableIdempotentWrite()), []byte("old"))
	d.must(node.Stop(syscall.SIGTERM), node.Start()) // Otherwise the client stays listed for a day.
}
