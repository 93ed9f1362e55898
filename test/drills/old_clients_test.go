//go:build processes && linux

package drills

import (
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/core/health"
)

func oldClient(d *drill) {
	node := d.startKRaft("", combined)[0]
	d.createTopic("1")
	d.inject(func() {
		conn, err := net.Dial("tcp", node.Address())
		d.must(err)
		_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ListOffsetsRequest{Version: 0}, 1))
		d.must(err, conn.Close())
	}, health.OldRequestVersions, "Kafka 4 removed.*refused")
	d.runBlock("configs")
	d.produce(d.client(kgo.MaxVersions(kversion.V0_10_2()), kgo.DisableIdempotentWrite()), []byte("old"))
	d.must(node.Stop(syscall.SIGTERM), node.Start()) // Otherwise the client stays listed for a day.
}
