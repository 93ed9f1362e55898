package zkcontroller

import (
	"cmp"
	"context"
	"math"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// readBrokers makes the image hold exactly the brokers that have a registration.
func (l *leader) readBrokers(ctx context.Context) error {
	names, err := l.zk.watchChildren(ctx, znode.BrokersPath)
	if err != nil {
		return err
	}
	img, live := l.image(), map[meta.NodeID]bool{}
	var recs []record.Metadata
	err = l.zk.getChildren(ctx, znode.BrokersPath, names, true, func(name string, r *zkclient.Result) {
		if isAbsent(r.Err) {
			return
		}
		id, nameErr := znode.ParseBrokerID(name)
		body, bodyErr := znode.DecodeBroker(r.Data)
		old, rec := img.Broker(id), zkmeta.BrokerRecord(id, body, int64(r.Stat.Czxid))
		known := old != nil && old.Epoch == rec.BrokerEpoch
		if err := cmp.Or(r.Err, nameErr, bodyErr); err != nil {
			l.skip(znode.BrokersPath+"/"+name, err)
			live[id] = known // Its session is alive, at the address that it had.
			return
		}
		if !known {
			l.newBrokers = append(l.newBrokers, id)
		}
		rec.InControlledShutdown = known && old.InControlledShutdown
		live[id], recs = true, append(recs, rec)
	})
	if err != nil {
		return err
	}
	for b := range img.Brokers() {
		if !live[b.ID] {
			recs = append(recs, &record.UnregisterBroker{BrokerID: b.ID, BrokerEpoch: b.Epoch})
		}
	}
	l.reconcileAll = true
	return l.adopt(recs...)
}

// readProducerIDs follows the blocks that brokers take directly, as Apache's do below version 3.0.
func (l *leader) readProducerIDs(ctx context.Context) error {
	r, err := l.zk.watch(ctx, zkclient.GetOp(znode.ProducerIDBlockPath, false))
	if err != nil {
		return err
	}
	block, err := znode.DecodeProducerIDBlock(r.Data)
	next := block.End + 1
	if err = cmp.Or(r.Err, err); err != nil {
		l.skip(znode.ProducerIDBlockPath, err)
		next = math.MaxInt64 // No id is known to be unused, so allocations fail.
	}
	l.store.NextProducerID, l.store.ProducerVersion = next, r.Stat.Version
	if next == l.image().NextProducerID() {
		return nil
	}
	return l.adopt(&record.ProducerIDs{NextProducerID: next})
}

// markOfflineReplicas takes the replicas for which LeaderAndIsr reported a storage error out of service,
// until their broker accepts a role for them or registers again.
func (l *leader) markOfflineReplicas() error {
	for id, s := range l.brokers.live {
		p, offline := l.planner(), s.takeOffline()
		if !p.CheckEpoch(id, s.brokerEpoch).OK() {
			continue
		}
		var recs [][]byte
		for replica, lost := range offline {
			dir := meta.DirMigrating // any directory that works
			if lost {
				dir = meta.DirLost
			}
			more, _ := p.AssignDirectory(id, replica.TopicID, replica.Partition, dir) // It may be gone by now.
			recs = append(recs, more...)
		}
		if err := l.append(recs); err != nil {
			return err
		}
	}
	return nil
}
