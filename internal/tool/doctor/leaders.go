package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// leadership is a partition with its leader.
type leadership struct {
	topic             string
	partition, leader int32
}

// checkLeaders reports silent leaders, and the partitions whose leader keeps refusing clients.
func (x *examination) checkLeaders(ctx context.Context, cl *kgo.Client, server kmsg.Requestor) {
	before, silent := probeLeaders(ctx, cl, server)
	if len(silent) > 0 && ctx.Err() == nil {
		x.addFinding(Warning, "cluster", abbreviateList(silent), "a leader of partitions does not answer within "+dialTimeout.String(),
			"Check whether its process is paused or overloaded, and check its connection limits and security settings.")
	}
	if len(before) == 0 || !clock.Sleep(ctx.Done(), kclient.LeaderChangeTime) {
		return
	}
	var names []string
	after, _ := probeLeaders(ctx, cl, server)
	for l := range after {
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

// refusals are the errors of a leader that does not serve all acknowledged records.
var refusals = []*kerr.Error{kerr.NotLeaderForPartition, kerr.KafkaStorageError, kerr.OffsetNotAvailable}

// probeLeaders probes all leaders in the server's metadata at once.
func probeLeaders(
	ctx context.Context, cl *kgo.Client, server kmsg.Requestor,
) (refusing map[leadership]bool, silent []string) {
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, server)
	if err != nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	refusing = map[leadership]bool{}
	var mu sync.Mutex
	var probes sync.WaitGroup
	for leader, partitions := range kclient.GroupByLeader(kclient.PartitionsWithLeader(md)) {
		probes.Go(func() {
			failed, err := kclient.ProbeLeader(ctx, cl.Broker(int(leader)), partitions)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, fmt.Sprintf("broker %d", leader))
			}
			for _, f := range failed {
				if slices.Contains(refusals, f.Err) {
					refusing[leadership{f.Topic, f.Partition, leader}] = true
				}
			}
		})
	}
	probes.Wait()
	slices.Sort(silent)
	return refusing, silent
}
