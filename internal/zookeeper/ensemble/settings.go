package ensemble

import (
	"cmp"
	"log/slog"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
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
	super, _ := z.String("DigestAuthenticationProvider.superDigest")
	prefix := uint8(z.MyID)
	if z.Standalone {
		prefix = 1
	}
	return settings{
		sessionPrefix: prefix, localSessions: z.Bool("localSessionsEnabled") && !z.Standalone,
		upgradeSessions: z.Bool("localSessionsUpgradingEnabled"),
		maxInFlight:     cmp.Or(z.Int("request_throttle_max_requests"), 2*z.Int("maxBatchSize")),
		maxQueued:       max(z.Int("kalda.maxQuorumQueueBytes"), minQueued(z.Int("jute.maxbuffer"))),
		maxFrame:        z.Int("jute.maxbuffer"), maxPerIP: z.Int("maxClientCnxns"),
		maxConns: z.Int("maxCnxns"), maxWatches: z.Int("kalda.maxWatchesPerConnection"),
		maxIDs: z.Int("kalda.maxIdentitiesPerConnection"),
		maxOut: z.Int("kalda.maxOutgoingBytes"), outstanding: int64(z.Int("globalOutstandingLimit")),
		batch: z.Int("maxBatchSize"), large: z.Int("largeRequestThreshold"),
		largeSum: int64(z.Int("largeRequestMaxBytes")), throttle: newRequestThrottle(z),
		sessionless: time.Duration(z.Int("nio.sessionlessCnxnTimeout")) * time.Millisecond,
		slowSync:    schema.Duration(z.Long("fsync.warningthresholdms"), time.Millisecond),
		minTimeout:  int32(z.MinSessionTimeout), maxTimeout: int32(z.MaxSessionTimeout), tick: int64(z.TickTime),
		keepAlive: z.Bool("clientTcpKeepAlive"), audit: z.Bool("audit.enable"),
		snapCount: z.Int("snapCount"), snapBytes: z.Long("snapSizeLimitInKb") * 1024,
		logSize: z.Long("txnLogSizeLimitInKb") * 1024, digest: z.Bool("digest.enabled"),
		lastInSnap:  z.Bool("serializeLastProcessedZxidEnabled"),
		retain:      max(zklog.MinRetain, z.Int("autopurge.snapRetainCount")),
		purgeEvery:  schema.Duration(int64(z.Int("autopurge.purgeInterval")), time.Hour),
		reapEvery:   time.Duration(z.Long("znode.container.checkIntervalMs")) * time.Millisecond,
		reapMinute:  z.Int("znode.container.maxPerMinute"),
		superDigest: super, digestAlg: hashName(z.Text("DigestAuthenticationProvider.digestAlg")),
		digestScheme: z.Bool("DigestAuthenticationProvider.enabled"),
	}
}

func milliseconds(z *zoocfg.Config, key string) time.Duration {
	return time.Duration(z.Int(key)) * time.Millisecond
}

func zabConfig(z *zoocfg.Config) zab.Config {
	if z.Standalone {
		return zab.Config{Standalone: true}
	}
	tick, minResend := milliseconds(z, "tickTime"), milliseconds(z, "fastleader.minNotificationInterval")
	return zab.Config{
		ID: z.MyID, Tick: tick,
		InitTimeout:   schema.Duration(int64(z.Int("initLimit")), tick),
		SyncTimeout:   schema.Duration(int64(z.Int("syncLimit")), tick),
		MinResend:     minResend,
		MaxResend:     max(minResend, min(tick, milliseconds(z, "fastleader.maxNotificationInterval"))),
		HistoryLength: z.Int("commitLogCount"), ForceSnapshot: z.Bool("forceSnapshotSync"),
		Reconfig: z.Bool("reconfigEnabled"), ParseMembership: parseMembership,
	}
}

func treeConfig(z *zoocfg.Config) ztree.Config {
	return ztree.Config{
		ExtendedTypes:     z.Bool("extendedTypesEnabled"),
		Emulate353TTL:     z.Bool("emulate353TTLNodes"),
		SkipACL:           z.Text("skipACL") == "yes",
		EnforceQuota:      z.Bool("enforceQuota"),
		Digest:            z.Bool("digest.enabled"),
		OmitClosePaths:    !z.Bool("closeSessionTxn.enabled"),
		NeverUsedInterval: z.Long("znode.container.maxNeverUsedIntervalMs"),
		ReconfigEnabled:   z.Bool("reconfigEnabled"),
		Schemes: ztree.Builtin{
			NoDigest: !z.HasScheme("digest"), X509: z.HasScheme("x509"), SASL: z.HasScheme("sasl"),
			AnySASLUser: z.Text("letAnySaslUserDoX"),
		},
	}
}

func storeOptions(z *zoocfg.Config, fs vfs.FS) zklog.Options {
	prealloc := z.Long("preAllocSize") * 1024
	if prealloc <= 0 {
		prealloc = -1
	}
	return zklog.Options{
		FS: fs, DataDir: z.DataDir, LogDir: z.DataLogDir, PreAlloc: prealloc,
		NoSync:       z.Text("forceSync") == "no",
		NoAutoCreate: !z.Bool("datadir.autocreate"),
		TrustEmpty:   z.Bool("snapshot.trust.empty"),
		Compression:  z.Text("snapshot.compression.method"),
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
