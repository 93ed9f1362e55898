package ensemble

import (
	"cmp"
	"log/slog"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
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
	// Opened, if set, is called when the ports are bound and the data is loaded, before the server looks for a
	// leader.
	Opened func()
}

// settings are the values of zoo.cfg that are looked at often.
type settings struct {
	maxFrame    int
	maxPerIP    int
	maxConns    int
	maxWatches  int
	maxIDs      int // identities of a connection, its address among them
	maxOut      int // bytes that wait for a connection to take them
	outstanding int64
	large       int // bytes from which on a request is large; -1: none is
	largeSum    int64
	throttle    requestThrottle
	maxInFlight int // requests that are proposed or forwarded and not applied
	maxQueued   int // bytes that wait for another server
	batch       int
	sessionless time.Duration
	slowSync    time.Duration
	minTimeout  int32
	maxTimeout  int32
	tick        int64
	keepAlive   bool
	audit       bool

	sessionPrefix   uint8 // the top byte of session ids
	localSessions   bool
	upgradeSessions bool

	snapCount    int
	snapBytes    int64
	logSize      int64
	digest       bool
	lastInSnap   bool
	retain       int
	purgeEvery   time.Duration
	reapEvery    time.Duration
	reapMinute   int
	superDigest  string
	digestAlg    string
	digestScheme bool
}

// minQueued is the least that a learner's queue holds, whatever its limit is set to. Otherwise one large
// write would make the leader drop every learner. The proposals in flight take a quarter (see hasRoom).
// The rest holds the largest request, the ACLs that its "auth" entries expand to, and a batch of expiries.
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
	return settings{
		sessionPrefix: prefix, localSessions: z.Bool(zksetting.LocalSessionsEnabled) && !z.Standalone,
		upgradeSessions: z.Bool(zksetting.LocalSessionsUpgradingEnabled),
		maxInFlight:     cmp.Or(z.Int(zksetting.RequestThrottleMaxRequests), 2*z.Int(zksetting.MaxBatchSize)),
		maxQueued:       max(z.Int(zksetting.KaldaMaxQuorumQueueBytes), minQueued(z.Int(zksetting.JuteMaxBuffer))),
		maxFrame:        z.Int(zksetting.JuteMaxBuffer), maxPerIP: z.Int(zksetting.MaxClientCnxns),
		maxConns: z.Int(zksetting.MaxCnxns), maxWatches: z.Int(zksetting.KaldaMaxWatchesPerConnection),
		maxIDs: z.Int(zksetting.KaldaMaxIdentitiesPerConnection),
		maxOut: z.Int(zksetting.KaldaMaxOutgoingBytes), outstanding: int64(z.Int(zksetting.GlobalOutstandingLimit)),
		batch: z.Int(zksetting.MaxBatchSize), large: z.Int(zksetting.LargeRequestThreshold),
		largeSum: int64(z.Int(zksetting.LargeRequestMaxBytes)), throttle: newRequestThrottle(z),
		sessionless: z.Duration(zksetting.NIOSessionlessCnxnTimeout),
		slowSync:    z.Duration(zksetting.FsyncWarningThresholdMs),
		minTimeout:  int32(z.MinSessionTimeout), maxTimeout: int32(z.MaxSessionTimeout), tick: int64(z.TickTime),
		keepAlive: z.Bool(zksetting.ClientTCPKeepAlive), audit: z.Bool(zksetting.AuditEnable),
		snapCount: z.Int(zksetting.SnapCount), snapBytes: z.Long(zksetting.SnapSizeLimitInKb) * 1024,
		logSize: z.Long(zksetting.TxnLogSizeLimitInKb) * 1024, digest: z.Bool(zksetting.DigestEnabled),
		lastInSnap:  z.Bool(zksetting.SerializeLastProcessedZxidEnabled),
		retain:      max(zklog.MinRetain, z.Int(zksetting.AutopurgeSnapRetainCount)),
		purgeEvery:  z.Duration(zksetting.AutopurgePurgeInterval),
		reapEvery:   time.Duration(z.Long(zksetting.ZnodeContainerCheckIntervalMs)) * time.Millisecond,
		reapMinute:  z.Int(zksetting.ZnodeContainerMaxPerMinute),
		superDigest: super, digestAlg: hashName(z.Text(zksetting.DigestAuthenticationProviderDigestAlg)),
		digestScheme: z.Bool(zksetting.DigestAuthenticationProviderEnabled),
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
		ExtendedTypes:     z.Bool(zksetting.ExtendedTypesEnabled),
		Emulate353TTL:     z.Bool(zksetting.Emulate353TTLNodes),
		SkipACL:           z.Text(zksetting.SkipACL) == "yes",
		EnforceQuota:      z.Bool(zksetting.EnforceQuota),
		Digest:            z.Bool(zksetting.DigestEnabled),
		OmitClosePaths:    !z.Bool(zksetting.CloseSessionTxnEnabled),
		NeverUsedInterval: z.Long(zksetting.ZnodeContainerMaxNeverUsedIntervalMs),
		ReconfigEnabled:   z.Bool(zksetting.ReconfigEnabled),
		Schemes: ztree.Builtin{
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
		Member:       !z.Standalone,
	}
}

// clock is the server's: it starts as the wall clock and goes on with the machine's steady one, in ms.
type clock struct{ base time.Time }

func (c clock) elapsed() time.Duration { return time.Since(c.base) }

func (c clock) at(elapsed time.Duration) int64 { return c.base.UnixMilli() + elapsed.Milliseconds() }

func (c clock) now() int64 { return c.at(c.elapsed()) }

// wall is a moment of the clock as the wall clock would have had it.
func (c clock) wall(ms int64) time.Time {
	return c.base.Add(time.Duration(ms-c.base.UnixMilli()) * time.Millisecond)
}

// hashName is the name of a hash without its case and dash: sha-1 is SHA1.
func hashName(s string) string { return strings.ToUpper(strings.ReplaceAll(s, "-", "")) }
