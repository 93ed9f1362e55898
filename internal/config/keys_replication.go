package config

// replicationKeys lists the keys for replicas and reading from them.
var replicationKeys = []Key{
	{
		Name: "auto.leader.rebalance.enable", Type: Boolean, Default: "true",
		Doc: "Whether the controller periodically moves leadership back to the preferred replicas.",
	},
	{
		Name: "broker.rack", Type: Str, Default: Null,
		Doc: "Rack of this broker. The replicas of a partition are spread across racks.",
	},
	{
		Name: "controller.socket.timeout.ms", Type: Int, Default: "30000", Status: Inapplicable,
		Doc: "Has no effect in KRaft mode, where the controller sends no requests to brokers. In ZooKeeper mode it takes effect, as the timeout of those requests.",
	},
	{
		Name: "delete.records.purgatory.purge.interval.requests", Type: Int, Default: "1",
		Status: Inapplicable,
		Doc:    "In Apache Kafka, how often the purgatory of DeleteRecords requests is purged. Kalda has no purgatory: requests wait at their partition.",
	},
	{
		Name: "fetch.max.bytes", Type: Int, Default: "57671680", Valid: "1024..",
		Doc: "Maximum number of bytes of records in the response to a Fetch request.",
	},
	{
		Name: "fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000", Status: Inapplicable,
		Doc: "In Apache Kafka, how often the purgatory of Fetch requests is purged. Kalda has no purgatory: requests wait at their partition.",
	},
	{
		Name: "follower.fetch.last.tiered.offset.enable", Type: Boolean, Default: "false",
		Mode: ClusterWide,
		Doc:  "Whether a new follower of a tiered partition starts after the last tiered offset, instead of copying the leader's whole local log. It applies once the leader has deleted a local segment.",
	},
	{
		Name: "follower.replication.throttled.rate", Type: Long, Default: "9223372036854775807",
		Valid: "0..", Mode: DynamicOnly,
		Doc: "Maximum rate, in bytes per second, at which this broker fetches its throttled follower replicas.",
	},
	{
		Name: "leader.imbalance.check.interval.seconds", Type: Long, Default: "300", Valid: "1..",
		Doc: "How often the controller checks for partitions that are not led by their preferred replica.",
	},
	{
		Name: "leader.replication.throttled.rate", Type: Long, Default: "9223372036854775807",
		Valid: "0..", Mode: DynamicOnly,
		Doc: "Maximum rate, in bytes per second, at which this broker sends its throttled leader replicas to their followers.",
	},
	{
		Name: "max.incremental.fetch.session.cache.slots", Type: Int, Default: "1000", Valid: "0..",
		Doc: "Maximum number of incremental fetch sessions that the broker keeps. " +
			"Further clients name all their partitions in every fetch, and the log warns of that.",
	},
	{
		Name: "max.request.partition.size.limit", Type: Int, Default: "2000", Valid: "1..",
		Doc: "Maximum number of partitions in one DescribeTopicPartitions response.",
	},
	{
		Name: "num.replica.fetchers", Type: Int, Default: "1", Valid: "1..", Mode: ClusterWide,
		Doc: "Number of connections over which this broker replicates from each other broker. If the key is not set, new replicas may use a second one until they have caught up.",
	},
	{
		Name: "producer.purgatory.purge.interval.requests", Type: Int, Default: "1000", Status: Inapplicable,
		Doc: "In Apache Kafka, how often the purgatory of Produce requests is purged. Kalda has no purgatory: requests wait at their partition.",
	},
	{
		Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long,
		Default: "9223372036854775807", Valid: "0..", Mode: DynamicOnly,
		Doc: "Maximum rate at which replicas are copied between the log directories of this broker.",
	},
	{
		Name: "replica.fetch.backoff.ms", Type: Int, Default: "1000", Valid: "0..",
		Doc: "Maximum time that a follower waits before it retries a failed fetch.",
	},
	{
		Name: "replica.fetch.max.bytes", Type: Int, Default: "1048576", Valid: "0..",
		Doc: "Maximum number of bytes that a follower requests for each partition in one fetch. If the key is not set, a partition that lags may use up to half of the response.",
	},
	{
		Name: "replica.fetch.min.bytes", Type: Int, Default: "1",
		Doc: "Minimum number of bytes that a follower's fetch waits for, up to replica.fetch.wait.max.ms.",
	},
	{
		Name: "replica.fetch.response.max.bytes", Type: Int, Default: "10485760", Valid: "0..",
		Doc: "Maximum number of bytes that a follower requests for all partitions in one fetch.",
	},
	{
		Name: "replica.fetch.wait.max.ms", Type: Int, Default: "500",
		Doc: "Maximum time that a follower's fetch waits for new records at the leader.",
	},
	{
		Name: "replica.high.watermark.checkpoint.interval.ms", Type: Long, Default: "5000",
		Doc: "How often the high watermarks are written to their checkpoint file.",
	},
	{
		Name: "replica.lag.time.max.ms", Type: Long, Default: "30000",
		Doc: "A follower is removed from the ISR if it has not caught up with the leader for this long.",
	},
	{
		Name: "replica.selector.class", Type: Str, Default: Null,
		Doc: "Set this to org.apache.kafka.common.replica.RackAwareReplicaSelector to let consumers fetch from a replica in their own rack.",
	},
	{
		Name: "replica.socket.receive.buffer.bytes", Type: Int, Default: "65536", Status: Inapplicable,
		Doc: "In Apache Kafka, the size of the receive buffer of a follower's connection. Kalda lets the operating system size it.",
	},
	{
		Name: "replica.socket.timeout.ms", Type: Int, Default: "30000",
		Doc: "Timeout of a follower's requests to its leader.",
	},
	{
		Name: "share.fetch.purgatory.purge.interval.requests", Type: Int, Default: "1000",
		Status: Inapplicable,
		Doc:    "In Apache Kafka, how often the purgatory of ShareFetch requests is purged. Kalda has no purgatory: requests wait at their partition.",
	},
	{
		Name: "unclean.leader.election.interval.ms", Type: Long, Default: "300000", Valid: "1..", Internal: true,
		Doc: "How often the controller tries an unclean election for the leaderless partitions that allow one.",
	},
}
