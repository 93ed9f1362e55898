package meta

import "github.com/kalda/kalda/internal/format/record"

// NodeID is the node.id of a broker or a controller, or NoNode.
type NodeID = record.NodeID

// NoNode stands for no node, such as the leader of an offline partition.
const NoNode NodeID = -1

// UUID is a topic, directory or incarnation id.
type UUID = record.UUID

// These ids are reserved. The first three stand in place of a replica's directory.
var (
	DirMigrating  = UUID{}      // The directory is not known yet.
	DirUnassigned = UUID{15: 1} // The broker has not chosen a directory yet.
	DirLost       = UUID{15: 2} // The replica is in some directory that is offline.
)

// Endpoint is a node's advertised address for one listener.
type Endpoint struct {
	Name     string // The listener's name, in upper case.
	Host     string
	Port     uint16
	Protocol int16 // 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// FeatureRange is the range of levels of one feature that a node supports.
type FeatureRange struct{ Min, Max int16 }

// Broker is a registered broker. It is immutable once it is in an Image.
type Broker struct {
	ID                   NodeID
	Epoch                int64 // The broker epoch: the offset at which this incarnation registered.
	RegisterOffset       int64 // The offset of its newest registration. It is caught up from there on.
	Incarnation          UUID
	Endpoints            []Endpoint
	Features             map[string]FeatureRange
	Rack                 string // It is empty if the broker has no rack.
	Fenced               bool
	InControlledShutdown bool
	Migrating            bool // It runs in ZooKeeper mode, during Apache's migration (KIP-866).
	LogDirs              []UUID
	CordonedLogDirs      []UUID // It is nil if the broker has never reported them.
}

// Active reports whether the broker may lead partitions and be in ISRs. b may be nil.
func (b *Broker) Active() bool { return b != nil && !b.Fenced && !b.InControlledShutdown }

// UnfencedEpoch returns the broker's epoch, and false if it is fenced. b may be nil.
func (b *Broker) UnfencedEpoch() (int64, bool) {
	if b == nil || b.Fenced {
		return 0, false
	}
	return b.Epoch, true
}

// Controller is a registered controller. It is immutable once it is in an Image.
type Controller struct {
	ID          NodeID
	Incarnation UUID
	ZkReady     bool
	Endpoints   []Endpoint
	Features    map[string]FeatureRange
}

// Partition is one partition's placement and leadership. It is immutable once it is in an Image.
type Partition struct {
	Replicas, ISR     []NodeID
	Adding, Removing  []NodeID
	ELR, LastKnownELR []NodeID // The eligible leader replicas, and the last known leader (KIP-966).
	Dirs              []UUID   // The directory of each replica, in the order of Replicas.
	Leader            NodeID   // It is NoNode if the partition is offline.
	LeaderEpoch       int32
	PartitionEpoch    int32
	Recovering        bool // The leader may lack records, as after an unclean election.
}

// Topic is a topic with its partitions in order of index. It is immutable once it is in an Image.
type Topic struct {
	Name       string
	ID         UUID
	Partitions []*Partition

	// outOfOrder holds the partitions that have arrived before their predecessors, by index, until those
	// arrive. It is empty in a published image.
	outOfOrder map[int32]*Partition
}

// Partition returns the partition with that index, or nil if there is none. t may be nil.
func (t *Topic) Partition(index int32) *Partition {
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[index]
}

// ConfigKind is the type of a configuration resource. The values are those of the protocol.
type ConfigKind int8

// The kinds of resources that hold configs.
const (
	ConfigTopic         ConfigKind = 2
	ConfigBroker        ConfigKind = 4 // The empty name stands for the cluster-wide default.
	ConfigBrokerLogger  ConfigKind = 8 // It never appears in an image.
	ConfigClientMetrics ConfigKind = 16
	ConfigGroup         ConfigKind = 32
)

// ConfigResource identifies something that has a configuration.
type ConfigResource struct {
	Kind ConfigKind
	Name string
}

func (r ConfigResource) key() string { return string([]byte{byte(r.Kind)}) + r.Name }

// ConvertIDs converts a list of node ids between NodeID and the int32 of requests and responses. The result
// is never nil, which would be encoded as null.
func ConvertIDs[To, From ~int32](ids []From) []To {
	out := make([]To, len(ids))
	for i, id := range ids {
		out[i] = To(id)
	}
	return out
}

// FindEndpoint returns the endpoint of a listener, or nil.
func FindEndpoint(endpoints []Endpoint, listener string) *Endpoint {
	for i := range endpoints {
		if endpoints[i].Name == listener {
			return &endpoints[i]
		}
	}
	return nil
}
