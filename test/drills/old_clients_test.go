//go:build processes && linux

package drills

import (
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/internal/core/health"
)

func oldClient(d *drill) {
	node := d.startCluster(1)[0]
	d.createTopic("1")
	d.inject(func() {
		conn := d.loggedInConnection(node.Address())
		_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ListOffsetsRequest{Version: 0}, 1))
		d.must(err, conn.Close())
	}, health.OldRequestVersions, "Kafka 4 removed.*refused")
	d.runBlock("configs", "KEEP=true")
	d.produce(d.client(kgo.MaxVersions(kversion.V0_10_2()), kgo.DisableIdempotentWrite()), []byte("old"))
	d.must(node.Stop(syscall.SIGTERM), node.Start()) // Otherwise the client stays listed for a day.
}
