package pages

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/query/zkquery"
)

const overviewGroups = 5

type overview struct {
	Health                     findings
	Topics, Partitions, Groups int
	Lagging                    groupList

	// The rest needs the permission to describe the cluster.
	SeesCluster bool
	BrokersUp   int
	Stored      int64
	Brokers     []brokerRow
	BrokerPager pager
	Charts      []chart
	Quorum      *kafkaquery.Quorum
	Voters      []voterRow
	Ensemble    []serverRow
}

type brokerRow struct {
	ID                meta.NodeID
	Addr, Rack        string
	Status            status
	IsController      bool // in ZooKeeper mode
	Cordoned          int  // log directories that take no new replicas
	Leaders, Replicas int
	Size, DiskPercent int64 // the latter of its fullest log directory
	Color             int   // in the charts, or -1
}

type voterRow struct {
	ID             meta.NodeID
	Status         status
	LogEnd, Behind int64
}

func overviewPage(ctx context.Context, r *request) (any, error) {
	o := &overview{SeesCluster: r.SeesCluster()}
	var brokers []*kafkaquery.Broker
	var ensemble zkquery.Ensemble
	var quorumErr error
	var wg sync.WaitGroup
	if o.SeesCluster {
		wg.Go(func() { o.Health = r.findings(ctx) })
		wg.Go(func() { brokers = r.cluster.Brokers(ctx) })
		wg.Go(func() { o.Quorum, quorumErr = r.cluster.Quorum(ctx) })
		if r.HasZooKeeper() {
			wg.Go(func() { ensemble = r.ZooKeeper().Ensemble(ctx) })
		}
	} else if r.Kafka.CheckACLs() == nil {
		wg.Go(func() { o.Health = r.ownConsumers(ctx) })
	}
	survey := newGroupSurvey(r, kafkaquery.AllTopics)
	groups := survey.byLag(ctx)
	o.Groups, o.Lagging.Groups = len(groups), groups[:min(len(groups), overviewGroups)]
	survey.addAges(ctx, o.Lagging.Groups)
	r.watchLagging(o.Lagging.Groups)
	wg.Wait()
	if len(groups) == 0 && len(r.Warnings) > 0 {
		o.Groups = kafkaquery.Unknown
	}
	if o.SeesCluster {
		o.addBrokers(r, brokers)
		o.addCharts(brokers)
		o.addQuorum(r, quorumErr)
		o.Ensemble = describeEnsemble(ensemble)
		if err := r.Kafka.CheckACLs(); err != nil {
			r.warn(fmt.Errorf("other brokers are not queried, because %w", err))
		}
	}
	o.addPartitions(r)
	return o, nil
}

func (o *overview) addPartitions(r *request) {
	topics := r.cluster.Topics
	if o.SeesCluster {
		topics = r.cluster.Image().Topics()
	}
	var visible []health.Topic
	for t := range topics {
		o.Topics, o.Partitions = o.Topics+1, o.Partitions+len(t.Partitions)
		if !o.SeesCluster {
			visible = append(visible,
				health.Topic{Name: t.Name, MinISR: r.Kafka.MinISR(t.Name), Partitions: t.Partitions})
		}
	}
	if !o.SeesCluster && r.Kafka.CheckACLs() == nil {
		o.Health = append(health.TopicFindings(visible), o.Health...)
	}
}

func (o *overview) addBrokers(r *request, brokers []*kafkaquery.Broker) {
	leaders, replicas := map[meta.NodeID]int{}, map[meta.NodeID]int{}
	for t := range r.cluster.Image().Topics() {
		for _, p := range t.Partitions {
			leaders[p.Leader]++
			for _, id := range p.Replicas {
				replicas[id]++
			}
		}
	}
	var rows []brokerRow
	for i, b := range brokers {
		row := brokerRow{
			ID: b.ID, Rack: b.Rack, Leaders: leaders[b.ID], Replicas: replicas[b.ID], Status: o.brokerStatus(r, b),
			Size: kafkaquery.Unknown, DiskPercent: kafkaquery.Unknown, Color: -1,
		}
		if len(brokers) <= maxLayers {
			row.Color = i
		}
		row.Cordoned = len(b.CordonedLogDirs)
		row.IsController = r.Kafka.Controller != nil && r.Kafka.Controller() == b.ID
		if len(b.Endpoints) > 0 {
			row.Addr = net.JoinHostPort(b.Endpoints[0].Host, strconv.Itoa(int(b.Endpoints[0].Port)))
		}
		if len(b.Dirs) > 0 {
			o.addDisks(&row, b)
		}
		rows = append(rows, row)
	}
	brokerColumns.sort(r, rows)
	o.Brokers, o.BrokerPager = paginate(r, "page", rows)
}

func (o *overview) brokerStatus(r *request, b *kafkaquery.Broker) status {
	switch {
	case b.Fenced:
		return status{critical, "down"}
	case errors.Is(b.Err, kafkaquery.ErrOutdated):
		r.warn(fmt.Errorf("broker %d: %w", b.ID, b.Err))
		return status{neutral, "unknown"}
	case errors.As(b.Err, new(kerr.Code)) || errors.Is(b.Err, kafkaquery.ErrNoRoute):
		r.warn(fmt.Errorf("broker %d: %w", b.ID, b.Err))
	case b.Err != nil:
		return status{critical, "unreachable"}
	}
	o.BrokersUp++
	if b.InControlledShutdown {
		return status{warning, "stopping"}
	}
	return status{good, "up"}
}

func (o *overview) addDisks(row *brokerRow, b *kafkaquery.Broker) {
	row.Size = 0
	for _, size := range b.Replicas {
		row.Size += size
	}
	o.Stored += row.Size
	for _, dir := range b.Dirs {
		if dir.ErrorCode != 0 {
			row.Status = status{critical, "disk failed"}
		} else if dir.TotalBytes > 0 {
			row.DiskPercent = max(row.DiskPercent, int64(100-100*float64(dir.UsableBytes)/float64(dir.TotalBytes)))
		}
	}
}

func (o *overview) addCharts(brokers []*kafkaquery.Broker) {
	var records, in, out []series
	for _, b := range brokers {
		name := fmt.Sprint("broker ", b.ID)
		records = append(records, series{name, b.RecordsIn})
		in, out = append(in, series{name, b.BytesIn}), append(out, series{name, b.BytesOut})
	}
	o.Charts = []chart{
		newChart("Records in", countScale, records),
		newChart("Bytes in", byteScale, in),
		newChart("Bytes out", byteScale, out),
	}
}

func (o *overview) addQuorum(r *request, err error) {
	if err != nil {
		r.warn(fmt.Errorf("metadata quorum: %w", err))
	}
	q := o.Quorum
	if q == nil {
		return
	}
	members := healthquery.QuorumMembers(q)
	for i, v := range q.CurrentVoters {
		row := voterRow{ID: meta.NodeID(v.ReplicaID), LogEnd: v.LogEndOffset, Behind: kafkaquery.Unknown}
		if v.LogEndOffset >= 0 {
			row.Behind = max(0, q.HighWatermark-v.LogEndOffset)
		}
		switch {
		case members[i].Leader:
			row.Status = status{good, "leader"}
		case members[i].Silent():
			row.Status = status{critical, "unreachable"}
		case members[i].Behind():
			row.Status = status{warning, "catching up"}
		default:
			row.Status = status{good, "follower"}
		}
		o.Voters = append(o.Voters, row)
	}
}
