package pages

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

type topicList struct {
	Topics []topicRow
	Pager  pager

	BrokersWithoutRates []meta.NodeID
}

type topicRow struct {
	*meta.Topic
	Internal                 bool
	Factor, InSync, Replicas int
	State                    partitionState // the worst
	Records, Size            int64
	Rates                    traffic.Rates
	Mirror                   *mirrorView // nil for an ordinary topic
}

func (t *topicRow) isUnhealthy() bool {
	return t.State >= underReplicated || t.Mirror != nil && t.Mirror.Status.Level >= warning
}

func newTopicRow(t *meta.Topic, states []partitionState) topicRow {
	row := topicRow{Topic: t, Internal: isInternal(t.Name)}
	for i, p := range t.Partitions {
		row.Factor = max(row.Factor, len(p.Replicas)-len(p.Adding))
		row.InSync, row.Replicas = row.InSync+len(p.ISR), row.Replicas+len(p.Replicas)
		row.State = max(row.State, states[i])
	}
	return row
}

var topicColumns = columns[topicRow]{
	"topic":       by(func(t topicRow) string { return t.Name }),
	"state":       by(func(t topicRow) partitionState { return -t.State }),
	"partitions":  by(func(t topicRow) int { return len(t.Partitions) }),
	"replication": by(func(t topicRow) int { return t.Factor }),
	"records":     by(func(t topicRow) int64 { return t.Records }),
	"size":        by(func(t topicRow) int64 { return t.Size }),
	"records-in":  by(func(t topicRow) float64 { return t.Rates.RecordsIn }),
	"in":          by(func(t topicRow) float64 { return t.Rates.BytesIn }),
	"out":         by(func(t topicRow) float64 { return t.Rates.BytesOut }),
}

func topicsPage(ctx context.Context, r *request) (any, error) {
	var topics []*meta.Topic
	for t := range r.cluster.Topics {
		if r.matches(t.Name) {
			topics = append(topics, t)
		}
	}
	mirrors := loadMirrors(ctx, r, topics...)
	rates := loadRates(ctx, r, "")
	var rows, internal []topicRow
	for _, t := range topics {
		row := newTopicRow(t, partitionStatesOf(t, r.Kafka.MinISR))
		row.Mirror = mirrors[t.Name]
		row.Rates = rates.ofTopic(t)
		switch {
		case r.Query.Has("unhealthy") && !row.isUnhealthy():
		case row.Internal:
			internal = append(internal, row)
		default:
			rows = append(rows, row)
		}
	}
	rows = append(rows, internal...)
	// The leaders are asked about the other pages' topics only to sort by their answers.
	column, _ := r.sortedBy()
	needsAll := column == "records" || column == "size"
	if needsAll {
		loadTotals(ctx, r, rows)
	}
	topicColumns.sort(r, rows)
	list := topicList{BrokersWithoutRates: rates.unsupported}
	list.Topics, list.Pager = paginate(r, "page", rows)
	if !needsAll {
		loadTotals(ctx, r, list.Topics)
	}
	return &list, nil
}

func loadTotals(ctx context.Context, r *request, rows []topicRow) {
	var partitions []ident.TopicPartition
	for _, row := range rows {
		partitions = append(partitions, partitionsOf(row.Topic)...)
	}
	logs := loadLogs(ctx, r, partitions)
	for i := range rows {
		rows[i].addTotals(logs)
	}
}

func partitionsOf(t *meta.Topic) []ident.TopicPartition {
	partitions := make([]ident.TopicPartition, len(t.Partitions))
	for i := range partitions {
		partitions[i] = ident.TopicPartition{Topic: t.Name, Partition: int32(i)}
	}
	return partitions
}

// logExtent is what a partition holds. Each field may be unknown.
type logExtent struct{ Start, End, Records, Size int64 }

func loadLogs(ctx context.Context, r *request, of []ident.TopicPartition) map[ident.TopicPartition]logExtent {
	var sizes map[ident.TopicPartition]int64
	var err error
	if r.SeesCluster() { // Otherwise every broker would log a denial.
		sizes, err = r.cluster.Sizes(ctx, of)
		r.warn(err)
	}
	starts, err := r.cluster.Offsets(ctx, of, kafkaquery.Earliest)
	r.warn(err)
	ends, err := r.cluster.Offsets(ctx, of, kafkaquery.Latest)
	r.warn(err)
	logs := make(map[ident.TopicPartition]logExtent, len(of))
	for _, p := range of {
		log := logExtent{orUnknown(starts, p), orUnknown(ends, p), kafkaquery.Unknown, orUnknown(sizes, p)}
		if log.Start >= 0 && log.End >= 0 {
			log.Records = log.End - log.Start
		}
		logs[p] = log
	}
	return logs
}

func orUnknown(values map[ident.TopicPartition]int64, p ident.TopicPartition) int64 {
	if v, ok := values[p]; ok {
		return v
	}
	return kafkaquery.Unknown
}

// addKnown returns a sum, or Unknown if one of its parts is.
func addKnown(a, b int64) int64 {
	if a < 0 || b < 0 {
		return kafkaquery.Unknown
	}
	return a + b
}

func (t *topicRow) addTotals(logs map[ident.TopicPartition]logExtent) {
	for _, p := range partitionsOf(t.Topic) {
		t.Records, t.Size = addKnown(t.Records, logs[p].Records), addKnown(t.Size, logs[p].Size)
	}
}

type topicDetail struct {
	Topic      topicRow
	Charts     chartGroup
	Partitions []partitionRow
	Pager      pager
	Groups     *groupList
	Tiered     bool
	RemoteSize int64 // of all partitions; it may be unknown

	OwnSettings, InheritedSettings []settingRow // both empty if the user may not see them

	BrokersWithoutRates []meta.NodeID
}

type partitionRow struct {
	*meta.Partition
	Index int
	State partitionState
	Log   logExtent
	Rates traffic.Rates
	// These two may be unknown.
	LocalStart, RemoteSize int64
}

var partitionColumns = columns[partitionRow]{
	"partition":  by(func(p partitionRow) int { return p.Index }),
	"state":      by(func(p partitionRow) partitionState { return -p.State }),
	"leader":     by(func(p partitionRow) meta.NodeID { return p.Leader }),
	"start":      by(func(p partitionRow) int64 { return p.Log.Start }),
	"end":        by(func(p partitionRow) int64 { return p.Log.End }),
	"size":       by(func(p partitionRow) int64 { return p.Log.Size }),
	"records-in": by(func(p partitionRow) float64 { return p.Rates.RecordsIn }),
	"in":         by(func(p partitionRow) float64 { return p.Rates.BytesIn }),
	"out":        by(func(p partitionRow) float64 { return p.Rates.BytesOut }),
}

// topic returns the topic that the path names. It checks the ACLs first, which hides whether it exists.
func (r *request) topic(op acl.Operation) (*meta.Topic, error) {
	return r.namedTopic(op, r.http.PathValue("topic"))
}

func (r *request) namedTopic(op acl.Operation, name string) (*meta.Topic, error) {
	if err := r.require(op, acl.Topic, name); err != nil {
		return nil, err
	}
	t := r.cluster.Image().Topic(name)
	if t == nil {
		return nil, refuse(http.StatusNotFound, "There is no topic %s.", name)
	}
	r.Title = name
	return t, nil
}

func topicPage(ctx context.Context, r *request) (any, error) {
	t, err := r.topic(acl.Describe)
	if err != nil {
		return nil, err
	}
	partitions, states := partitionsOf(t), partitionStatesOf(t, r.Kafka.MinISR)
	logs := loadLogs(ctx, r, partitions)
	d := &topicDetail{Topic: newTopicRow(t, states)}
	d.Topic.addTotals(logs)
	d.Topic.Mirror = loadMirrors(ctx, r, t)[t.Name]
	d.OwnSettings, d.InheritedSettings = splitSettings(topicSettings(ctx, r, t))
	rates := loadRates(ctx, r, t.Name)
	d.Topic.Rates, d.BrokersWithoutRates = rates.ofTopic(t), rates.unsupported
	d.Charts = topicCharts(t, rates.histories)
	rows := make([]partitionRow, len(partitions))
	for i, p := range partitions {
		rows[i] = partitionRow{
			Partition: t.Partitions[i], Index: i, State: states[i], Log: logs[p], Rates: rates.ofPartition(t, i),
			LocalStart: kafkaquery.Unknown, RemoteSize: kafkaquery.Unknown,
		}
	}
	d.Tiered = config.IsTiered(r.cluster.Image().Config(meta.ConfigTopic, t.Name))
	if d.Tiered {
		d.RemoteSize = addTiers(ctx, r, partitions, rows)
	}
	slices.SortStableFunc(rows, func(a, b partitionRow) int { return cmp.Compare(b.State, a.State) })
	partitionColumns.sort(r, rows)
	d.Partitions, d.Pager = paginate(r, "page", rows)
	d.Groups = readersOf(ctx, r, t)
	return d, nil
}

// readersOf lists the groups that read a topic.
func readersOf(ctx context.Context, r *request, t *meta.Topic) *groupList {
	survey := newGroupSurvey(r, t.Name)
	groups := slices.DeleteFunc(survey.byLag(ctx), func(g groupRow) bool { return g.Partitions == 0 })
	return survey.list(ctx, "groups", groups)
}

// addTiers fills in the rows of a tiered topic's partitions, and returns its remote size.
func addTiers(ctx context.Context, r *request, of []ident.TopicPartition, rows []partitionRow) (total int64) {
	if !r.SeesCluster() { // Otherwise every broker would log a denial.
		return kafkaquery.Unknown
	}
	all := r.cluster.Tiers(ctx, of)
	for i, p := range of {
		if tiers, known := all[p]; known {
			rows[i].LocalStart, rows[i].RemoteSize = tiers.LocalStart, tiers.RemoteBytes
		}
		total = addKnown(total, rows[i].RemoteSize)
	}
	return total
}
