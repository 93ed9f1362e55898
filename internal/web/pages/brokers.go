package pages

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

var brokerColumns = columns[brokerRow]{
	"broker":   by(func(b brokerRow) meta.NodeID { return b.ID }),
	"state":    by(func(b brokerRow) level { return -b.Status.Level }),
	"address":  by(func(b brokerRow) string { return b.Addr }),
	"leaders":  by(func(b brokerRow) int { return b.Leaders }),
	"replicas": by(func(b brokerRow) int { return b.Replicas }),
	"stored":   by(func(b brokerRow) int64 { return b.Size }),
	"disk":     by(func(b brokerRow) int64 { return b.DiskPercent }),
}

// needsCluster refuses a user who may not describe the cluster.
func (r *request) needsCluster() error {
	return r.require(acl.Describe, acl.Cluster, acl.ClusterName)
}

// brokersPage is the overview's part about brokers.
func brokersPage(ctx context.Context, r *request) (any, error) {
	if err := r.needsCluster(); err != nil {
		return nil, err
	}
	o, brokers := &overview{Health: r.findings(ctx)}, r.cluster.Brokers(ctx)
	o.addBrokers(r, brokers)
	o.addCharts(brokers)
	return o, nil
}

type brokerDetail struct {
	overview  // of this broker alone
	Endpoints []meta.Endpoint
	Dirs      []dirRow
	Replicas  []replicaRow
	Pager     pager
	Settings  []settingRow
}

type dirRow struct {
	Path              string
	Status            status
	Replicas          int
	Size, Free, Total int64
}

type replicaRow struct {
	ident.TopicPartition
	Role status
	Dir  string
	Size int64
}

var replicaColumns = columns[replicaRow]{
	"topic":     func(a, b replicaRow) int { return a.Compare(b.TopicPartition) },
	"role":      by(func(r replicaRow) string { return r.Role.Text }),
	"directory": by(func(r replicaRow) string { return r.Dir }),
	"size":      by(func(r replicaRow) int64 { return r.Size }),
}

func brokerPage(ctx context.Context, r *request) (any, error) {
	if err := r.needsCluster(); err != nil {
		return nil, err
	}
	id := r.http.PathValue("broker")
	brokers := slices.DeleteFunc(r.cluster.Brokers(ctx), func(b *kafkaquery.Broker) bool {
		return strconv.Itoa(int(b.ID)) != id
	})
	if len(brokers) == 0 {
		return nil, refuse(http.StatusNotFound, "There is no broker %s.", id)
	}
	b := brokers[0]
	r.Title = "Broker " + id
	d := &brokerDetail{Endpoints: b.Endpoints}
	d.Health = slices.DeleteFunc(r.findings(ctx), func(f health.Finding) bool { return f.Node != id })
	d.addBrokers(r, brokers)
	d.addCharts(brokers)
	stored := d.addDirs(b)
	var rows []replicaRow
	for t := range r.cluster.Topics {
		for i, p := range t.Partitions {
			if !slices.Contains(p.Replicas, b.ID) {
				continue
			}
			name := ident.TopicPartition{Topic: t.Name, Partition: int32(i)}
			row := cmp.Or(stored[name], replicaRow{TopicPartition: name, Size: kafkaquery.Unknown})
			row.Role = replicaRole(p, b.ID)
			rows = append(rows, row)
		}
	}
	replicaColumns.sort(r, rows)
	d.Replicas, d.Pager = paginate(r, "page", rows)
	if !b.Fenced {
		settings, err := r.cluster.BrokerSettings(ctx, b.ID)
		if !kafkaquery.IsDenial(err) {
			r.warn(err)
		}
		isDefault := func(s settingRow) bool { return s.source == kmsg.ConfigSourceDefaultConfig }
		d.Settings = slices.DeleteFunc(settingRows(settings), isDefault)
	}
	return d, nil
}

// addDirs adds the log directories, and returns the place and size of each replica.
func (d *brokerDetail) addDirs(b *kafkaquery.Broker) map[ident.TopicPartition]replicaRow {
	stored := map[ident.TopicPartition]replicaRow{}
	for _, dir := range b.Dirs {
		row := dirRow{Path: dir.Dir, Status: status{good, "online"}, Free: dir.UsableBytes, Total: dir.TotalBytes}
		if dir.ErrorCode != 0 {
			row.Status = status{critical, "offline"}
		}
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				row.Replicas, row.Size = row.Replicas+1, row.Size+p.Size
				if name := (ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}); !p.IsFuture {
					stored[name] = replicaRow{TopicPartition: name, Dir: dir.Dir, Size: p.Size}
				}
			}
		}
		d.Dirs = append(d.Dirs, row)
	}
	return stored
}

func replicaRole(p *meta.Partition, id meta.NodeID) status {
	switch {
	case p.Leader == id:
		return status{good, "leader"}
	case p.Leader == meta.NoNode:
		return status{critical, "offline"}
	case slices.Contains(p.ISR, id):
		return status{neutral, "follower"}
	case slices.Contains(p.Adding, id):
		return status{neutral, "being added"}
	}
	return status{warning, "out of sync"}
}
