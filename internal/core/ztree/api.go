package ztree

import "github.com/kalda/kalda/internal/format/jute"

// These aliases shorten the two most frequent types.
type (
	// Zxid numbers transactions.
	Zxid = jute.Zxid
	// SessionID identifies a session.
	SessionID = jute.SessionID
)

// Config holds the operator's settings. The zero value is usable, but Apache's default for Digest is true.
type Config struct {
	ExtendedTypes bool // TTL znodes are allowed (zookeeper.extendedTypesEnabled).
	// TTL znodes in the encoding of 3.5.3 are read (zookeeper.emulate353TTLNodes).
	Emulate353TTL  bool
	SkipACL        bool // Permissions are not checked (skipACL).
	EnforceQuota   bool // Requests that exceed a hard limit are refused (enforceQuota).
	Digest         bool // Transactions carry the tree's digest (zookeeper.digest.enabled).
	OmitClosePaths bool // Inverse of zookeeper.closeSessionTxn.enabled: closeSession lists no paths.
	// A container that never had a child expires after this many ms, unless it is 0.
	MaxNeverUsedIntervalMs int64
	ReconfigEnabled        bool    // Clients may change the ensemble's membership (reconfigEnabled).
	Schemes                Schemes // The ACL schemes other than world and auth. nil means digest and ip.
	// Requests that would take View.Bytes above this are refused, unless it is 0.
	MaxBytes int64
	// MaxAllocatedBytes lets the tree outgrow MaxBytes, as long as View.AllocatedBytes stays within it.
	MaxAllocatedBytes int64
}

// Schemes implements the schemes of ACLs, like ZooKeeper's authentication providers.
type Schemes interface {
	// Valid reports whether id is well-formed in an ACL. It returns false for an unknown scheme.
	Valid(id jute.ID) bool
	// Matches reports whether an identity of a connection matches an ACL entry of the same scheme.
	Matches(identity, entry jute.ID) bool
	// ExpandsAuth reports whether identities of the scheme replace an "auth" entry.
	ExpandsAuth(scheme string) bool
}

// Request is a decoded write. It comes from a client, or is a createSession, closeSession or deleteContainer
// of the server itself.
type Request struct {
	Session SessionID
	Cxid    int32
	Op      jute.OpCode
	Body    jute.Record
	Auth    []jute.ID // The connection's identities, including its address in the scheme ip.
	Owner   Owner     // The connection or learner that sent it, or 0 for the server itself.
}

// Owner identifies what currently serves a session: a connection of this server, or a learner. The driver
// chooses the numbers.
type Owner int64

// Result describes the effect of applying a transaction.
type Result struct {
	Header  jute.TxnHeader
	Code    jute.Code
	Path    string    // The path of the created znode.
	Stat    jute.Stat // It is set by the creates, setData and setACL.
	Data    []byte    // The new configuration, after a reconfig.
	Multi   []jute.OpResult
	Changes []Change
}

// Change describes a change of one znode that can trigger watches.
type Change struct {
	Type      jute.EventType // NodeCreated, NodeDeleted or NodeDataChanged.
	Path      string
	Size      int        // The length of the znode's data after the change.
	ACL       []jute.ACL // The znode's ACL, which for a deleted znode is the last one it had.
	ParentACL []jute.ACL // It is set if the znode was created or deleted.
}

// Quota holds the limits and the usage of a subtree. If HasLimits is set, each limit is the hard limit if
// there is one, otherwise the soft limit, and -1 if there is neither.
type Quota struct {
	CountLimit, BytesLimit int64
	Count, Bytes           int64
	HasLimits, HasStats    bool // Whether the znodes zookeeper_limits and zookeeper_stats exist.
}

// QuotaBreach describes a quota limit that a request exceeded, or would have exceeded had it not been
// refused.
type QuotaBreach struct {
	Path         string // The subtree that the quota applies to.
	Name         string // Apache's name for the limit, such as softCountLimit or hardByteLimit.
	Limit, Usage int64
	Refused      bool
}

// WatcherID identifies a connection. The driver chooses the numbers.
type WatcherID int64

// Notification is a watch event and the connections that watch for it. The driver sends the event only to the
// connections to which the field ACL gives read permission.
type Notification struct {
	Zxid     Zxid
	Event    jute.WatcherEvent
	ACL      []jute.ACL
	Watchers []WatcherID // valid until the next call of Trigger
}
