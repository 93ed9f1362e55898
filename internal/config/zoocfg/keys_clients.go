package zoocfg

import (
	"github.com/kalda/kalda/internal/config/schema"
)

// clientKeys are about connections and requests.
var clientKeys = []schema.Key{
	{
		Name: "clientTcpKeepAlive", Type: schema.Boolean, Default: "false",
		Doc: "TCP keep-alive on clients' connections.",
	},
	{
		Name: "commitProcessor.maxCommitBatchSize", Type: schema.Int, Default: "1", Status: schema.Nothing,
		Doc: "Java's queues.",
	},
	{
		Name: "commitProcessor.maxReadBatchSize", Type: schema.Int, Default: "-1", Status: schema.Nothing,
		Doc: "Java's queues.",
	},
	{
		Name: "commitProcessor.numWorkerThreads", Type: schema.Int, Default: schema.Null,
		Status: schema.Nothing,
		Doc:    "Java's threads. Here reads are answered by their connections.",
	},
	{
		Name: "commitProcessor.shutdownTimeout", Type: schema.Long, Default: "5000", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "connection_throttle_decrease_ratio", Type: schema.Double, Default: "0", Valid: "0..1",
		Doc: "Share of tokens that may be gone while it shrinks.",
	},
	{
		Name: "connection_throttle_drop_decrease", Type: schema.Double, Default: "0.002", Valid: "0..1",
		Doc: "What it shrinks by.",
	},
	{
		Name: "connection_throttle_drop_increase", Type: schema.Double, Default: "0.02", Valid: "0..1",
		Doc: "What the chance to drop grows by.",
	},
	{
		Name: "connection_throttle_fill_count", Type: schema.Int, Default: "1", Valid: "1..",
		Doc: "Tokens that come back each time.",
	},
	{
		Name: "connection_throttle_fill_time", Type: schema.Int, Default: "1", Valid: "1..",
		Doc: "Milliseconds after which tokens come back.",
	},
	{
		Name: "connection_throttle_freeze_time", Type: schema.Int, Default: "-1", Valid: "-1..",
		Doc: "Milliseconds between two changes of the chance to drop; -1 is off.",
	},
	{
		Name: "connection_throttle_global_session_weight", Type: schema.Int, Default: "3", Valid: "1..",
		Doc: "Weight of a new session.",
	},
	{
		Name: "connection_throttle_local_session_weight", Type: schema.Int, Default: "1",
		Valid: "1..", Status: schema.Later,
		Doc: "Weight of a local session.",
	},
	{
		Name: "connection_throttle_renew_session_weight", Type: schema.Int, Default: "2", Valid: "1..",
		Doc: "Weight of a session that comes back.",
	},
	{
		Name: "connection_throttle_tokens", Type: schema.Int, Default: "0", Valid: "0..",
		Doc: "Sessions that may begin at once, before they are throttled; 0 is off.",
	},
	{
		Name: "connection_throttle_weight_enabled", Type: schema.Boolean, Default: "false",
		Doc: "Weigh sessions by what they cost.",
	},
	{
		Name: "enableEagerACLCheck", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Let a learner check ACLs before it forwards a write.",
	},
	{
		Name: "globalOutstandingLimit", Type: schema.Int, Default: "1000", Valid: "1..",
		Doc: "Requests in process before connections that have one are not read further.",
	},
	{
		Name: "jute.maxbuffer", Type: schema.Int, Default: "1048575", Valid: "1..",
		Doc: "Bytes of a client's frame, at most.",
	},
	{
		Name: "jute.maxbuffer.extrasize", Type: schema.Int, Default: schema.Null, Status: schema.Nothing,
		Doc: "What a record may be longer than that. Here records are bounded by their frames.",
	},
	{
		Name: "kalda.maxIdentitiesPerConnection", Type: schema.Int, Default: "1000", Valid: "1..",
		Doc: "Identities that one connection may have, its address among them; one more fails and disconnects it. Together they may have 1 MiB.",
	},
	{
		Name: "kalda.maxOutgoingBytes", Type: schema.Int, Default: "67108864", Valid: "65536..",
		Doc: "Bytes of replies and notifications that wait for one client to read them; beyond that it is disconnected. " +
			"A multiRead whose reply exceeds this and jute.maxbuffer gets QUOTAEXCEEDED.",
	},
	{
		Name: "kalda.maxWatchesPerConnection", Type: schema.Int, Default: "1000000", Valid: "0..",
		Doc: "Paths that one connection may watch; " +
			"one more gets QUOTAEXCEEDED. Paths of over 256 bytes may total 256 bytes times this, and at least 64 MiB. Apache's clients ignore that error when they restore their watches, so use one value on all servers. 0 is no limit.",
	},
	{
		Name: "largeRequestMaxBytes", Type: schema.Int, Default: "104857600", Valid: "1..",
		Doc: "Bytes of all large requests in process.",
	},
	{
		Name: "largeRequestThreshold", Type: schema.Int, Default: "-1", Valid: "-1..",
		Doc: "Bytes from which a request is large; -1 is off.",
	},
	{
		Name: "maxGetChildrenResponseCacheSize", Type: schema.Int, Default: "400", Status: schema.Nothing,
		Doc: "Cached lists of children. Here replies are made from the tree as fast.",
	},
	{
		Name: "maxResponseCacheSize", Type: schema.Int, Default: "400", Status: schema.Nothing,
		Doc: "Cached replies. Here replies are made from the tree as fast.",
	},
	{
		Name: "netty.advancedFlowControl.enabled", Type: schema.Boolean, Default: "false",
		Status: schema.Nothing,
		Doc:    "Java's other network library.",
	},
	{
		Name: "nio.directBufferBytes", Type: schema.Int, Default: "65536", Status: schema.Nothing,
		Doc: "Java's buffers.",
	},
	{
		Name: "nio.numSelectorThreads", Type: schema.Int, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "nio.numWorkerThreads", Type: schema.Int, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "nio.sessionlessCnxnTimeout", Type: schema.Int, Default: "10000", Valid: "1..",
		Doc: "Milliseconds after which a connection without a session is closed.",
	},
	{
		Name: "nio.shutdownTimeout", Type: schema.Long, Default: "5000", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "readonlymode.enabled", Type: schema.Boolean, Default: "false",
		Doc: "Serve reads to clients that ask for it while there is no quorum.",
	},
	{
		Name: "request_stale_connection_check", Type: schema.Boolean, Default: "true",
		Doc: "Drop requests whose connection is closed.",
	},
	{
		Name: "request_stale_latency_check", Type: schema.Boolean, Default: "false",
		Doc: "Drop requests that waited longer than their session's timeout.",
	},
	{
		Name: "request_throttle_drop_stale", Type: schema.Boolean, Default: "true",
		Doc: "Drop stale requests when requests are throttled.",
	},
	{
		Name: "request_throttle_max_requests", Type: schema.Int, Default: "0", Valid: "0..",
		Doc: "Requests in process before others wait; 0 is no limit.",
	},
	{
		Name: "request_throttle_stall_time", Type: schema.Int, Default: "100", Status: schema.Nothing,
		Doc: "Milliseconds that they wait. Here they go on when there is room.",
	},
	{
		Name: "serverCnxnFactory", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's network library: there is one here, which does TLS too.",
	},
	{
		Name: "throttledOpEnforcementInterval", Type: schema.Int, Default: "0", Status: schema.Nothing,
		Doc: "How often that is looked at.",
	},
	{
		Name: "throttled_op_wait_time", Type: schema.Int, Default: "0", Valid: "0..",
		Doc: "Milliseconds in the queue after which a request is refused; 0 is off.",
	},
	{
		Name: "watchManagerName", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's watch tables: there is one kind here.",
	},
}

// adminKeys are about commands and metrics.
var adminKeys = []schema.Key{
	{
		Name: "4lw.commands.whitelist", Type: schema.List, Default: "srvr",
		Doc: "Four-letter words that are answered; * is all.",
	},
	{
		Name: "admin.commandURL", Type: schema.Str, Default: "/commands", Valid: "word",
		Doc: "Path of the commands over HTTP.",
	},
	{
		Name: "admin.enableServer", Type: schema.Boolean, Default: "true",
		Doc: "Serve commands over HTTP.",
	},
	{
		Name: "admin.forceHttps", Type: schema.Boolean, Default: "false",
		Doc: "Serve HTTPS only, with the stores of ssl.quorum.*.",
	},
	{
		Name: "admin.idleTimeout", Type: schema.Int, Default: "30000", Valid: "1..",
		Doc: "Milliseconds after which an idle HTTP connection is closed.",
	},
	{
		Name: "admin.needClientAuth", Type: schema.Boolean, Default: "false",
		Doc: "Require a certificate from HTTPS clients.",
	},
	{
		Name: "admin.portUnification", Type: schema.Boolean, Default: "false",
		Doc: "HTTP and HTTPS on one port.",
	},
	{
		Name: "admin.rateLimiterIntervalInMS", Type: schema.Int, Default: "300000", Valid: "0..",
		Doc: "Milliseconds between two snapshots or restores that are asked for.",
	},
	{
		Name: "admin.restore.enabled", Type: schema.Boolean, Default: "true",
		Doc: "Allow the tree to be replaced over HTTP.",
	},
	{
		Name: "admin.serverAddress", Type: schema.Str, Default: "0.0.0.0", Valid: "host",
		Doc: "Address of the commands over HTTP.",
	},
	{
		Name: "admin.serverPort", Type: schema.Int, Default: "8080", Valid: "0..65535",
		Doc: "Port of the commands over HTTP.",
	},
	{
		Name: "admin.snapshot.enabled", Type: schema.Boolean, Default: "true",
		Doc: "Allow snapshots to be asked for over HTTP.",
	},
	{
		Name: "jvm.pause.info-threshold.ms", Type: schema.Long, Default: "1000", Status: schema.Nothing,
		Doc: "There is no JVM that pauses.",
	},
	{
		Name: "jvm.pause.monitor", Type: schema.Boolean, Default: "false", Status: schema.Nothing,
		Doc: "There is no JVM that pauses.",
	},
	{
		Name: "jvm.pause.sleep.time.ms", Type: schema.Long, Default: "500", Status: schema.Nothing,
		Doc: "There is no JVM that pauses.",
	},
	{
		Name: "jvm.pause.warn-threshold.ms", Type: schema.Long, Default: "10000", Status: schema.Nothing,
		Doc: "There is no JVM that pauses.",
	},
	{
		Name: "kalda.console.contents", Type: schema.Str, Default: "none", Valid: "one:none,loopback,all",
		Doc: "To whom the web console shows znode data, within their ACLs. " +
			"A server without a configuration file has loopback: only to clients on this machine that ask for localhost.",
	},
	{
		Name: "kalda.console.enable", Type: schema.Boolean, Default: "true",
		Doc: "Serve the read-only web console at kalda.http.listener.",
	},
	{
		Name: "kalda.http.listener", Type: schema.Str, Valid: "word", Default: "",
		Doc: "Address of the web console, /metrics, /health/live and /health/ready, as host:port; empty is off.",
	},
	{
		Name: "kalda.http.plaintext.login.enable", Type: schema.Boolean, Default: "false",
		Doc: "Accept passwords over plain HTTP from other machines, such as a proxy that provides TLS.",
	},
	{
		Name: "kalda.http.ssl.enable", Type: schema.Boolean, Default: "false",
		Doc: "Serve HTTPS at kalda.http.listener, with the ssl.* keys of the client port.",
	},
	{
		Name: "metricsProvider.className", Type: schema.Str,
		Default: "org.apache.zookeeper.metrics.impl.DefaultMetricsProvider", Valid: "word",
		Doc: "Where metrics go: a name that ends in PrometheusMetricsProvider serves them over HTTP.",
	},
	{
		Name: "metricsProvider.exportJvmInfo", Type: schema.Boolean, Default: "true", Status: schema.Nothing,
		Doc: "There is no JVM to tell about.",
	},
	{
		Name: "metricsProvider.httpHost", Type: schema.Str, Default: "0.0.0.0", Valid: "host",
		Doc: "Address of the metrics.",
	},
	{
		Name: "metricsProvider.httpPort", Type: schema.Int, Default: schema.Null, Valid: "0..65535",
		Doc: "Port of the metrics; Apache's default is 7000.",
	},
	{
		Name: "metricsProvider.httpsPort", Type: schema.Int, Default: schema.Null,
		Valid: "0..65535",
		Doc:   "Port of the metrics over HTTPS.",
	},
	{
		Name: "metricsProvider.maxQueueSize", Type: schema.Int, Default: "1000000", Status: schema.Nothing,
		Doc: "Java's queues.",
	},
	{
		Name: "metricsProvider.numWorkerThreads", Type: schema.Int, Default: "1", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "metricsProvider.ssl.ciphersuites", Type: schema.List, Default: schema.Null, Valid: "list",
		Doc: "Cipher suites of httpsPort.",
	},
	{
		Name: "metricsProvider.ssl.enabledProtocols", Type: schema.List, Default: schema.Null, Valid: "list",
		Doc: "TLS versions of httpsPort.",
	},
	{
		Name: "metricsProvider.ssl.keyStore.location", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "Key store of httpsPort.",
	},
	{
		Name: "metricsProvider.ssl.keyStore.password", Type: schema.Password, Default: schema.Null,
		Doc: "Its password.",
	},
	{
		Name: "metricsProvider.ssl.keyStore.type", Type: schema.Str, Default: schema.Null, Valid: "word",
		Doc: "JKS, PKCS12 or PEM.",
	},
	{
		Name: "metricsProvider.ssl.need.client.auth", Type: schema.Boolean, Default: "true",
		Doc: "Require a client certificate on httpsPort.",
	},
	{
		Name: "metricsProvider.ssl.trustStore.location", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "Trust store of httpsPort.",
	},
	{
		Name: "metricsProvider.ssl.trustStore.password", Type: schema.Password, Default: schema.Null,
		Doc: "Its password.",
	},
	{
		Name: "metricsProvider.ssl.trustStore.type", Type: schema.Str, Default: schema.Null, Valid: "word",
		Doc: "JKS, PKCS12 or PEM.",
	},
	{
		Name: "metricsProvider.ssl.want.client.auth", Type: schema.Boolean, Default: "true",
		Doc: "Ask for a client certificate on httpsPort.",
	},
	{
		Name: "metricsProvider.workerShutdownTimeoutMs", Type: schema.Long, Default: "1000",
		Status: schema.Nothing,
		Doc:    "Java's threads.",
	},
}
