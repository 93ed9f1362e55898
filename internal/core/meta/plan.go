package meta

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// ValidateConfig checks what a resource's configuration would be: the keys set on it, after the change. It
// returns an error whose text goes to the client, as Apache's would; see refused for the code.
type ValidateConfig func(res ConfigResource, values map[string]string) error

// ListKey says of a configuration key of a kind of resource whether it is a list, and its value when it
// isn't set.
type ListKey func(kind ConfigKind, name string) (def string, isList bool)

// Rules is the configuration that plans obey.
type Rules struct {
	ClusterID         string
	Self              NodeID // the controller that plans
	Partitions        int32  // num.partitions
	ReplicationFactor int16  // default.replication.factor
	MinISR            int    // min.insync.replicas
	Unclean           bool   // unclean.leader.election.enable
	KeepTopics        bool   // delete.topic.enable=false
	Validate          ValidateConfig
	Tokens            TokenRules
	ListKeys          ListKey

	ZooKeeper        bool // ZooKeeper holds the metadata, and brokers obey control requests
	NoLeaderRecovery bool // brokers predate the leader recovery state (KIP-704)
	// Reserved returns why the name of a topic that is not in the image is taken, or "". It may be nil.
	Reserved func(topic string) string
}

// Planner decides: each method reads the image and an input and gives records that carry it out, and what
// to answer. It changes nothing; whoever appends the records makes the next image from them.
type Planner struct {
	Image *Image
	Rules *Rules
	Next  int64      // the offset that the next record will get
	Rand  *rand.Rand // ids and placement
	// Mutations is asked before partitions are created or deleted, how many; false: the client has to wait
	// (KIP-599). nil allows everything.
	Mutations func(partitions int) bool
	// Client has the permissions of the request's sender; nil allows everything.
	Client Permissions
	// TokenIndex is needed to create, renew or expire a delegation token.
	TokenIndex *TokenIndex

	lastConfigs topicConfigs // A failover asks for them once for every partition.
}

// topicConfigs holds the dynamic values that apply to a topic in an image, by descending precedence.
type topicConfigs struct {
	image  *Image
	topic  string
	levels [3]map[string]string
}

// mutate asks for the right to create or delete n partitions.
func (p *Planner) mutate(n int) Failure {
	if p.Mutations == nil || p.Mutations(n) {
		return Failure{}
	}
	return failf(kerr.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
}

// Failure is why one thing of a request can't be done. The zero value is success.
type Failure struct {
	Code    kerr.Code
	Message string
}

// OK says that nothing failed.
func (f Failure) OK() bool { return f.Code == kerr.None }

func failf(code kerr.Code, format string, args ...any) Failure {
	return Failure{Code: code, Message: fmt.Sprintf(format, args...)}
}

// refused is a configuration that Rules.Validate doesn't accept: InvalidConfig, unless the error tells
// another code.
func refused(err error) Failure {
	var coded interface{ ErrorCode() int16 }
	if errors.As(err, &coded) {
		return Failure{kerr.Code(coded.ErrorCode()), err.Error()}
	}
	return Failure{kerr.InvalidConfig, err.Error()}
}

// output collects encoded records, each at the version that the finalized metadata.version writes.
type output struct {
	mv   int16
	recs [][]byte
}

func (p *Planner) output() *output { return &output{mv: p.Image.MetadataVersion()} }

func (o *output) put(m record.Metadata) {
	const usualSize = 48 // of a partition change
	o.recs = append(o.recs, record.AppendMetadata(make([]byte, 0, usualSize), m, recordVersion(m, o.mv)))
}

func recordVersion(m record.Metadata, mv int16) int16 {
	switch r := m.(type) {
	case *record.RegisterBroker:
		return registerBrokerVersion(mv)
	case *record.Partition, *record.PartitionChange:
		return partitionVersion(mv)
	case *record.BrokerRegistrationChange:
		return r.Version()
	}
	return 0
}

// NewUUID draws a random id of RFC 4122 version 4 that is neither reserved nor looks like a flag.
func NewUUID(r *rand.Rand) UUID {
	for {
		var u UUID
		hi, lo := r.Uint64(), r.Uint64()
		for i := range 8 {
			u[i] = byte(hi >> (56 - 8*i))
			u[8+i] = byte(lo >> (56 - 8*i))
		}
		u[6] = u[6]&0x0f | 0x40
		u[8] = u[8]&0x3f | 0x80
		if u.String()[0] != '-' {
			return u
		}
	}
}

// topicConfig returns a topic's effective value for a key that brokers also have. The topic's own value wins,
// then this controller's dynamic value, then the cluster default, then the static one.
func (p *Planner) topicConfig(topic, key, static string) string {
	if img := p.Image; p.lastConfigs.image != img || p.lastConfigs.topic != topic {
		self := strconv.Itoa(int(p.Rules.Self))
		p.lastConfigs = topicConfigs{img, topic, [...]map[string]string{
			img.Config(ConfigTopic, topic), img.Config(ConfigBroker, self), img.Config(ConfigBroker, ""),
		}}
	}
	for _, values := range p.lastConfigs.levels {
		if v, ok := values[key]; ok {
			return strings.TrimSpace(v)
		}
	}
	return static
}

// minISR returns a topic's configured min.insync.replicas.
func (p *Planner) minISR(t *Topic) int {
	n, err := strconv.Atoi(p.topicConfig(t.Name, keyMinISR, strconv.Itoa(p.Rules.MinISR)))
	if err != nil || n < 1 {
		n = max(p.Rules.MinISR, 1)
	}
	return n
}

func (p *Planner) unclean(topic string) bool {
	return strings.EqualFold(p.topicConfig(topic, keyUnclean, strconv.FormatBool(p.Rules.Unclean)), "true")
}

// after returns a planner that sees the effect of recs, which p planned.
func (p *Planner) after(recs [][]byte) *Planner {
	if len(recs) == 0 {
		return p
	}
	img, _, err := p.Image.Apply(p.Next, p.Image.Epoch, p.Image.Timestamp, recs)
	if err != nil {
		panic(fmt.Sprintf("meta: planned records do not apply: %v", err))
	}
	next := *p
	next.Image, next.Next = img, p.Next+int64(len(recs))
	return &next
}

func (p *Planner) elr() bool { return p.Image.Feature(FeatureELR) > 0 }

// active says that a broker may lead and join ISRs.
func (p *Planner) active(id NodeID) bool { return p.Image.Broker(id).Active() }

// defaultDir is the directory that a new replica on a broker is recorded with: its only one, or for the
// broker to choose.
func (p *Planner) defaultDir(id NodeID) UUID {
	b := p.Image.Broker(id)
	switch {
	case p.Image.MetadataVersion() < mvDirectories:
		return DirMigrating
	case b == nil:
		return DirUnassigned
	case len(b.LogDirs) == 0:
		return DirMigrating
	case len(b.LogDirs) == 1:
		return b.LogDirs[0]
	default:
		return DirUnassigned
	}
}

// dirOnline says that a replica in that directory of a broker can be used.
func (b *Broker) dirOnline(dir UUID) bool {
	switch {
	case b == nil || dir == DirLost:
		return false
	case dir == DirUnassigned || dir == DirMigrating || len(b.LogDirs) == 0:
		return true
	default:
		return slices.Contains(b.LogDirs, dir)
	}
}

// DirOnline reports whether the directory recorded for a broker's replica is one that the broker has.
func (p *Partition) DirOnline(b *Broker) bool { return b != nil && b.dirOnline(p.dirOf(b.ID)) }

// dirOf is the directory of a replica.
func (p *Partition) dirOf(id NodeID) UUID {
	if i := slices.Index(p.Replicas, id); i >= 0 && i < len(p.Dirs) {
		return p.Dirs[i]
	}
	return DirUnassigned
}
