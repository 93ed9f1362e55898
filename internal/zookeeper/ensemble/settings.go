package ensemble

import (
	"cmp"
	"log/slog"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/zab"
	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/zklog"
	"github.com/kalda/kalda/internal/transport"
)

// Options are what a server is started with.
type Options struct {
	Config  *zoocfg.Config
	Log     *slog.Logger
	FS      vfs.FS            // nil: the operating system's
	Network transport.Network // nil: the operating system's
	// MemoryLimit is the number of bytes that the server fits its tree and buffers into. If it is 0,
	// kalda.memory.limit applies.
	MemoryLimit memory.Limit
	// Opened, if set, is called when the ports are bound and the data is loaded, before the server looks for a
	// leader.
	Opened func()
}

// settings caches the values of zoo.cfg that are read often.
type settings struct {
	memory             memory.Limit
	historyBytes       int // of the committed transactions that are kept for learners
	maxFrame           int
	maxPerIP           int
	maxConns           int
	maxWatches         int
	maxIDs             int // identities of a connection, including its address
	maxOut             int // unsent bytes of a connection
	assuredOut         int // the part of maxOut that needs no spare memory
	maxOutstanding     int64
	largeThreshold     int // the size above which a request is large, or -1 for none
	maxLargeBytes      int64
	throttle           requestThrottle
	maxInFlight        int // requests that are proposed or forwarded and not applied
	maxQueued          int // unsent bytes of a link to another server
	assuredQueued      int // the part of maxQueued that needs no spare memory
	maxBatch           int
	sessionlessTimeout time.Duration
	slowSyncThreshold  time.Duration
	minTimeout         int32
	maxTimeout         int32
	tick               int64
	keepAlive          bool
	audit              bool

	sessionPrefix   uint8 // the top byte of session ids
	localSessions   bool
	upgradeSessions bool

	snapCount               int
	snapBytes               int64
	maxLogBytes             int64
	digest                  bool
	lastZxidInSnapshot      bool
	retainSnapshots         int
	purgeInterval           time.Duration
	containerCheckInterval  time.Duration
	maxIdleDeletesPerMinute int
	superDigest             string
	digestAlg               string
	digestScheme            bool
}

// minQueued returns the smallest capacity of a learner's queue, whatever its limit is set to. With less, one
// large write would make the leader drop every learner. The proposals in flight take a quarter (see
// canDispatch). The rest holds the largest request, the ACLs that its "auth" entries expand to, and a batch
// of expiries.
func minQueued(maxFrame int) int {
	return ztree.MaxExpandedACLBytes + max(4*maxFrame, ztree.MaxExpandedACLBytes)
}

func newSettings(o Options) settings {
	z := o.Config
	super, _ := z.String(zksetting.DigestAuthenticationProviderSuperDigest)
	prefix := uint8(z.MyID)
	if z.Standalone {
		prefix = 1
	}
	s := settings{
		sessionPrefix: prefix, localSessions: z.Bool(zksetting.LocalSessionsEnabled) && !z.Standalone,
		upgradeSessions: z.Bool(zksetting.LocalSessionsUpgradingEnabled),
		maxInFlight:     cmp.Or(z.Int(zksetting.RequestThrottleMaxRequests), 2*z.Int(zksetting.MaxBatchSize)),
		maxQueued:       max(z.Int(zksetting.KaldaMaxQuorumQueueBytes), minQueued(z.Int(zksetting.JuteMaxBuffer))),
		maxFrame:        z.Int(zksetting.JuteMaxBuffer), maxPerIP: z.Int(zksetting.MaxClientCnxns),
		maxConns: z.Int(zksetting.MaxCnxns), maxWatches: z.Int(zksetting.KaldaMaxWatchesPerConnection),
		maxIDs:         z.Int(zksetting.KaldaMaxIdentitiesPerConnection),
		maxOut:         z.Int(zksetting.KaldaMaxOutgoingBytes),
		maxOutstanding: int64(z.Int(zksetting.GlobalOutstandingLimit)),
		maxBatch:       z.Int(zksetting.MaxBatchSize), largeThreshold: z.Int(zksetting.LargeRequestThreshold),
		maxLargeBytes: int64(z.Int(zksetting.LargeRequestMaxBytes)), throttle: newRequestThrottle(z),
		sessionlessTimeout: z.Duration(zksetting.NIOSessionlessCnxnTimeout),
		slowSyncThreshold:  z.Duration(zksetting.FsyncWarningThresholdMs),
		minTimeout:         int32(z.MinSessionTimeout), maxTimeout: int32(z.MaxSessionTimeout),
		tick:      int64(z.TickTime),
		keepAlive: z.Bool(zksetting.ClientTCPKeepAlive), audit: z.Bool(zksetting.AuditEnable),
		snapCount: z.Int(zksetting.SnapCount), snapBytes: z.Long(zksetting.SnapSizeLimitInKb) * 1024,
		maxLogBytes: z.Long(zksetting.TxnLogSizeLimitInKb) * 1024, digest: z.Bool(zksetting.DigestEnabled),
		lastZxidInSnapshot:      z.Bool(zksetting.SerializeLastProcessedZxidEnabled),
		retainSnapshots:         max(zklog.MinRetainedSnapshots, z.Int(zksetting.AutopurgeSnapRetainCount)),
		purgeInterval:           z.Duration(zksetting.AutopurgePurgeInterval),
		containerCheckInterval:  time.Duration(z.Long(zksetting.ZnodeContainerCheckIntervalMs)) * time.Millisecond,
		maxIdleDeletesPerMinute: z.Int(zksetting.ZnodeContainerMaxPerMinute),
		superDigest:             super,
		digestAlg:               hashName(z.Text(zksetting.DigestAuthenticationProviderDigestAlg)),
		digestScheme:            z.Bool(zksetting.DigestAuthenticationProviderEnabled),
	}
	s.assuredOut, s.assuredQueued = s.maxOut, s.maxQueued
	if limit := cmp.Or(o.MemoryLimit, memory.Limit(z.Long(zksetting.KaldaMemoryLimit))); limit > 0 {
		s.fit(limit, z.SecureAddr != "")
	}
	return s
}

// fit lowers the settings to their shares of a memory limit.
func (s *settings) fit(limit memory.Limit, tls bool) {
	s.memory = limit
	s.historyBytes = limit.Fit(memory.CommittedLog, zab.MaxHistoryBytes)
	s.assuredQueued = max(limit.Fit(memory.LargestBacklog, s.maxQueued), minQueued(s.maxFrame))
	ordinaryOut := 2 * (maxUnsent + s.maxFrame) // Backpressure lets a client's reads queue this much.
	s.assuredOut = max(limit.Fit(memory.LargestBacklog, s.maxOut), min(s.maxOut, ordinaryOut))
	if most := limit.MaxConnections(tls); s.maxConns <= 0 || s.maxConns > most {
		s.maxConns = most
	}
}

func zabConfig(z *zoocfg.Config) zab.Config {
	if z.Standalone {
		return zab.Config{Standalone: true}
	}
	tick, minResend := z.Duration(zksetting.TickTime), z.Duration(zksetting.FastLeaderMinNotificationInterval)
	return zab.Config{
		ID: z.MyID, Tick: tick,
		InitTimeout:   schema.Duration(int64(z.Int(zksetting.InitLimit)), tick),
		SyncTimeout:   schema.Duration(int64(z.Int(zksetting.SyncLimit)), tick),
		MinResend:     minResend,
		MaxResend:     max(minResend, min(tick, z.Duration(zksetting.FastLeaderMaxNotificationInterval))),
		HistoryLength: z.Int(zksetting.CommitLogCount), ForceSnapshot: z.Bool(zksetting.ForceSnapshotSync),
		Reconfig: z.Bool(zksetting.ReconfigEnabled), ParseMembership: parseMembership,
	}
}

func treeConfig(z *zoocfg.Config) ztree.Config {
	return ztree.Config{
		ExtendedTypes:          z.Bool(zksetting.ExtendedTypesEnabled),
		Emulate353TTL:          z.Bool(zksetting.Emulate353TTLNodes),
		SkipACL:                z.Text(zksetting.SkipACL) == "yes",
		EnforceQuota:           z.Bool(zksetting.EnforceQuota),
		Digest:                 z.Bool(zksetting.DigestEnabled),
		OmitClosePaths:         !z.Bool(zksetting.CloseSessionTxnEnabled),
		MaxNeverUsedIntervalMs: z.Long(zksetting.ZnodeContainerMaxNeverUsedIntervalMs),
		ReconfigEnabled:        z.Bool(zksetting.ReconfigEnabled),
		Schemes: ztree.BuiltinSchemes{
			NoDigest: !z.HasScheme("digest"), X509: z.HasScheme("x509"), SASL: z.HasScheme("sasl"),
			AnySASLUser: z.Text(zksetting.LetAnySASLUserDoX),
		},
	}
}

func storeOptions(z *zoocfg.Config, fs vfs.FS) zklog.Options {
	prealloc := z.Long(zksetting.PreAllocSize) * 1024
	if prealloc <= 0 {
		prealloc = -1
	}
	return zklog.Options{
		FS: fs, DataDir: z.DataDir, LogDir: z.DataLogDir, PreAlloc: prealloc,
		NoSync:       z.Text(zksetting.ForceSync) == "no",
		NoAutoCreate: !z.Bool(zksetting.DatadirAutocreate),
		TrustEmpty:   z.Bool(zksetting.SnapshotTrustEmpty),
		Compression:  z.Text(zksetting.SnapshotCompressionMethod),
		InEnsemble:   !z.Standalone,
	}
}

// clock is the server's time in ms. It starts at the wall-clock time and advances with the monotonic clock.
type clock struct{ base time.Time }

func (c clock) elapsed() time.Duration { return time.Since(c.base) }

func (c clock) at(elapsed time.Duration) int64 { return c.base.UnixMilli() + elapsed.Milliseconds() }

func (c clock) now() int64 { return c.at(c.elapsed()) }

// wall converts a time of this clock to a time.Time.
func (c clock) wall(ms int64) time.Time {
	return c.base.Add(time.Duration(ms-c.base.UnixMilli()) * time.Millisecond)
}

// hashName normalizes the name of a hash algorithm: sha-1 becomes SHA1.
func hashName(s string) string { return strings.ToUpper(strings.ReplaceAll(s, "-", "")) }
