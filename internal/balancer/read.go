package balancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/peer/request"
)

const (
	uncleanKey = "unclean.leader.election.enable"
	// decommissionedKey takes the place of the cordon on a broker that cannot have one. Brokers store keys that
	// they do not know, but hide their values, so only its presence counts.
	decommissionedKey = "kalda.decommissioned"
)

// brokerReport is what one broker said of itself.
type brokerReport struct {
	balance.Broker
	dirs           *kmsg.DescribeLogDirsResponse
	unclean        bool // uncleanKey is true at any level of its configuration
	decommissioned bool // it has decommissionedKey
	err            error
}

func (b *Balancer) read(ctx context.Context) (*View, error) {
	v := &View{registered: map[int32]bool{}, cordons: map[int32]bool{}, unlisted: map[string]bool{}}
	v.readAt = time.Now()
	reports, err := b.readBrokers(ctx, v)
	if err != nil {
		return nil, err
	}
	if v.Partitions, err = b.readPartitions(ctx, nil); err != nil {
		return nil, err
	}
	parts := indexPartitions(v.Partitions)
	for _, p := range parts {
		p.NoLog = slices.Clone(p.Replicas) // until addSizes finds the logs
	}
	// The active controller's default counts, and no broker reports that, so any node's default does here.
	answered, uncleanDefault := map[int32]bool{}, b.uncleanDefault != nil && b.uncleanDefault()
	for _, r := range reports {
		answered[r.ID] = !r.Down
		if !r.Down {
			v.addSizes(r, parts)
			uncleanDefault = uncleanDefault || r.unclean
		}
	}
	for _, p := range parts {
		p.NoLog = slices.DeleteFunc(p.NoLog, func(id int32) bool { return !answered[id] })
		delete(v.unlisted, p.ID.Topic)
	}
	maps.Copy(b.unlisted, v.unlisted)
	return v, b.readTopicConfigs(ctx, v, uncleanDefault)
}

func indexPartitions(all []balance.Partition) map[ident.TopicPartition]*balance.Partition {
	parts := make(map[ident.TopicPartition]*balance.Partition, len(all))
	for i := range all {
		parts[all[i].ID] = &all[i]
	}
	return parts
}

// readPartitions returns the partitions of the topics, or with nil of all, in order and without sizes.
func (b *Balancer) readPartitions(ctx context.Context, topics []string) ([]balance.Partition, error) {
	// The list is read on both sides of the metadata. Otherwise a reassignment that begins or ends between
	// the two would look like a partition with more replicas.
	reassigning := map[ident.TopicPartition]reassignment{}
	if err := b.readReassignments(ctx, reassigning); err != nil {
		return nil, err
	}
	parts, err := b.readMetadata(ctx, topics)
	if err != nil {
		return nil, err
	}
	if err := b.readReassignments(ctx, reassigning); err != nil {
		return nil, err
	}
	for i := range parts {
		if r, ok := reassigning[parts[i].ID]; ok {
			p := &parts[i]
			p.Replicas, p.Adding, p.Removing = r.Replicas, r.AddingReplicas, r.RemovingReplicas
			p.Copied = map[int32]int64{}
			p.Free = map[int32]int64{}
		}
	}
	return parts, nil
}

// readBrokers lists the brokers, asks the running ones about themselves, and picks the reader and the
// controller among those that answer.
func (b *Balancer) readBrokers(ctx context.Context, v *View) ([]brokerReport, error) {
	resp, err := ask[*kmsg.DescribeClusterResponse](ctx, b, b.reader, request.AllBrokers())
	if err == nil {
		err = codeError("list the brokers", resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	v.listsFenced = resp.Version >= 2
	reports := make([]brokerReport, 0, len(resp.Brokers))
	for _, listed := range resp.Brokers {
		v.registered[listed.NodeID] = !listed.IsFenced
		var r brokerReport
		r.ID, r.Down, r.Drain = listed.NodeID, listed.IsFenced, b.known[listed.NodeID].Drain
		r.Fenced = listed.IsFenced
		r.Rack = nullable.ValueOr(listed.Rack, r.Rack)
		reports = append(reports, r)
	}
	var asking sync.WaitGroup // Brokers that do not answer share one timeout.
	for i := range reports {
		if r := &reports[i]; !r.Down {
			asking.Go(func() { r.err = b.askBroker(ctx, r) })
		}
	}
	asking.Wait()
	for id, old := range b.known {
		if _, listed := v.registered[id]; !listed && !v.listsFenced {
			reports = append(reports, brokerReport{
				ID: id, Rack: old.Rack, Drain: old.Drain, Down: true, Fenced: true,
			})
		}
	}
	slices.SortFunc(reports, func(x, y brokerReport) int { return cmp.Compare(x.ID, y.ID) })
	var answering, silent []int32
	for i := range reports {
		r := &reports[i]
		if isPermanent(r.err) {
			return nil, r.err
		}
		if r.err != nil {
			r.Down, silent = true, append(silent, r.ID)
			v.Warnings = append(v.Warnings, fmt.Sprintf("Broker %d counts as down: %v", r.ID, r.err))
		} else if !r.Down {
			answering = append(answering, r.ID)
		}
		b.known[r.ID], v.Brokers = r.Broker, append(v.Brokers, r.Broker)
	}
	b.checkReader(ctx, answering, silent)
	return reports, b.chooseBrokers(answering, resp.ControllerID)
}

// maxSilence is how long a reader may list a silent broker as running before the others are asked.
const maxSilence = 30 * time.Second

// checkReader replaces a reader that has stopped applying metadata, and would never show a fence. The
// evidence is another broker that no longer lists one of the silent brokers as running.
func (b *Balancer) checkReader(ctx context.Context, answering, silent []int32) {
	if len(silent) == 0 || b.silentSince.IsZero() {
		b.silentSince = time.Now()
	}
	if time.Since(b.silentSince) <= maxSilence {
		return
	}
	b.silentSince = time.Now()
	for _, other := range answering {
		resp, err := ask[*kmsg.DescribeClusterResponse](ctx, b, other, kmsg.NewPtrDescribeClusterRequest())
		if err != nil || resp.ErrorCode != 0 {
			continue
		}
		for _, id := range silent {
			if !slices.ContainsFunc(resp.Brokers, func(x kmsg.DescribeClusterResponseBroker) bool {
				return x.NodeID == id
			}) {
				b.reader, b.lastReader = other, other
				return
			}
		}
	}
}

func (b *Balancer) chooseBrokers(answering []int32, controller int32) error {
	if len(answering) == 0 {
		return errors.New("no broker answers at its advertised address")
	}
	if !slices.Contains(answering, b.reader) {
		next := slices.IndexFunc(answering, func(id int32) bool { return id > b.lastReader })
		b.reader = answering[max(next, 0)]
		b.lastReader = b.reader
	}
	b.controller = controller
	if b.viaReader || !slices.Contains(answering, controller) {
		b.controller = b.reader
	}
	return nil
}

// readBrokerConfigs adds to a report what the broker's configuration says.
func (b *Balancer) readBrokerConfigs(ctx context.Context, r *brokerReport) error {
	keys := []string{balance.LeaderSide.RateKey(), balance.FollowerSide.RateKey(), uncleanKey, decommissionedKey}
	req := request.Configs(kmsg.ConfigResourceTypeBroker, []string{strconv.Itoa(int(r.ID))}, keys...)
	req.IncludeSynonyms = true
	configs, err := ask[*kmsg.DescribeConfigsResponse](ctx, b, r.ID, req)
	if err != nil {
		return err
	}
	for _, res := range configs.Resources {
		if err := codeError("read a broker's throttles", res.ErrorCode, res.ErrorMessage); err != nil {
			return err
		}
		for _, c := range res.Configs {
			switch c.Name {
			case balance.LeaderSide.RateKey(), balance.FollowerSide.RateKey():
				side := slices.Index(keys, c.Name)
				r.Rates[side], r.FileRates[side] = rateOf(c), fileRateOf(c)
			case uncleanKey:
				r.unclean = isTrue(c.Value)
				for _, overridden := range c.ConfigSynonyms {
					r.unclean = r.unclean || isTrue(overridden.Value)
				}
			case decommissionedKey:
				r.decommissioned = c.Source == kmsg.ConfigSourceDynamicBrokerConfig
			}
		}
	}
	return nil
}

func isTrue(value *string) bool {
	return value != nil && strings.EqualFold(strings.TrimSpace(*value), "true")
}

// askBroker reads a broker's configuration, disks and logs.
func (b *Balancer) askBroker(ctx context.Context, r *brokerReport) (err error) {
	if err := b.readBrokerConfigs(ctx, r); err != nil {
		return err
	}
	r.dirs, err = ask[*kmsg.DescribeLogDirsResponse](ctx, b, r.ID, &kmsg.DescribeLogDirsRequest{})
	if err != nil {
		return err
	}
	online, cordoned := 0, 0
	logBytes := map[balance.Disk]int64{} // of the first directory with these figures
	for _, d := range r.dirs.Dirs {
		if d.ErrorCode != 0 {
			r.FailedDisk = r.FailedDisk || d.ErrorCode == kerr.KafkaStorageError.Code
			continue
		}
		online++
		disk := balance.Disk{Capacity: d.TotalBytes, Used: d.TotalBytes - d.UsableBytes}
		first, seen := logBytes[disk]
		switch {
		case d.IsCordoned:
			cordoned++
		case d.TotalBytes <= 0 || d.UsableBytes < 0:
		case !seen:
			logBytes[disk] = sizeOfLogs(d)
			r.Disks = append(r.Disks, disk)
		case first == sizeOfLogs(d): // With other logs and the same free space, it shares the volume.
			r.Lookalikes = append(r.Lookalikes, disk)
		}
	}
	r.Drain = r.decommissioned || online > 0 && cordoned == online
	return codeError("read a broker's log directories", r.dirs.ErrorCode, nil)
}

func sizeOfLogs(d kmsg.DescribeLogDirsResponseDir) (bytes int64) {
	for _, t := range d.Topics {
		for _, log := range t.Partitions {
			bytes += log.Size
		}
	}
	return bytes
}

// rateOf returns a dynamic throttle. One that is hidden or inherited is never taken for the balancer's.
func rateOf(c kmsg.DescribeConfigsResponseResourceConfig) int64 {
	const foreign = 1
	if c.Source == kmsg.ConfigSourceDefaultConfig || c.Source == kmsg.ConfigSourceStaticBrokerConfig {
		return 0
	}
	own := c.Source == kmsg.ConfigSourceDynamicBrokerConfig
	if c.Value == nil {
		return foreign
	}
	rate, err := strconv.ParseInt(*c.Value, 10, 64)
	switch {
	case rate == math.MaxInt64 && !own:
		return 0
	case err != nil || rate <= 0 || !own:
		return foreign
	}
	return rate
}

// fileRateOf returns the throttle in the broker's file, or zero if there is none or its value is hidden.
// The cluster's dynamic default overrides the file, and comes before it among the synonyms.
func fileRateOf(c kmsg.DescribeConfigsResponseResourceConfig) int64 {
	for _, s := range c.ConfigSynonyms {
		if s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			return 0
		}
		rate, err := strconv.ParseInt(strings.TrimSpace(nullable.ValueOr(s.Value, "")), 10, 64)
		if s.Source == kmsg.ConfigSourceStaticBrokerConfig && err == nil && rate > 0 && rate < math.MaxInt64 {
			return rate
		}
	}
	return 0
}

type reassignment = kmsg.ListPartitionReassignmentsResponseTopicPartition

func (b *Balancer) readReassignments(ctx context.Context, into map[ident.TopicPartition]reassignment) error {
	req := &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: serverTimeoutMillis}
	resp, err := ask[*kmsg.ListPartitionReassignmentsResponse](ctx, b, b.controller, req)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			into[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p
		}
	}
	return codeError("list the reassignments", resp.ErrorCode, resp.ErrorMessage)
}

func (b *Balancer) readMetadata(ctx context.Context, topics []string) (parts []balance.Partition, err error) {
	resp, err := ask[*kmsg.MetadataResponse](ctx, b, b.reader, request.Metadata(topics...))
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		// A topic that is left out could let a broker look empty.
		if err := codeError("describe topic "+*t.Topic, t.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			parts = append(parts, balance.Partition{
				ID:     ident.TopicPartition{Topic: *t.Topic, Partition: p.Partition},
				Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR,
			})
		}
	}
	slices.SortFunc(parts, func(x, y balance.Partition) int { return x.ID.Compare(y.ID) })
	return parts, nil
}

func (v *View) addSizes(r brokerReport, parts map[ident.TopicPartition]*balance.Partition) {
	v.cordons[r.ID] = r.dirs.Version >= 5
	if len(r.Disks) == 0 && !r.Drain {
		v.Warnings = append(v.Warnings, fmt.Sprintf("Broker %d does not report its free space, so moves to it are not checked for disk space.", r.ID))
	}
	for _, d := range r.dirs.Dirs {
		for _, t := range d.Topics {
			for _, log := range t.Partitions {
				v.unlisted[t.Topic] = true // until read finds it in the metadata
				p := parts[ident.TopicPartition{Topic: t.Topic, Partition: log.Partition}]
				if p == nil || log.IsFuture || !slices.Contains(p.Replicas, r.ID) {
					continue
				}
				p.NoLog = slices.DeleteFunc(p.NoLog, func(id int32) bool { return id == r.ID })
				p.Size = max(p.Size, log.Size)
				if slices.Contains(p.Adding, r.ID) {
					p.Copied[r.ID] = log.Size
					if d.TotalBytes > 0 && d.UsableBytes >= 0 {
						p.Free[r.ID] = d.UsableBytes
					}
				} else {
					p.SizedReplicas++
				}
			}
		}
	}
}

// readTopicConfigs reads the lists of throttled replicas, where unclean elections are enabled, and the
// minimum ISR.
func (b *Balancer) readTopicConfigs(ctx context.Context, v *View, uncleanDefault bool) error {
	v.Throttled = map[string][2][]string{}
	const minISRKey = "min.insync.replicas"
	unclean, minISR := map[string]bool{}, map[string]int{}
	keys := []string{balance.LeaderSide.ReplicasKey(), balance.FollowerSide.ReplicasKey(), uncleanKey, minISRKey}
	var topics []string
	for i, p := range v.Partitions {
		if i == 0 || v.Partitions[i-1].ID.Topic != p.ID.Topic {
			topics = append(topics, p.ID.Topic)
		}
	}
	for batch := range slices.Chunk(topics, 1000) {
		req := request.Configs(kmsg.ConfigResourceTypeTopic, batch, keys...)
		resp, err := ask[*kmsg.DescribeConfigsResponse](ctx, b, b.reader, req)
		if err != nil {
			return err
		}
		for _, res := range resp.Resources {
			err := codeError("read the throttles of topic "+res.ResourceName, res.ErrorCode, res.ErrorMessage)
			if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return err
			}
			for _, c := range res.Configs {
				if c.Name == uncleanKey {
					overridesNodes := c.Source == kmsg.ConfigSourceDynamicTopicConfig
					unclean[res.ResourceName] = isTrue(c.Value) || uncleanDefault && !overridesNodes
				} else if c.Name == minISRKey && c.Value != nil {
					minISR[res.ResourceName], _ = strconv.Atoi(strings.TrimSpace(*c.Value)) // Brokers validate it.
				} else if side := slices.Index(keys, c.Name); side >= 0 && c.Value != nil && *c.Value != "" {
					lists := v.Throttled[res.ResourceName]
					lists[side] = schema.ParseList(*c.Value)
					v.Throttled[res.ResourceName] = lists
				}
			}
		}
	}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		p.Unclean, p.MinISR = unclean[p.ID.Topic], minISR[p.ID.Topic]
	}
	return nil
}
