package config

// kraftKeys lists the keys for the node, the metadata quorum and the registration of brokers.
var kraftKeys = []Key{
	{
		Name: "broker.heartbeat.interval.ms", Type: Int, Default: "2000",
		Doc: "How often a broker sends a heartbeat to the active controller.",
	},
	{
		Name: "broker.id", Type: Int, Default: "-1",
		Doc: "Older name for node.id.",
	},
	{
		Name: "broker.session.timeout.ms", Type: Int, Default: "9000",
		Doc: "The controller fences a broker that sends no heartbeat for this long.",
	},
	{
		Name: "controller.listener.names", Type: List, Default: Required, Valid: "list+",
		Doc: "Names of the listeners that controllers use. Other nodes connect to the first of them.",
	},
	{
		Name: "controller.performance.always.log.threshold.ms", Type: Long, Default: "2000", Valid: "0..",
		Status: Unimplemented, Internal: true,
		Doc: "A controller event that takes at least this long is always logged. Kalda does not support this yet.",
	},
	{
		Name: "controller.performance.sample.period.ms", Type: Long, Default: "60000", Valid: "100..",
		Status: Unimplemented, Internal: true,
		Doc: "How often the controller logs its slowest event. Kalda does not support this yet.",
	},
	{
		Name: "controller.quorum.append.linger.ms", Type: Int, Default: "25", Valid: "0..", Status: Inapplicable,
		Doc: "In Apache Kafka, how long the leader collects metadata records before it writes them. " +
			"Kalda does not wait: it writes all pending records with one sync.",
	},
	{
		Name: "controller.quorum.auto.join.enable", Type: Boolean, Default: "false",
		Doc: "Whether a controller that is not a voter adds itself to the voters of a dynamic quorum.",
	},
	{
		Name: "controller.quorum.bootstrap.servers", Type: List, Default: "", Valid: "list",
		Doc: "Controllers through which a node finds the leader of the quorum, as host:port pairs. " +
			"One name may stand for all of them.",
	},
	{
		Name: "controller.quorum.election.backoff.max.ms", Type: Int, Default: "1000", Valid: "0..",
		Doc: "Maximum time that a voter waits before it starts an election after the leader has resigned.",
	},
	{
		Name: "controller.quorum.election.timeout.ms", Type: Int, Default: "1000", Valid: "0..",
		Doc: "How long an election may take before a new one is started.",
	},
	{
		Name: "controller.quorum.fetch.max.bytes", Type: Int, Default: "1048576", Valid: "1..",
		Doc: "Maximum number of bytes in one fetch of the metadata log. If the key is not set, it grows to 8 MiB on a fast link.",
	},
	{
		Name: "controller.quorum.fetch.snapshot.max.bytes", Type: Int, Default: "1048576", Valid: "1..",
		Doc: "Maximum number of bytes in one fetch of a metadata snapshot. If the key is not set, it grows to 8 MiB on a fast link.",
	},
	{
		Name: "controller.quorum.fetch.timeout.ms", Type: Int, Default: "2000", Valid: "0..",
		Doc: "A voter starts an election if it cannot fetch from the leader for this long.",
	},
	{
		Name: "controller.quorum.request.timeout.ms", Type: Int, Default: "2000", Valid: "0..",
		Doc: "Timeout of a quorum request to a controller.",
	},
	{
		Name: "controller.quorum.retry.backoff.ms", Type: Int, Default: "20", Valid: "0..",
		Doc: "How long a node waits before it retries a failed quorum request.",
	},
	{
		Name: "controller.quorum.voters", Type: List, Default: "", Valid: "list",
		Doc: "The controllers of a static quorum, as a list of id@host:port.",
	},
	{
		Name: "initial.broker.registration.timeout.ms", Type: Int, Default: "60000",
		Doc: "A starting broker exits if it cannot register with the controller within this time.",
	},
	{
		Name: "internal.metadata.delete.delay.millis", Type: Long, Default: "60000", Status: Unimplemented,
		Internal: true,
		Doc:      "For tests: how long a deleted file of the metadata log stays on disk. Kalda does not support this yet.",
	},
	{
		Name: "internal.metadata.log.segment.bytes", Type: Int, Default: Null, Status: Unimplemented,
		Internal: true,
		Doc:      "For tests: the segment size of the metadata log, which may be below the minimum of metadata.log.segment.bytes. Kalda does not support this yet.",
	},
	{
		Name: "internal.metadata.max.batch.size.in.bytes", Type: Int, Default: "8388608", Status: Unimplemented,
		Internal: true,
		Doc:      "For tests: the maximum size of a batch in the metadata log. Kalda does not support this yet.",
	},
	{
		Name: "metadata.log.dir", Type: Str, Valid: "path", Default: Null,
		Doc: "Directory that holds the metadata log. If not set, the first of log.dirs is used.",
	},
	{
		Name: "metadata.log.max.record.bytes.between.snapshots", Type: Long, Default: "20971520",
		Valid: "1..",
		Doc:   "A metadata snapshot is written when the metadata log has grown by this many bytes since the last one.",
	},
	{
		Name: "metadata.log.max.snapshot.interval.ms", Type: Long, Default: "3600000", Valid: "0..",
		Doc: "A metadata snapshot is written this long after the last one, if the metadata has changed. 0 disables snapshots by time.",
	},
	{
		Name: "metadata.log.segment.bytes", Type: Int, Default: "1073741824", Valid: "8388608..",
		Doc: "Segment size of the metadata log.",
	},
	{
		Name: "metadata.log.segment.ms", Type: Long, Default: "604800000",
		Doc: "Age at which the active segment of the metadata log is rolled, even if it is not full.",
	},
	{
		Name: "metadata.max.idle.interval.ms", Type: Int, Default: "500", Valid: "0..",
		Doc: "How often an idle active controller writes a no-op record to the metadata log. 0 disables these records.",
	},
	{
		Name: "metadata.max.retention.bytes", Type: Long, Default: "104857600",
		Doc: "Maximum total size of the metadata log and its snapshots. Beyond it, old snapshots and the log before them are deleted. " +
			"A negative value means no limit.",
	},
	{
		Name: "metadata.max.retention.ms", Type: Long, Default: "604800000",
		Doc: "Age at which old metadata snapshots and the log before them are deleted. A negative value means no limit.",
	},
	{
		Name: "node.id", Type: Int, Default: Required, Valid: "0..",
		Doc: "Id of this node, which must be unique in the cluster.",
	},
	{
		Name: "process.roles", Type: List, Default: Required, Valid: "list+:broker,controller",
		Doc: "Roles of this node: broker, controller, or both.",
	},
}
