package zoocfg

import (
	"github.com/kalda/kalda/internal/config/schema"
)

// basicKeys are what a server is told first: ports, times, directories, the ensemble.
var basicKeys = []schema.Key{
	{
		Name: "clientPort", Type: schema.Int, Default: schema.Null, Valid: "0..65535",
		Doc: "Port for clients; may come from the server line instead.",
	},
	{
		Name: "clientPortAddress", Type: schema.Str, Default: schema.Null, Valid: "host",
		Doc: "Address to listen on for clients; unset is all.",
	},
	{
		Name: "clientPortListenBacklog", Type: schema.Int, Default: "-1", Status: schema.Nothing,
		Doc: "Connections that may wait to be accepted; -1 is the system's choice.",
	},
	{
		Name: "connectToLearnerMasterLimit", Type: schema.Int, Default: "0",
		Valid: "0..", Status: schema.Later,
		Doc: "Ticks that a learner tries to reach its leader; 0 is initLimit.",
	},
	{
		Name: "dataDir", Type: schema.Str, Default: schema.Required, Valid: "path",
		Doc: "Where snapshots, myid and, without dataLogDir, transaction logs are kept.",
	},
	{
		Name: "dataLogDir", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "Where transaction logs are kept; unset is dataDir. A disk of its own makes writes faster.",
	},
	{
		Name: "dynamicConfigFile", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File with the servers of the ensemble.",
	},
	{
		Name: "electionAlg", Type: schema.Int, Default: "3", Valid: "3..3",
		Doc: "Kind of leader election; there is one.",
	},
	{
		Name: "initLimit", Type: schema.Int, Default: schema.Null, Valid: "1..",
		Doc: "Ticks that a follower may take to connect and synchronise. Required in an ensemble.",
	},
	{
		Name: "localSessionsEnabled", Type: schema.Boolean, Default: "false",
		Doc: "Sessions that only their server knows, until they need more.",
	},
	{
		Name: "localSessionsUpgradingEnabled", Type: schema.Boolean, Default: "false",
		Doc: "Let a local session become a global one when it makes an ephemeral node.",
	},
	{
		Name: "maxClientCnxns", Type: schema.Int, Default: "60", Valid: "0..",
		Doc: "Connections from one address; 0 is no limit.",
	},
	{
		Name: "maxCnxns", Type: schema.Int, Default: "0", Valid: "0..",
		Doc: "Connections of all clients; 0 is no limit.",
	},
	{
		Name: "maxSessionTimeout", Type: schema.Int, Default: "-1", Valid: "-1..",
		Doc: "Longest session timeout that clients get, in milliseconds; -1 is 20 ticks.",
	},
	{
		Name: "minSessionTimeout", Type: schema.Int, Default: "-1", Valid: "-1..",
		Doc: "Shortest session timeout that clients get, in milliseconds; -1 is 2 ticks.",
	},
	{
		Name: "observerMasterPort", Type: schema.Int, Default: "0", Valid: "0..65535", Status: schema.Later,
		Doc: "Port on which a follower serves observers. Here it stays closed, and observers use the leader.",
	},
	{
		Name: "peerType", Type: schema.Str, Default: "participant",
		Valid: "anycase:participant,observer",
		Doc:   "Whether this server votes.",
	},
	{
		Name: "quorumListenOnAllIPs", Type: schema.Boolean, Default: "false",
		Doc: "Listen to the other servers on all addresses, not only on that of the server line.",
	},
	{
		Name: "reconfigEnabled", Type: schema.Boolean, Default: "false",
		Doc: "Allow the ensemble to be changed while it runs.",
	},
	{
		Name: "secureClientPort", Type: schema.Int, Default: schema.Null,
		Valid: "0..65535",
		Doc:   "Port for clients that use TLS.",
	},
	{
		Name: "secureClientPortAddress", Type: schema.Str, Default: schema.Null,
		Valid: "host",
		Doc:   "Address to listen on for clients that use TLS; unset is all.",
	},
	{
		Name: "standaloneEnabled", Type: schema.Boolean, Default: "true",
		Doc: "Run without an ensemble if there is one server only.",
	},
	{
		Name: "syncEnabled", Type: schema.Boolean, Default: "true", Status: schema.Later,
		Doc: "Let observers log and snapshot too. Here they always do.",
	},
	{
		Name: "syncLimit", Type: schema.Int, Default: schema.Null, Valid: "1..",
		Doc: "Ticks that a follower may be behind before it is dropped. Required in an ensemble.",
	},
	{
		Name: "tickTime", Type: schema.Int, Default: "3000", Valid: "1..",
		Doc: "The unit of the other times, in milliseconds: heartbeats, and how exact session timeouts are.",
	},
}

// dataKeys are about the tree and what is on disk.
var dataKeys = []schema.Key{
	{
		Name: "autopurge.purgeInterval", Type: schema.Int, Default: "0", Valid: "0..",
		Doc: "Hours between two purges of old snapshots and logs; 0 is never.",
	},
	{
		Name: "autopurge.snapRetainCount", Type: schema.Int, Default: "3",
		Doc: "Snapshots that a purge keeps, with the logs after them; less than 3 is 3.",
	},
	{
		Name: "closeSessionTxn.enabled", Type: schema.Boolean, Default: "true",
		Doc: "Log which nodes go when a session ends.",
	},
	{
		Name: "commitLogCount", Type: schema.Int, Default: "500", Valid: "0..",
		Doc: "Transactions kept in memory for followers that are behind.",
	},
	{
		Name: "datadir.autocreate", Type: schema.Boolean, Default: "true",
		Doc: "Make the data directories if they are missing.",
	},
	{
		Name: "db.autocreate", Type: schema.Boolean, Default: "true",
		Doc: "Start with an empty database if there is none, and vote with it.",
	},
	{
		Name: "digest.enabled", Type: schema.Boolean, Default: "true",
		Doc: "Keep a sum over the tree, log it, and compare it after every transaction.",
	},
	{
		Name: "emulate353TTLNodes", Type: schema.Boolean, Default: "false",
		Doc: "Know nodes with a time to live that 3.5.3 wrote.",
	},
	{
		Name: "enforceQuota", Type: schema.Boolean, Default: "false",
		Doc: "Refuse what exceeds a hard quota, rather than log it.",
	},
	{
		Name: "extendedTypesEnabled", Type: schema.Boolean, Default: "false",
		Doc: "Allow nodes with a time to live.",
	},
	{
		Name: "flushDelay", Type: schema.Long, Default: "0", Status: schema.Nothing,
		Doc: "Milliseconds that a sync may wait for more transactions. Here one takes all that came while the last one ran.",
	},
	{
		Name: "forceSnapshotSync", Type: schema.Boolean, Default: "false",
		Doc: "Always send learners a whole snapshot.",
	},
	{
		Name: "forceSync", Type: schema.Str, Default: "yes",
		Doc: "Sync transactions to disk before they are answered; \"no\" loses some in a power cut.",
	},
	{
		Name: "fsync.warningthresholdms", Type: schema.Long, Default: "1000", Valid: "0..",
		Doc: "A sync that takes longer is logged and counted.",
	},
	{
		Name: "maxBatchSize", Type: schema.Int, Default: "1000", Valid: "1..",
		Doc: "Transactions in one sync, at most, except during a stop.",
	},
	{
		Name: "maxWriteQueuePollTime", Type: schema.Long, Default: schema.Null, Status: schema.Nothing,
		Doc: "Milliseconds between two looks at flushDelay.",
	},
	{
		Name: "preAllocSize", Type: schema.Long, Default: "65536",
		Doc: "KiB that a log file grows by ahead of need; 0 or less is off.",
	},
	{
		Name: "serializeLastProcessedZxidEnabled", Type: schema.Boolean, Default: "true",
		Doc: "End snapshots with the last transaction that is in them.",
	},
	{
		Name: "skipACL", Type: schema.Str, Default: "no",
		Doc: "\"yes\" grants everything to everybody.",
	},
	{
		Name: "snapCount", Type: schema.Int, Default: "100000", Valid: "2..",
		Doc: "Transactions between two snapshots: from half of it to all of it, by chance.",
	},
	{
		Name: "snapSizeLimitInKb", Type: schema.Long, Default: "4194304",
		Doc: "KiB of log between two snapshots, in the same way; 0 or less is no limit.",
	},
	{
		Name: "snapshot.compression.method", Type: schema.Str, Default: "", Valid: "anycase:,gz,snappy",
		Doc: "Compression of snapshots.",
	},
	{
		Name: "snapshot.trust.empty", Type: schema.Boolean, Default: "false",
		Doc: "Start from logs alone when there is no snapshot.",
	},
	{
		Name: "snapshotSizeFactor", Type: schema.Double, Default: "0.33",
		Doc: "Share of the snapshot's size up to which a learner gets logs rather than the snapshot.",
	},
	{
		Name: "txnLogSizeLimitInKb", Type: schema.Long, Default: "-1",
		Doc: "KiB at which a new log file begins; 0 or less is no limit.",
	},
	{
		Name: "znode.container.checkIntervalMs", Type: schema.Long, Default: "60000", Valid: "1..2147483647",
		Doc: "How often containers and nodes past their time to live are looked for.",
	},
	{
		Name: "znode.container.maxNeverUsedIntervalMs", Type: schema.Long, Default: "0", Valid: "0..",
		Doc: "How long a container without any child so far is kept; 0 is for ever.",
	},
	{
		Name: "znode.container.maxPerMinute", Type: schema.Int, Default: "10000", Valid: "1..",
		Doc: "How many of them are deleted in a minute.",
	},
}

// ensembleKeys are about the other servers.
var ensembleKeys = []schema.Key{
	{
		Name: "cnxTimeout", Type: schema.Int, Default: "5000", Valid: "1..",
		Doc: "Milliseconds to connect to a server for election.",
	},
	{
		Name: "electionPortBindRetry", Type: schema.Int, Default: "3", Valid: "0..",
		Doc: "Seconds that a starting server tries to bind its election port before it exits; 0 is for ever.",
	},
	{
		Name: "fastleader.maxNotificationInterval", Type: schema.Int, Default: "60000",
		Valid: "1..",
		Doc:   "Longest wait between two votes, in milliseconds.",
	},
	{
		Name: "fastleader.minNotificationInterval", Type: schema.Int, Default: "200",
		Valid: "1..",
		Doc:   "Shortest wait between two votes, in milliseconds.",
	},
	{
		Name: "kalda.maxQuorumQueueBytes", Type: schema.Int, Default: "268435456", Valid: "4194304..",
		Doc: "Bytes that may wait for one learner's connection or disk; beyond that it is dropped and synchronizes again. " +
			"At least 16 MiB, and 8 MiB more than four times jute.maxbuffer, are used.",
	},
	{
		Name: "leader.closeSocketAsync", Type: schema.Boolean, Default: "false", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "leader.maxConcurrentDiffSyncs", Type: schema.Int, Default: "100",
		Valid: "1..",
		Doc:   "Learners that get logs at a time.",
	},
	{
		Name: "leader.maxConcurrentSnapSyncs", Type: schema.Int, Default: "10",
		Valid: "1..",
		Doc:   "Learners that get a snapshot at a time.",
	},
	{
		Name: "leader.maxTimeToWaitForEpoch", Type: schema.Int, Default: "-1",
		Valid: "-1..", Status: schema.Later,
		Doc: "Milliseconds that a leader waits for a quorum; -1 is initLimit.",
	},
	{
		Name: "leader.snapPingIntervalInSeconds", Type: schema.Int, Default: "-1", Status: schema.Later,
		Doc: "Seconds between two snapshots that all servers take together; -1 is off.",
	},
	{
		Name: "leaderServes", Type: schema.Str, Default: "yes", Valid: "one:yes,no",
		Doc: "Whether the leader has clients.",
	},
	{
		Name: "learner.asyncSending", Type: schema.Boolean, Default: "false", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "learner.closeSocketAsync", Type: schema.Boolean, Default: "false", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "multiAddress.enabled", Type: schema.Boolean, Default: "false",
		Doc: "Allow several addresses of a server, separated by |.",
	},
	{
		Name: "multiAddress.reachabilityCheckEnabled", Type: schema.Boolean, Default: "true",
		Status: schema.Later,
		Doc:    "Try which of them can be reached.",
	},
	{
		Name: "multiAddress.reachabilityCheckTimeoutMs", Type: schema.Int, Default: "1000",
		Valid: "1..", Status: schema.Later,
		Doc: "How long that may take.",
	},
	{
		Name: "observer.election.DelayMs", Type: schema.Int, Default: "200",
		Valid: "0..", Status: schema.Later,
		Doc: "Milliseconds that an observer waits before it looks for a leader.",
	},
	{
		Name: "observer.reconnectDelayMs", Type: schema.Long, Default: "0",
		Valid: "0..", Status: schema.Later,
		Doc: "Most milliseconds, by chance, that an observer waits before it connects.",
	},
	{
		Name: "oraclePath", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File that lets one of two voters go on alone. With two voters, it stops the start.",
	},
	{
		Name: "portUnification", Type: schema.Boolean, Default: "false",
		Doc: "Accept TLS and plain connections of other servers on one port.",
	},
	{
		Name: "quorum.auth.enableSasl", Type: schema.Boolean, Default: "false",
		Doc: "SASL between servers.",
	},
	{
		Name: "quorum.auth.kerberos.servicePrincipal", Type: schema.Str, Default: "zkquorum/localhost",
		Doc: "Kerberos principal of the other servers.",
	},
	{
		Name: "quorum.auth.learner.saslLoginContext", Type: schema.Str, Default: "QuorumLearner",
		Doc: "JAAS section of a learner.",
	},
	{
		Name: "quorum.auth.learnerRequireSasl", Type: schema.Boolean, Default: "false",
		Doc: "Log in when connecting to another server.",
	},
	{
		Name: "quorum.auth.server.saslLoginContext", Type: schema.Str, Default: "QuorumServer",
		Doc: "JAAS section of a leader.",
	},
	{
		Name: "quorum.auth.serverRequireSasl", Type: schema.Boolean, Default: "false",
		Doc: "Refuse servers that do not log in.",
	},
	{
		Name: "quorum.cnxn.threads.size", Type: schema.Int, Default: "20", Status: schema.Nothing,
		Doc: "Java's threads.",
	},
	{
		Name: "quorumCnxnTimeoutMs", Type: schema.Int, Default: "-1", Valid: "-1..",
		Doc: "Milliseconds of silence after which an election connection is closed; -1 is by syncLimit.",
	},
	{
		Name: "sslQuorum", Type: schema.Boolean, Default: "false",
		Doc: "TLS between servers.",
	},
	{
		Name: "sslQuorumReloadCertFiles", Type: schema.Boolean, Default: "false",
		Doc: "Kalda reloads changed stores whether this is set or not.",
	},
	{
		Name: "tcpKeepAlive", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "TCP keep-alive between servers.",
	},
}
