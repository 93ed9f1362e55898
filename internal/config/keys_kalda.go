package config

// kaldaKeys are the keys of our own, by name. Apache's broker would only warn that it does not know them.
var kaldaKeys = []Key{
	{
		Name: "kalda.authentication.timeout.ms", Type: Int, Default: "30000", Valid: "1..",
		Doc: "A connection is closed if its TLS handshake and SASL login together take longer than this.",
	},
	{
		Name: "kalda.balancer.enable", Type: Boolean, Default: "false",
		Doc: "The active controller balances the cluster and rebuilds the replicas of dead brokers; see docs/balancing.md. " +
			"Only controllers read the kalda.balancer keys. An error in ZooKeeper mode.",
	},
	{
		Name: "kalda.balancer.interval.ms", Type: Long, Default: "30000", Valid: "1000..86400000",
		Doc: "How often an idle balancer looks at the cluster, and how long the set of brokers must be unchanged before it balances.",
	},
	{
		Name: "kalda.balancer.max.disk.percent", Type: Int, Default: "85", Valid: "1..100",
		Doc: "How full the balancer's moves may make a disk. It moves replicas off fuller ones.",
	},
	{
		Name: "kalda.balancer.max.down.percent", Type: Int, Default: "25", Valid: "0..100",
		Doc: "The balancer does nothing while more than this share of the brokers, and more than one, are down.",
	},
	{
		Name: "kalda.balancer.moves.per.broker", Type: Int, Default: "5", Valid: "1..",
		Doc: "Replicas that a broker may send, and receive, at a time for the balancer.",
	},
	{
		Name: "kalda.balancer.rebuild.delay.ms", Type: Long, Default: "1800000", Valid: "-1..",
		Doc: "How long a broker must be fenced before the balancer rebuilds its replicas on others. -1: never.",
	},
	{
		Name: "kalda.balancer.throttle.bytes.per.second", Type: Long, Default: "50000000", Valid: "10000..",
		Doc: "What each broker may send, and receive, for the balancer's moves, unless it has a replication throttle of the operator's.",
	},
	{
		Name: "kalda.console.contents", Type: Str, Default: "none", Valid: "one:none,loopback,all",
		Doc: "To whom the web console shows records and znode data, within their ACLs. " +
			"A server without a configuration file has loopback: only to clients on this machine that ask for localhost.",
	},
	{
		Name: "kalda.console.enable", Type: Boolean, Default: "true",
		Doc: "Serve the read-only web console at kalda.http.listener.",
	},
	{
		Name: "kalda.fast.failover.enable", Type: Boolean, Default: "true",
		Doc: "Fence a broker, or elect a new active controller, as soon as its connections are closed and its port refuses new ones. " +
			"When false, a dead node is noticed only by its timeouts, as in Apache Kafka.",
	},
	{
		Name: "kalda.http.listener", Type: Str, Valid: "word", Default: "",
		Doc: "Address of the web console, /metrics, /health/live and /health/ready, as host:port; empty is off.",
	},
	{
		Name: "kalda.http.plaintext.login.enable", Type: Boolean, Default: "false",
		Doc: "Accept passwords over plain HTTP from other machines, such as a proxy that provides TLS.",
	},
	{
		Name: "kalda.http.ssl.enable", Type: Boolean, Default: "false",
		Doc: "Serve HTTPS at kalda.http.listener, with the ssl.* keys or those prefixed listener.name.http.",
	},
	{
		Name: "kalda.log.level", Type: Str, Default: "INFO", Valid: "anycase:TRACE,DEBUG,INFO,WARN,ERROR",
		Doc: "Least level of what is logged.",
	},
	{
		Name: "kalda.log.scrub.bytes.per.second", Type: Long, Default: "8388608", Valid: "0..",
		Doc: "Rate at which the checksums of replicated logs are verified in the background, so that damage is repaired from another replica. " +
			"The scrub runs at most a tenth of the time. 0 turns it off.",
	},
	{
		Name: "kalda.max.producer.ids.per.partition", Type: Int, Default: "20000", Valid: "0..",
		Doc: "Most producers that a partition remembers, about 400 bytes each; " +
			"of more, those that were idle longest are forgotten, as after producer.id.expiration.ms. 0 is no bound.",
	},
	{
		Name: "kalda.max.quota.clients", Type: Int, Default: "10000", Valid: "1..",
		Doc: "Most clients whose use is counted for each kind of quota, about 500 bytes each; " +
			"further ones share one account. Those that did nothing for a window are forgotten first.",
	},
	{
		Name: "kalda.max.telemetry.clients", Type: Int, Default: "1000", Valid: "0..",
		Doc: "Most clients whose own metrics are kept for /metrics (KIP-714); " +
			"those that were silent longest are forgotten first. " +
			"0, or no kalda.http.listener: clients aren't asked for them.",
	},
	{
		Name: "kalda.max.telemetry.metrics.per.client", Type: Int, Default: "1000", Valid: "1..",
		Doc: "Most metrics that one client may push, about 500 bytes each; a push of more is refused.",
	},
	{
		Name: "kalda.memory.limit", Type: Long, Default: "-1", Valid: "-1..",
		Doc: "Most memory of the process, in bytes. " +
			"Requests may take a quarter of it, unless queued.max.request.bytes is set; " +
			"at the bound the node reads slower. -1 is what GOMEMLIMIT or the container's limit says, if either does; 0 is no limit.",
	},
	{
		Name: "kalda.metrics.detail", Type: Str, Default: "authorized", Valid: "one:authorized,all,none",
		Doc: "Which topics, partitions and groups have series at /metrics: those that the web console would show to the scraper, all even without a login, or none.",
	},
	{
		Name: "kalda.metrics.topics.in.totals", Type: Boolean, Default: "false",
		Doc: "Publish each topic's traffic and requests in bytesin_total and the other _total families, beside the broker's total, instead of in bytesinpersec and the like. " +
			"Strimzi's Kafka dashboard needs this.",
	},
	{
		Name: "kalda.remote.cache.bytes", Type: Long, Default: "33554432", Valid: "4194304..",
		Doc: "Memory for records from remote storage. Half of it may be filled by reading ahead.",
	},
	{
		Name: "kalda.remote.storage.s3.access.key.id", Type: Str, Valid: "word", Default: "",
		Doc: "Id of a static key for S3.",
	},
	{
		Name: "kalda.remote.storage.s3.credentials.endpoint", Type: Str, Valid: "word", Default: "",
		Doc: "URL of the service that issues a role's credentials, if it is not AWS's usual one.",
	},
	{
		Name: "kalda.remote.storage.s3.credentials.file", Type: Str, Default: "",
		Doc: "File with keys for S3, in AWS's format. It is read again every 10 s.",
	},
	{
		Name: "kalda.remote.storage.s3.credentials.source", Type: Str, Default: Null,
		Valid: "one:static,file,environment,anonymous,web-identity,container,instance",
		Doc:   "Where credentials for S3 come from. If unset: the static key, else the file, else the environment.",
	},
	{
		Name: "kalda.remote.storage.s3.endpoint", Type: Str, Valid: "word", Default: "",
		Doc: "URL of the S3 server. If empty: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or AWS itself.",
	},
	{
		Name: "kalda.remote.storage.s3.region", Type: Str, Valid: "word", Default: "",
		Doc: "Region of the bucket. If empty: AWS_REGION, AWS_DEFAULT_REGION, or us-east-1.",
	},
	{
		Name: "kalda.remote.storage.s3.secret.access.key", Type: Password, Default: Null,
		Doc: "Secret of the static key for S3.",
	},
	{
		Name: "kalda.remote.storage.timeout.ms", Type: Int, Default: "30000", Valid: "100..",
		Doc: "How long a call to remote storage may make no progress.",
	},
	{
		Name: "kalda.remote.storage.url", Type: Str, Default: "",
		Doc: "Where remote segments are kept: s3://BUCKET/PREFIX, or file:///PATH for a folder that all brokers share.",
	},
	{
		Name: "kalda.request.slow.ms", Type: Long, Default: "30000", Valid: "1000..",
		Doc: "While memory is short, a connection is closed if its request has taken this long at less than 16 KiB a second, or has waited this long for memory, or if its reply has made no progress for this long.",
	},
}

// authorizerKeys are keys that Apache's authorizer owns and its broker does not know, by name.
var authorizerKeys = []Key{
	{
		Name: "allow.everyone.if.no.acl.found", Type: Boolean, Default: "false",
		Doc: "Open a resource to everybody if no ACL applies to it.",
	},
	{
		Name: "super.users", Type: Str, Default: "",
		Doc: "Principals that may do everything, separated by semicolons.",
	},
}

// removedKeys are what older brokers knew, with what to do instead.
var removedKeys = []struct{ name, advice string }{
	{"broker.id.generation.enable", "set node.id"},
	{"control.plane.listener.name", "requests of controllers come through controller.listener.names"},
	{"delegation.token.master.key", "it is called delegation.token.secret.key now"},
	{"inter.broker.protocol.version", "metadata.version took its place; see kafka-features"},
	{"log.message.downconversion.enable", "old record formats are no longer served"},
	{"log.message.format.version", "there is only one record format"},
	{
		"log.message.timestamp.difference.max.ms",
		"use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
	},
	{"offsets.commit.required.acks", "commits are always written with acks=all"},
	{"reserved.broker.max.id", "set node.id"},
}
