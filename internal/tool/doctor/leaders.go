package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// leaderChangeTime is how long a leader may refuse clients without a finding, as it does in any election.
const leaderChangeTime = time.Second

// leadership is a partition with its leader.
type leadership struct {
	topic             string
	partition, leader int32
}

// checkLeaders reports the partitions whose leader keeps refusing clients.
func (x *examination) checkLeaders(ctx context.Context, cl *kgo.Client, server kmsg.Requestor) {
	before := refusingLeaders(ctx, cl, server)
	if len(before) == 0 || !clock.Sleep(ctx.Done(), leaderChangeTime) {
		return
	}
	var names []string
	for l := range refusingLeaders(ctx, cl, server) {
		if before[l] {
			names = append(names, fmt.Sprintf("%s-%d on broker %d", l.topic, l.partition, l.leader))
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		x.addFinding(Error, "cluster", abbreviateList(names), fmt.Sprintf("%d partitions have a leader that does not serve clients", len(names)),
			"Start the brokers that are down. If that does not help, look for \"partition waits\" and for disk errors in the leader's log.")
	}
}

// refusingLeaders probes all leaders in the server's metadata at once. It omits those that do not answer.
func refusingLeaders(ctx context.Context, cl *kgo.Client, server kmsg.Requestor) map[leadership]bool {
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, server)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	refusing := map[leadership]bool{}
	var mu sync.Mutex
	var probes sync.WaitGroup
	for leader, partitions := range kclient.PartitionsByLeader(md) {
		probes.Go(func() {
			failed, _ := kclient.ProbeLeader(ctx, cl.Broker(int(leader)), partitions)
			mu.Lock()
			defer mu.Unlock()
			for _, f := range failed {
				if errors.Is(f.Err, kerr.NotLeaderForPartition) || errors.Is(f.Err, kerr.KafkaStorageError) {
					refusing[leadership{f.Topic, f.Partition, leader}] = true
				}
			}
		})
	}
	probes.Wait()
	return refusing
}
