package zksetting

// Booleans.
var (
	AdminEnableServer                        = Bool{"admin.enableServer"}
	AdminForceHTTPS                          = Bool{"admin.forceHttps"}
	AdminNeedClientAuth                      = Bool{"admin.needClientAuth"}
	AdminPortUnification                     = Bool{"admin.portUnification"}
	AdminRestoreEnabled                      = Bool{"admin.restore.enabled"}
	AdminSnapshotEnabled                     = Bool{"admin.snapshot.enabled"}
	AllowSASLFailedClients                   = Bool{"allowSaslFailedClients"}
	AuditEnable                              = Bool{"audit.enable"}
	ClientPortUnification                    = Bool{"client.portUnification"}
	ClientTCPKeepAlive                       = Bool{"clientTcpKeepAlive"}
	CloseSessionTxnEnabled                   = Bool{"closeSessionTxn.enabled"}
	ConnectionThrottleWeightEnabled          = Bool{"connection_throttle_weight_enabled"}
	DatadirAutocreate                        = Bool{"datadir.autocreate"}
	DbAutocreate                             = Bool{"db.autocreate"}
	DigestAuthenticationProviderEnabled      = Bool{"DigestAuthenticationProvider.enabled"}
	DigestEnabled                            = Bool{"digest.enabled"}
	Emulate353TTLNodes                       = Bool{"emulate353TTLNodes"}
	EnforceAuthEnabled                       = Bool{"enforce.auth.enabled"}
	EnforceQuota                             = Bool{"enforceQuota"}
	ExtendedTypesEnabled                     = Bool{"extendedTypesEnabled"}
	ForceSnapshotSync                        = Bool{"forceSnapshotSync"}
	IPAuthenticationProviderUsexforwardedfor = Bool{"IPAuthenticationProvider.usexforwardedfor"}
	KaldaConsoleEnable                       = Bool{"kalda.console.enable"}
	KaldaHTTPPlaintextLoginEnable            = Bool{"kalda.http.plaintext.login.enable"}
	KaldaHTTPPprofEnable                     = Bool{"kalda.http.pprof.enable"}
	KaldaHTTPSSLEnable                       = Bool{"kalda.http.ssl.enable"}
	KerberosCanonicalizeHostNames            = Bool{"kerberos.canonicalizeHostNames"}
	KerberosRemoveHostFromPrincipal          = Bool{"kerberos.removeHostFromPrincipal"}
	KerberosRemoveRealmFromPrincipal         = Bool{"kerberos.removeRealmFromPrincipal"}
	LocalSessionsEnabled                     = Bool{"localSessionsEnabled"}
	LocalSessionsUpgradingEnabled            = Bool{"localSessionsUpgradingEnabled"}
	MetricsProviderSSLNeedClientAuth         = Bool{"metricsProvider.ssl.need.client.auth"}
	MetricsProviderSSLWantClientAuth         = Bool{"metricsProvider.ssl.want.client.auth"}
	MultiAddressEnabled                      = Bool{"multiAddress.enabled"}
	PortUnification                          = Bool{"portUnification"}
	QuorumAuthEnableSASL                     = Bool{"quorum.auth.enableSasl"}
	QuorumAuthLearnerRequireSASL             = Bool{"quorum.auth.learnerRequireSasl"}
	QuorumAuthServerRequireSASL              = Bool{"quorum.auth.serverRequireSasl"}
	QuorumListenOnAllIPs                     = Bool{"quorumListenOnAllIPs"}
	ReadOnlyModeEnabled                      = Bool{"readonlymode.enabled"}
	ReconfigEnabled                          = Bool{"reconfigEnabled"}
	RequestStaleConnectionCheck              = Bool{"request_stale_connection_check"}
	RequestStaleLatencyCheck                 = Bool{"request_stale_latency_check"}
	RequestThrottleDropStale                 = Bool{"request_throttle_drop_stale"}
	SerializeLastProcessedZxidEnabled        = Bool{"serializeLastProcessedZxidEnabled"}
	SessionRequireClientSASLAuth             = Bool{"sessionRequireClientSASLAuth"}
	SnapshotTrustEmpty                       = Bool{"snapshot.trust.empty"}
	SSLAllowReverseDNSLookup                 = Bool{"ssl.allowReverseDnsLookup"}
	SSLClientHostnameVerification            = Bool{"ssl.clientHostnameVerification"}
	SSLQuorum                                = Bool{"sslQuorum"}
	SSLQuorumAllowReverseDNSLookup           = Bool{"ssl.quorum.allowReverseDnsLookup"}
	SSLQuorumClientHostnameVerification      = Bool{"ssl.quorum.clientHostnameVerification"}
	StandaloneEnabled                        = Bool{"standaloneEnabled"}
)

// Ints.
var (
	AdminServerPort                       = Int{"admin.serverPort"}
	AutopurgeSnapRetainCount              = Int{"autopurge.snapRetainCount"}
	ClientPort                            = Int{"clientPort"}
	ClientPortListenBacklog               = Int{"clientPortListenBacklog"}
	CommitLogCount                        = Int{"commitLogCount"}
	ConnectionThrottleFillCount           = Int{"connection_throttle_fill_count"}
	ConnectionThrottleGlobalSessionWeight = Int{"connection_throttle_global_session_weight"}
	ConnectionThrottleRenewSessionWeight  = Int{"connection_throttle_renew_session_weight"}
	ConnectionThrottleTokens              = Int{"connection_throttle_tokens"}
	ElectionPortBindRetry                 = Int{"electionPortBindRetry"}
	GlobalOutstandingLimit                = Int{"globalOutstandingLimit"}
	InitLimit                             = Int{"initLimit"}
	JuteMaxBuffer                         = Int{"jute.maxbuffer"}
	KaldaMaxIdentitiesPerConnection       = Int{"kalda.maxIdentitiesPerConnection"}
	KaldaMaxOutgoingBytes                 = Int{"kalda.maxOutgoingBytes"}
	KaldaMaxQuorumQueueBytes              = Int{"kalda.maxQuorumQueueBytes"}
	KaldaMaxWatchesPerConnection          = Int{"kalda.maxWatchesPerConnection"}
	LargeRequestMaxBytes                  = Int{"largeRequestMaxBytes"}
	LargeRequestThreshold                 = Int{"largeRequestThreshold"}
	LeaderMaxConcurrentDiffSyncs          = Int{"leader.maxConcurrentDiffSyncs"}
	LeaderMaxConcurrentSnapSyncs          = Int{"leader.maxConcurrentSnapSyncs"}
	MaxBatchSize                          = Int{"maxBatchSize"}
	MaxClientCnxns                        = Int{"maxClientCnxns"}
	MaxCnxns                              = Int{"maxCnxns"}
	MetricsProviderHTTPPort               = Int{"metricsProvider.httpPort"}
	MetricsProviderHTTPSPort              = Int{"metricsProvider.httpsPort"}
	ObserverMasterPort                    = Int{"observerMasterPort"}
	RequestThrottleMaxRequests            = Int{"request_throttle_max_requests"}
	SecureClientPort                      = Int{"secureClientPort"}
	SnapCount                             = Int{"snapCount"}
	SyncLimit                             = Int{"syncLimit"}
	ZnodeContainerMaxPerMinute            = Int{"znode.container.maxPerMinute"}
)

// Longs.
var (
	KaldaMemoryLimit    = Long{"kalda.memory.limit"}
	PreAllocSize        = Long{"preAllocSize"}
	SnapSizeLimitInKb   = Long{"snapSizeLimitInKb"}
	TxnLogSizeLimitInKb = Long{"txnLogSizeLimitInKb"}
)

// Doubles.
var (
	ConnectionThrottleDecreaseRatio = Float{"connection_throttle_decrease_ratio"}
	ConnectionThrottleDropDecrease  = Float{"connection_throttle_drop_decrease"}
	ConnectionThrottleDropIncrease  = Float{"connection_throttle_drop_increase"}
	SnapshotSizeFactor              = Float{"snapshotSizeFactor"}
)

// Strings and passwords.
var (
	AdminCommandURL                         = String{"admin.commandURL"}
	AdminServerAddress                      = String{"admin.serverAddress"}
	AuditImplClass                          = String{"audit.impl.class"}
	ClientPortAddress                       = String{"clientPortAddress"}
	DataDir                                 = String{"dataDir"}
	DataLogDir                              = String{"dataLogDir"}
	DigestAuthenticationProviderDigestAlg   = String{"DigestAuthenticationProvider.digestAlg"}
	DigestAuthenticationProviderSuperDigest = String{"DigestAuthenticationProvider.superDigest"}
	DynamicConfigFile                       = String{"dynamicConfigFile"}
	ForceSync                               = String{"forceSync"}
	KaldaConsoleContents                    = String{"kalda.console.contents"}
	KaldaHTTPListener                       = String{"kalda.http.listener"}
	LeaderServes                            = String{"leaderServes"}
	LetAnySASLUserDoX                       = String{"letAnySaslUserDoX"}
	MetricsProviderClassName                = String{"metricsProvider.className"}
	MetricsProviderHTTPHost                 = String{"metricsProvider.httpHost"}
	MetricsProviderSSLTrustStoreLocation    = String{"metricsProvider.ssl.trustStore.location"}
	OraclePath                              = String{"oraclePath"}
	PeerType                                = String{"peerType"}
	QuorumAuthKerberosServicePrincipal      = String{"quorum.auth.kerberos.servicePrincipal"}
	QuorumAuthLearnerSASLLoginContext       = String{"quorum.auth.learner.saslLoginContext"}
	QuorumAuthServerSASLLoginContext        = String{"quorum.auth.server.saslLoginContext"}
	SASLAuthenticationProviderSuperPassword = String{"SASLAuthenticationProvider.superPassword"}
	SASLServerconfig                        = String{"sasl.serverconfig"}
	SecureClientPortAddress                 = String{"secureClientPortAddress"}
	SecurityAuthToLocal                     = String{"security.auth_to_local"}
	SkipACL                                 = String{"skipACL"}
	SnapshotCompressionMethod               = String{"snapshot.compression.method"}
	SSLAuthProvider                         = String{"ssl.authProvider"}
	X509AuthenticationProviderSuperUser     = String{"X509AuthenticationProvider.superUser"}
)

// Lists.
var (
	EnforceAuthSchemes              = List{"enforce.auth.schemes"}
	EnsembleAuthName                = List{"ensembleAuthName"}
	FourLetterWordCommandsWhitelist = List{"4lw.commands.whitelist"}
)

// Times in milliseconds.
var (
	AdminIdleTimeout                     = Millis{"admin.idleTimeout"}
	AdminRateLimiterIntervalInMS         = Millis{"admin.rateLimiterIntervalInMS"}
	CnxTimeout                           = Millis{"cnxTimeout"}
	ConnectionThrottleFillTime           = Millis{"connection_throttle_fill_time"}
	ConnectionThrottleFreezeTime         = Millis{"connection_throttle_freeze_time"}
	FastLeaderMaxNotificationInterval    = Millis{"fastleader.maxNotificationInterval"}
	FastLeaderMinNotificationInterval    = Millis{"fastleader.minNotificationInterval"}
	FsyncWarningThresholdMs              = Millis{"fsync.warningthresholdms"}
	KaldaReachabilityTimeoutMs           = Millis{"kalda.reachability.timeout.ms"}
	MaxSessionTimeout                    = Millis{"maxSessionTimeout"}
	MinSessionTimeout                    = Millis{"minSessionTimeout"}
	NIOSessionlessCnxnTimeout            = Millis{"nio.sessionlessCnxnTimeout"}
	QuorumCnxnTimeoutMs                  = Millis{"quorumCnxnTimeoutMs"}
	ThrottledOpWaitTime                  = Millis{"throttled_op_wait_time"}
	TickTime                             = Millis{"tickTime"}
	ZnodeContainerCheckIntervalMs        = Millis{"znode.container.checkIntervalMs"}
	ZnodeContainerMaxNeverUsedIntervalMs = Millis{"znode.container.maxNeverUsedIntervalMs"}
)

// Times in hours.
var (
	AutopurgePurgeInterval = Hours{"autopurge.purgeInterval"}
)
