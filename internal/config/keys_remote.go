package config

// remoteKeys lists the keys for tiered storage.
var remoteKeys = []Key{
	{
		Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Valid: "1..", Mode: ClusterWide,
		Doc: "Maximum time that a Fetch request waits for remote storage if it has no other records to return.",
	},
	{
		Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "Maximum time that a ListOffsets request waits for remote storage, unless the request has its own timeout.",
	},
	{
		Name: "remote.log.index.file.cache.total.size.bytes", Type: Long, Default: "1073741824",
		Valid: "1..", Mode: ClusterWide,
		Doc: "Size of the cache for the indexes of remote segments. Kalda keeps this cache in memory, and limits it to 64 MiB.",
	},
	{
		Name: "remote.log.index.file.cache.ttl.ms", Type: Long, Default: "900000", Valid: "-1..",
		Status: Inapplicable, Internal: true,
		Doc: "In Apache Kafka, how long an unused index of a remote segment stays cached. Kalda drops it after a minute.",
	},
	{
		Name: "remote.log.manager.copier.thread.pool.size", Type: Int, Default: "10", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "Number of partitions whose segments are copied to remote storage at the same time.",
	},
	{
		Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: "9223372036854775807",
		Valid: "1..", Mode: ClusterWide,
		Doc: "Maximum rate at which the broker copies segments to remote storage.",
	},
	{
		Name: "remote.log.manager.copy.quota.window.num", Type: Int, Default: "11", Valid: "1..",
		Doc: "Number of samples over which the rate of copying to remote storage is measured.",
	},
	{
		Name: "remote.log.manager.copy.quota.window.size.seconds", Type: Int, Default: "1", Valid: "1..",
		Doc: "Length of each sample of the rate of copying to remote storage.",
	},
	{
		Name: "remote.log.manager.expiration.thread.pool.size", Type: Int, Default: "10", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "Number of partitions whose expired remote segments are deleted at the same time.",
	},
	{
		Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: "9223372036854775807",
		Valid: "1..", Mode: ClusterWide,
		Doc: "Maximum rate at which the broker reads from remote storage. " +
			"Indexes and read-ahead count, and cached records do not.",
	},
	{
		Name: "remote.log.manager.fetch.quota.window.num", Type: Int, Default: "11", Valid: "1..",
		Doc: "Number of samples over which the rate of reading from remote storage is measured.",
	},
	{
		Name: "remote.log.manager.fetch.quota.window.size.seconds", Type: Int, Default: "1", Valid: "1..",
		Doc: "Length of each sample of the rate of reading from remote storage.",
	},
	{
		Name: "remote.log.manager.follower.thread.pool.size", Type: Int, Default: "2", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "Number of replicas that check at the same time whether remote storage has copies of their local segments.",
	},
	{
		Name: "remote.log.manager.task.interval.ms", Type: Long, Default: "30000", Valid: "1..",
		Doc: "How often the broker checks for segments to copy to remote storage or to delete from it.",
	},
	{
		Name: "remote.log.manager.task.retry.backoff.max.ms", Type: Long, Default: "30000", Valid: "1..",
		Status: Inapplicable, Internal: true,
		Doc: "In Apache Kafka, the maximum wait before a failed remote storage task is retried. Kalda retries it after remote.log.manager.task.interval.ms.",
	},
	{
		Name: "remote.log.manager.task.retry.backoff.ms", Type: Long, Default: "500", Valid: "1..",
		Status: Inapplicable, Internal: true,
		Doc: "In Apache Kafka, the initial wait before a failed remote storage task is retried. Kalda retries it after remote.log.manager.task.interval.ms.",
	},
	{
		Name: "remote.log.manager.task.retry.jitter", Type: Double, Default: "0.2", Valid: "0..0.5",
		Status: Inapplicable, Internal: true,
		Doc: "In Apache Kafka, the random variation of the wait before a failed remote storage task is retried. " +
			"Kalda retries it after remote.log.manager.task.interval.ms.",
	},
	{
		Name: "remote.log.manager.thread.pool.size", Type: Int, Default: "2", Valid: "1..", Status: Inapplicable,
		Doc: "In Apache Kafka, a deprecated size of the thread pool for remote storage. Kalda reads only the copier, expiration and follower pool sizes.",
	},
	{
		Name: "remote.log.metadata.custom.metadata.max.bytes", Type: Int, Default: "128", Valid: "0..",
		Status: Inapplicable,
		Doc:    "In Apache Kafka, the maximum size of the custom metadata of a remote segment. Kalda attaches none.",
	},
	{
		Name: "remote.log.metadata.manager.class.name", Type: Str,
		Default: "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
		Valid:   "nonempty",
		Doc:     "Java class that stores the metadata of remote segments. Only the default is supported, which stores it in __remote_log_metadata.",
	},
	{
		Name: "remote.log.metadata.manager.class.path", Type: Str, Default: Null, Status: Inapplicable,
		Doc: "In Apache Kafka, the Java class path of the remote log metadata manager. Kalda loads no Java classes.",
	},
	{
		Name: "remote.log.metadata.manager.impl.prefix", Type: Str, Default: "rlmm.config.",
		Valid: "nonempty",
		Doc: "Prefix of the keys that configure the topic __remote_log_metadata. " +
			"They are remote.log.metadata.topic.num.partitions, .replication.factor and .min.isr.",
	},
	{
		Name: "remote.log.metadata.manager.listener.name", Type: Str, Default: Null, Valid: "nonempty",
		Status: Inapplicable,
		Doc:    "In Apache Kafka, the listener through which __remote_log_metadata is accessed. Kalda uses the inter-broker listener.",
	},
	{
		Name: "remote.log.reader.max.pending.tasks", Type: Int, Default: "100", Valid: "1..",
		Doc: "Maximum number of reads that may wait for remote storage.",
	},
	{
		Name: "remote.log.reader.threads", Type: Int, Default: "10", Valid: "1..", Mode: ClusterWide,
		Doc: "Number of reads from remote storage that run at the same time.",
	},
	{
		Name: "remote.log.storage.manager.class.name", Type: Str, Default: Null, Valid: "nonempty",
		Doc: "Java class of the remote storage plug-in. Only Aiven's is accepted. " +
			"Kalda then takes the store from that plug-in's keys instead of kalda.remote.storage.url.",
	},
	{
		Name: "remote.log.storage.manager.class.path", Type: Str, Default: Null, Status: Inapplicable,
		Doc: "In Apache Kafka, the Java class path of the remote storage plug-in. Kalda loads no Java classes.",
	},
	{
		Name: "remote.log.storage.manager.impl.prefix", Type: Str, Default: "rsm.config.",
		Valid: "nonempty",
		Doc:   "Prefix of the keys that configure the remote storage plug-in.",
	},
	{
		Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false",
		Doc: "Whether the broker provides tiered storage for the topics that set remote.storage.enable.",
	},
}
