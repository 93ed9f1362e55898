package replicacheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/security/javaregex"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transport"
)

const (
	// timeout bounds a request and, with --once, the time without progress.
	timeout = 30 * time.Second
	// retryPause follows a round that made no progress.
	retryPause = 200 * time.Millisecond
)

type verifier struct {
	env                  *cli.Env
	topics               *javaregex.Pattern
	fetchSize, maxWaitMs int
	reportMs, startTime  int64
	once                 bool

	admin       *kadm.Client
	addrs       map[int32]string // of the live brokers
	network     transport.Network
	links       map[string]*peer.Client // by address
	partitions  []*partition
	differences int
}

func (v *verifier) say(line string) {
	fmt.Fprintf(v.env.Out, "%s: %s\n", time.Now().Format("2006-01-02 15:04:05,000"), line)
}

func (v *verifier) run(ctx context.Context) error {
	defer v.closeLinks()
	if err := v.selectPartitions(ctx); err != nil {
		return err
	}
	v.say("verification process is started")
	reported, progressed := time.Now(), time.Now()
	for !v.once || v.unfinished() && time.Since(progressed) < timeout {
		progress, err := v.round(ctx)
		if err != nil {
			return err
		}
		if time.Since(reported).Milliseconds() >= v.reportMs {
			v.report()
			reported = time.Now()
		}
		if progress {
			progressed = time.Now()
		} else {
			time.Sleep(retryPause)
		}
	}
	v.report()
	switch {
	case v.differences > 0:
		return fmt.Errorf("The replicas differ in %d places.", v.differences)
	case v.unfinished():
		return fmt.Errorf("Not everything was verified: no progress for %v.", timeout)
	}
	return nil
}

func (v *verifier) unfinished() bool {
	return slices.ContainsFunc(v.partitions, func(p *partition) bool { return p.next < p.goal })
}

// round fetches from all replicas once, and compares their answers.
func (v *verifier) round(ctx context.Context) (progress bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+time.Duration(v.maxWaitMs)*time.Millisecond)
	defer cancel()
	if len(v.failures()) > 0 { // replicas may have moved, or a broker may be back
		if cluster, err := v.admin.Metadata(ctx); err == nil {
			v.locateReplicas(&cluster)
		}
	}
	v.fetchAll(ctx)
	for _, p := range v.partitions {
		before := p.next
		findings, diverged := p.compare()
		for _, finding := range findings {
			v.say(finding)
		}
		if diverged {
			return false, fmt.Errorf("The replicas of %s have diverged.", p)
		}
		v.differences += len(findings)
		progress = progress || p.next > before
	}
	return progress, nil
}

// failures describes one failed fetch for each broker that had any.
func (v *verifier) failures() map[int32]string {
	failed := map[int32]string{}
	for _, p := range v.partitions {
		for _, r := range p.replicas {
			if r.err != nil && failed[r.broker] == "" {
				failed[r.broker] = fmt.Sprintf("cannot read %s from replica %d: %v", p, r.broker, r.err)
			}
		}
	}
	return failed
}

func (v *verifier) report() {
	for _, failure := range slices.Sorted(maps.Values(v.failures())) {
		fmt.Fprintln(v.env.Err, "WARN", failure)
	}
	p := slices.MaxFunc(v.partitions, func(a,
		b *partition,
	) int {
		return cmp.Compare(a.end-a.next, b.end-b.next)
	})
	v.say(fmt.Sprintf("max lag is %d for partition %s at offset %d among %d partitions",
		p.end-p.next, p, p.next, len(v.partitions)))
}

// selectPartitions finds the partitions to verify, and where to start in each.
func (v *verifier) selectPartitions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	cluster, err := v.admin.Metadata(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, name := range cluster.Topics.Names() {
		if wanted, err := v.topics.Matches(name); err != nil {
			return err
		} else if wanted {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return errors.New("No topics found. There are none, or --topics-include matches none.")
	}
	starts, startErr := v.admin.ListOffsetsAfterMilli(ctx, v.startTime, names...)
	ends, endErr := v.admin.ListEndOffsets(ctx, names...)
	configs, configErr := v.admin.DescribeTopicConfigs(ctx, names...)
	if err := cmp.Or(startErr, endErr, configErr); err != nil {
		for _, name := range names {
			for _, p := range cluster.Topics[name].Partitions.Sorted() {
				if p.Leader < 0 {
					return fmt.Errorf("Partition %s-%d has no leader. Start its brokers, or narrow --topics-include.",
						name, p.Partition)
				}
			}
		}
		return err
	}
	for _, topic := range configs {
		compacted := slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact")
		})
		for _, number := range cluster.Topics[topic.Name].Partitions.Numbers() {
			p := &partition{topic: topic.Name, number: number, compacted: compacted}
			start, end := starts[p.topic][number], ends[p.topic][number]
			if err := cmp.Or(start.Err, end.Err); err != nil {
				return fmt.Errorf("listing the offsets of %s: %w", p, err)
			}
			p.next, p.goal, p.end = start.Offset, end.Offset, end.Offset
			v.partitions = append(v.partitions, p)
		}
	}
	if len(v.partitions) == 0 {
		return errors.New("The topics have no partitions yet.")
	}
	v.locateReplicas(&cluster)
	return nil
}

func (v *verifier) locateReplicas(cluster *kadm.Metadata) {
	v.addrs = map[int32]string{}
	for _, b := range cluster.Brokers {
		v.addrs[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	for _, p := range v.partitions {
		if current, exists := cluster.Topics[p.topic].Partitions[p.number]; exists {
			p.replicas = nil
			for _, id := range current.Replicas {
				p.replicas = append(p.replicas, &replica{broker: id})
			}
		}
	}
}
