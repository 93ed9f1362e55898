package config

// remoteKeys are the keys about tiered storage, by name.
var remoteKeys = []Key{
	{
		Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Valid: "1..", Mode: ClusterWide,
		Doc: "Longest time a fetch waits for remote storage.",
	},
	{
		Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "Longest time a lookup of offsets waits for remote storage.",
	},
	{
		Name: "remote.log.index.file.cache.total.size.bytes", Type: Long, Default: "1073741824",
		Valid: "1..", Mode: ClusterWide,
		Doc: "Memory for what readers need of remote segments' indexes. At most 16 MiB of it is used.",
	},
	{
		Name: "remote.log.index.file.cache.ttl.ms", Type: Long, Default: "900000", Valid: "-1..",
		Status: Nothing, Internal: true,
		Doc: "An unused index of a remote segment is dropped after a minute.",
	},
	{
		Name: "remote.log.manager.copier.thread.pool.size", Type: Int, Default: "10", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "How many segments are copied to remote storage at a time.",
	},
	{
		Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: "9223372036854775807",
		Valid: "1..", Mode: ClusterWide,
		Doc: "Bytes a second that are copied to remote storage.",
	},
	{
		Name: "remote.log.manager.copy.quota.window.num", Type: Int, Default: "11", Valid: "1..",
		Doc: "Samples kept for that quota.",
	},
	{
		Name: "remote.log.manager.copy.quota.window.size.seconds", Type: Int, Default: "1", Valid: "1..",
		Doc: "Length of one such sample.",
	},
	{
		Name: "remote.log.manager.expiration.thread.pool.size", Type: Int, Default: "10", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "How many partitions expire remote segments at a time.",
	},
	{
		Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: "9223372036854775807",
		Valid: "1..", Mode: ClusterWide,
		Doc: "Bytes a second that are read from remote storage.",
	},
	{
		Name: "remote.log.manager.fetch.quota.window.num", Type: Int, Default: "11", Valid: "1..",
		Doc: "Samples kept for that quota.",
	},
	{
		Name: "remote.log.manager.fetch.quota.window.size.seconds", Type: Int, Default: "1", Valid: "1..",
		Doc: "Length of one such sample.",
	},
	{
		Name: "remote.log.manager.follower.thread.pool.size", Type: Int, Default: "2", Valid: "1..",
		Mode: ClusterWide,
		Doc:  "How many replicas at a time check that the store has the copies of their local segments.",
	},
	{
		Name: "remote.log.manager.task.interval.ms", Type: Long, Default: "30000", Valid: "1..",
		Doc: "How often segments are looked for that can be copied or expired.",
	},
	{
		Name: "remote.log.manager.task.retry.backoff.max.ms", Type: Long, Default: "30000", Valid: "1..",
		Status: Nothing, Internal: true,
		Doc: "A failed task is repeated in the next round.",
	},
	{
		Name: "remote.log.manager.task.retry.backoff.ms", Type: Long, Default: "500", Valid: "1..",
		Status: Nothing, Internal: true,
		Doc: "A failed task is repeated in the next round.",
	},
	{
		Name: "remote.log.manager.task.retry.jitter", Type: Double, Default: "0.2", Valid: "0..0.5",
		Status: Nothing, Internal: true,
		Doc: "A failed task is repeated in the next round.",
	},
	{
		Name: "remote.log.manager.thread.pool.size", Type: Int, Default: "2", Valid: "1..", Status: Nothing,
		Doc: "Older size of the pools for remote segments.",
	},
	{
		Name: "remote.log.metadata.custom.metadata.max.bytes", Type: Int, Default: "128", Valid: "0..",
		Status: Nothing,
		Doc:    "Kalda attaches no custom metadata to a segment.",
	},
	{
		Name: "remote.log.metadata.manager.class.name", Type: Str,
		Default: "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager",
		Valid:   "nonempty",
		Doc:     "Only the default is supported.",
	},
	{
		Name: "remote.log.metadata.manager.class.path", Type: Str, Default: Null, Status: Nothing,
		Doc: "Java class path of that class.",
	},
	{
		Name: "remote.log.metadata.manager.impl.prefix", Type: Str, Default: "rlmm.config.",
		Valid: "nonempty",
		Doc:   "Prefix of the settings of __remote_log_metadata.",
	},
	{
		Name: "remote.log.metadata.manager.listener.name", Type: Str, Default: Null, Valid: "nonempty",
		Status: Nothing,
		Doc:    "Kalda reaches __remote_log_metadata through the inter-broker listener.",
	},
	{
		Name: "remote.log.reader.max.pending.tasks", Type: Int, Default: "100", Valid: "1..",
		Doc: "Most reads that wait for remote storage.",
	},
	{
		Name: "remote.log.reader.threads", Type: Int, Default: "10", Valid: "1..", Mode: ClusterWide,
		Doc: "How many reads of remote storage run at a time.",
	},
	{
		Name: "remote.log.storage.manager.class.name", Type: Str, Default: Null, Valid: "nonempty",
		Doc: "May name Aiven's plug-in, whose settings then choose the store in place of kalda.remote.storage.url.",
	},
	{
		Name: "remote.log.storage.manager.class.path", Type: Str, Default: Null, Status: Nothing,
		Doc: "Java class path of that class.",
	},
	{
		Name: "remote.log.storage.manager.impl.prefix", Type: Str, Default: "rsm.config.",
		Valid: "nonempty",
		Doc:   "Prefix of that plug-in's settings.",
	},
	{
		Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false",
		Doc: "Tiered storage for topics that ask for it.",
	},
}
