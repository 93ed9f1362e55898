package doctor

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/format/redact"
)

// clusterCheckTimeout bounds the checks of a running cluster, and those that read from ZooKeeper.
const clusterCheckTimeout = 20 * time.Second

// checkCluster runs the checks of the running cluster at Options.Bootstrap.
func (x *examination) checkCluster(ctx context.Context) {
	firstClusterFinding := len(x.Findings) // All later findings are about the cluster.
	addr, security := x.chooseServer(ctx)
	if security == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	cl, err := kgo.NewClient(append(security.Options(dialTimeout), kgo.SeedBrokers(addr),
		kgo.DisableClientMetrics(), kgo.RetryTimeout(5*time.Second))...)
	if err != nil {
		x.addFinding(Error, "cluster", x.options.Bootstrap, err.Error(), "Correct --bootstrap-server.")
		return
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	md, err := adm.Metadata(ctx)
	if err != nil {
		x.addFinding(Error, "cluster", x.options.Bootstrap, "the bootstrap server did not answer a metadata request: "+err.Error(),
			"Check that the address is a broker's client listener, and read that broker's log.")
		return
	}
	x.recordCheck(fmt.Sprintf("cluster %s at %s: %d brokers, %d topics", md.Cluster, x.options.Bootstrap, len(md.Brokers),
		len(md.Topics)), func(f Finding) bool {
		return f.Severity > Info && slices.Contains(x.Findings[firstClusterFinding:], f)
	})
	x.checkAdvertisedAddrs(ctx, md.Brokers)
	x.checkMembership(&md)
	x.checkPartitions(&md)
	x.checkInternalTopics(&md)
	// Ask the bootstrap server itself. The client would choose any broker in the metadata, which may hang.
	server := retryingBroker{cl.SeedBrokers()[0]}
	if isKRaftCluster(ctx, server) {
		x.checkVoters(ctx, server)
	} else if md.Controller < 0 {
		x.addFinding(Error, "zookeeper", x.options.Bootstrap, "no broker is the controller",
			"Check ZooKeeper and the brokers' logs.")
	}
	if names := md.Topics.Names(); len(names) > 0 {
		all, err := describeTopicConfigs(ctx, server, names)
		x.checkTopicMinISR(all, err, &md)
	}
	x.checkEnoughBrokers(len(md.Brokers))
	if x.cfg != nil && x.options.File != "" {
		all, err := adm.DescribeBrokerConfigs(ctx, x.cfg.NodeID)
		x.checkDynamicOverrides(all, err)
	}
	x.checkBrokerClock(ctx, addr)
	x.checkLeaders(ctx, cl, server)
	x.checkDurability(ctx, cl, md.Brokers)
}

// retryingBroker repeats a request to one broker after a retriable error.
type retryingBroker struct{ *kgo.Broker }

// Request implements kmsg.Requestor.
func (r retryingBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.RetriableRequest(ctx, req)
}

// checkAdvertisedAddrs connects to the address that each broker advertises, as clients do.
func (x *examination) checkAdvertisedAddrs(ctx context.Context, list kadm.BrokerDetails) {
	seen := map[string]int32{}
	for i := range list {
		b := &list[i]
		addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		where := fmt.Sprintf("broker %d", b.NodeID)
		if other, twice := seen[addr]; twice {
			x.addFinding(Error, "cluster", where, fmt.Sprintf("the broker advertises %s, the same address as broker %d", addr, other),
				"Give each broker its own address in advertised.listeners.")
		}
		seen[addr] = b.NodeID
		if _, err := x.host.LookupHost(ctx, b.Host); err != nil && net.ParseIP(b.Host) == nil {
			x.addFinding(Error, "cluster", where, fmt.Sprintf("the broker advertises %s, which does not resolve on this machine, so clients here cannot reach it", addr),
				"Correct the broker's advertised.listeners, or add the name to DNS or /etc/hosts.")
			continue
		}
		if err := x.host.TryDial(ctx, addr); err != nil {
			x.addFinding(Error, "cluster", where, fmt.Sprintf("the broker advertises %s, which this machine cannot connect to: %v", addr,
				rootCause(err)), "Start the broker. If it is running, check advertised.listeners, firewalls and port mappings.")
		}
	}
}

// checkMembership checks that the local data belongs to the running cluster, and that a running local broker
// is part of it.
func (x *examination) checkMembership(md *kadm.Metadata) {
	if x.cfg == nil {
		return
	}
	if x.clusterID != "" && md.Cluster != x.clusterID {
		x.addFinding(Error, "cluster", x.options.Bootstrap, fmt.Sprintf("the running cluster has cluster.id %s, but this node's data has %s",
			md.Cluster, x.clusterID), "These are different clusters. Correct --bootstrap-server or this node's controller.quorum.* settings.")
	}
	if len(x.lockedDirs) == 0 || !x.cfg.Broker {
		return
	}
	if !slices.ContainsFunc(md.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == x.cfg.NodeID }) {
		x.addFinding(Error, "cluster", x.options.Bootstrap, fmt.Sprintf("this node (%d) is running, but is not among the cluster's live brokers",
			x.cfg.NodeID), "The node cannot reach the controller, or it is fenced. Read its log messages for the cause.")
	}
}

// checkPartitions reports offline and under-replicated partitions.
func (x *examination) checkPartitions(md *kadm.Metadata) {
	var offline, underReplicated []string
	for _, t := range md.Topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			name := fmt.Sprintf("%s-%d", t.Topic, p.Partition)
			switch {
			case p.Leader < 0:
				offline = append(offline, name)
			case len(p.ISR) < len(p.Replicas):
				underReplicated = append(underReplicated, name)
			}
		}
	}
	if len(offline) > 0 {
		x.addFinding(Error, "cluster", abbreviateList(offline), fmt.Sprintf("%d partitions have no leader", len(offline)),
			"Start the brokers that hold their replicas. If they are running, check their logs and disks.")
	}
	if len(underReplicated) > 0 {
		x.addFinding(Warning, "cluster", abbreviateList(underReplicated), fmt.Sprintf("%d partitions are under-replicated", len(underReplicated)),
			"Start the brokers that are down and repair offline log directories, or wait until the replicas have caught up.")
	}
}

// checkInternalTopics finds internal topics that have only one replica although the cluster has several
// brokers.
func (x *examination) checkInternalTopics(md *kadm.Metadata) {
	for _, t := range md.Topics.Sorted() {
		if t.IsInternal && len(md.Brokers) > 1 && t.Partitions.NumReplicas() == 1 {
			x.addFinding(Warning, "replication", "topic "+t.Topic,
				"the internal topic has only one replica, so some groups or transactions stop whenever a broker is down",
				"Raise this topic's replication factor setting, such as offsets.topic.replication.factor, in every broker's configuration file, and restart the brokers.")
		}
	}
}

// abbreviateList joins the first few names, and says how many more there are.
func abbreviateList(names []string) string {
	const show = 5
	if len(names) <= show {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:show], ", "), len(names)-show)
}

// describeTopicConfigs asks one broker for the min.insync.replicas of topics.
func describeTopicConfigs(
	ctx context.Context, broker kmsg.Requestor, topics []string,
) (kadm.ResourceConfigs, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, topic := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			ConfigNames: []string{"min.insync.replicas"},
		})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	all := make(kadm.ResourceConfigs, len(resp.Resources))
	for i, r := range resp.Resources {
		all[i].Name = r.ResourceName
		for _, c := range r.Configs {
			all[i].Configs = append(all[i].Configs, kadm.Config{Key: c.Name, Value: c.Value})
		}
	}
	return all, nil
}

// checkTopicMinISR finds topics that have fewer replicas than their min.insync.replicas.
func (x *examination) checkTopicMinISR(all kadm.ResourceConfigs, err error, md *kadm.Metadata) {
	if err != nil {
		x.addFinding(Info, "cluster", x.options.Bootstrap, "cannot read the topic configurations: "+err.Error(), "Read the broker's log for the cause.")
		return
	}
	for _, c := range all {
		t := md.Topics[c.Name]
		if len(t.Partitions) == 0 {
			continue
		}
		for _, k := range c.Configs {
			minISR, err := strconv.Atoi(k.MaybeValue())
			if k.Key != "min.insync.replicas" || err != nil {
				continue
			}
			if n := t.Partitions.NumReplicas(); minISR > n {
				x.addFinding(Error, "replication", "topic "+c.Name, fmt.Sprintf("min.insync.replicas=%d, but the topic has only %d replicas, so acks=all writes are acknowledged with fewer copies than configured", minISR, n),
					"Lower the topic's min.insync.replicas with kafka-configs, or add replicas to the topic.")
			}
		}
	}
}

// checkEnoughBrokers compares the configured replication factors with the number of live brokers.
func (x *examination) checkEnoughBrokers(brokers int) {
	if x.cfg == nil {
		return
	}
	for _, c := range []struct {
		key setting.Int
		s   Severity
	}{
		{setting.DefaultReplicationFactor, Error},
		{setting.OffsetsTopicReplicationFactor, Warning},
		{setting.TransactionStateLogReplicationFactor, Warning},
	} {
		n := x.cfg.Int(c.key)
		if n <= brokers || c.s == Warning && x.isSingleNode() && !x.cfg.IsSet(c.key) {
			continue
		}
		what := "topics cannot be created with this replication factor"
		if c.s == Warning {
			what = "a cluster of several nodes does not create this internal topic until it has that many brokers; only a node that runs alone creates it with fewer replicas"
		}
		x.addFinding(c.s, "replication", x.keyLocation(c.key.Name()), fmt.Sprintf("%s=%d, but only %d brokers are alive: %s", c.key, n, brokers, what),
			"Start more brokers, or lower this setting.")
	}
}

// checkDynamicOverrides reports the keys of the file that a dynamic configuration overrides on the running
// node.
func (x *examination) checkDynamicOverrides(all kadm.ResourceConfigs, err error) {
	if err != nil || len(all) == 0 || all[0].Err != nil {
		return // The node is not running in this cluster, which other checks report.
	}
	for _, c := range all[0].Configs {
		fileValue, set := x.cfg.DisplayText(c.Key)
		k := config.BrokerKey(c.Key)
		if c.Sensitive || c.Value == nil || k == nil || !set || k.Mode == config.ReadOnly {
			continue
		}
		liveValue, fileValue := redact.URLs(c.MaybeValue()), redact.URLs(strings.TrimSpace(fileValue))
		if fileValue != liveValue && c.Source != kmsg.ConfigSourceStaticBrokerConfig {
			x.addFinding(Info, "config", x.keyLocation(c.Key),
				fmt.Sprintf("the running node uses the dynamic setting %s=%s, which overrides the file's value %s",
					c.Key, liveValue, fileValue), "To avoid confusion, remove the key from the file, or delete the dynamic setting with kafka-configs.")
		}
	}
}

// checkBrokerClock compares this machine's clock with the Date header of the broker's HTTP listener.
func (x *examination) checkBrokerClock(ctx context.Context, addr string) {
	if x.cfg == nil || x.cfg.HTTPListener == "" {
		return
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return
	}
	_, port, err := net.SplitHostPort(x.cfg.HTTPListener)
	if err != nil {
		return
	}
	var tlsConfig *tls.Config
	if x.cfg.Bool(setting.KaldaHTTPSSLEnable) {
		if x.httpsStores == nil {
			return // checkSecurity reports why the stores could not be loaded.
		}
		tlsConfig = x.httpsStores.ClientConfig(host)
	}
	brokerTime, err := x.host.HTTPDate(ctx, net.JoinHostPort(host, port), tlsConfig)
	if err != nil {
		return // The HTTP listener need not be reachable from here.
	}
	// The Date header has a resolution of one second, so small differences are ignored.
	if d := brokerTime.Sub(x.host.Now()).Abs(); d > 5*time.Second {
		x.addFinding(Warning, "clock", "broker at "+addr, fmt.Sprintf("the broker's clock and this machine's clock differ by %s", d.Round(time.Second)),
			"Run a time service (chrony, systemd-timesyncd) on both machines.")
	}
}
