package record

// RegisterBroker replaces a broker's registration entirely.
type RegisterBroker struct {
	BrokerID             NodeID
	Migrating            bool `dump:"isMigratingZkBroker,2+"` // from ZooKeeper mode to KRaft
	IncarnationID        UUID
	BrokerEpoch          int64
	EndPoints            []EndPoint
	Features             []Feature
	Rack                 *string
	Fenced               bool
	InControlledShutdown bool   `dump:",1+"`
	LogDirs              []UUID `dump:",taggedEmpty"`
	CordonedLogDirs      []UUID `dump:",tagged"` // nil if unknown
	Tags                 []Tag
}

// EndPoint is the address of one of a node's listeners.
type EndPoint struct {
	Name, Host string
	Port       uint16
	Protocol   int16 `dump:"securityProtocol"`
	Tags       []Tag
}

// Feature is the range of one feature's levels that a node supports.
type Feature struct {
	Name string
	Min  int16 `dump:"minSupportedVersion"`
	Max  int16 `dump:"maxSupportedVersion"`
	Tags []Tag
}

// Key returns the record's type.
func (*RegisterBroker) Key() Key { return KeyRegisterBroker }

// Latest returns the newest supported version.
func (*RegisterBroker) Latest() int16 { return 4 }

func (r *RegisterBroker) code(c *coder, v int16) {
	c.node(&r.BrokerID)
	if v >= 2 {
		c.bool(&r.Migrating)
	}
	c.uuid(&r.IncarnationID)
	c.int64(&r.BrokerEpoch)
	c.endPoints(&r.EndPoints)
	c.features(&r.Features)
	c.nullableString(&r.Rack)
	c.bool(&r.Fenced)
	if v >= 1 {
		c.bool(&r.InControlledShutdown)
	}
	var known []knownTag
	if v >= 3 {
		known = append(known, knownTag{0, len(r.LogDirs) > 0, func() { c.uuids(&r.LogDirs) }})
	}
	if v >= 4 {
		known = append(known, knownTag{1, r.CordonedLogDirs != nil, func() { c.nullableUUIDs(&r.CordonedLogDirs) }})
	}
	c.tags(&r.Tags, known...)
}

func (c *coder) endPoints(v *[]EndPoint) {
	codeArray(c, v, false, 7, func(e *EndPoint) {
		c.string(&e.Name)
		c.string(&e.Host)
		c.uint16(&e.Port)
		c.int16(&e.Protocol)
		c.tags(&e.Tags)
	})
}

func (c *coder) features(v *[]Feature) {
	codeArray(c, v, false, 6, func(f *Feature) {
		c.string(&f.Name)
		c.int16(&f.Min)
		c.int16(&f.Max)
		c.tags(&f.Tags)
	})
}

// UnregisterBroker removes the registration that has this broker id and epoch.
type UnregisterBroker struct {
	BrokerID    NodeID
	BrokerEpoch int64
	Tags        []Tag
}

// Key returns the record's type.
func (*UnregisterBroker) Key() Key { return KeyUnregisterBroker }

// Latest returns the newest supported version.
func (*UnregisterBroker) Latest() int16 { return 0 }

func (r *UnregisterBroker) code(c *coder, _ int16) {
	c.node(&r.BrokerID)
	c.int64(&r.BrokerEpoch)
	c.tags(&r.Tags)
}

// Topic creates a topic. Its partitions follow as Partition records.
type Topic struct {
	Name    string
	TopicID UUID
	Tags    []Tag
}

// Key returns the record's type.
func (*Topic) Key() Key { return KeyTopic }

// Latest returns the newest supported version.
func (*Topic) Latest() int16 { return 0 }

func (r *Topic) code(c *coder, _ int16) {
	c.string(&r.Name)
	c.uuid(&r.TopicID)
	c.tags(&r.Tags)
}

// Partition is the full state of one partition.
type Partition struct {
	PartitionID    int32
	TopicID        UUID
	Replicas       []NodeID
	ISR            []NodeID `dump:"isr"`
	Removing       []NodeID `dump:"removingReplicas"`
	Adding         []NodeID `dump:"addingReplicas"`
	Leader         NodeID
	RecoveryState  int8 `dump:"leaderRecoveryState,tagged"`
	LeaderEpoch    int32
	PartitionEpoch int32
	Directories    []UUID   `dump:",1+"`
	ELR            []NodeID `dump:"eligibleLeaderReplicas,tagged"` // nil if there never were any
	LastKnownELR   []NodeID `dump:",tagged"`                       // nil if there never were any
	Tags           []Tag
}

// Key returns the record's type.
func (*Partition) Key() Key { return KeyPartition }

// Latest returns the newest supported version.
func (*Partition) Latest() int16 { return 2 }

func (r *Partition) code(c *coder, v int16) {
	c.int32(&r.PartitionID)
	c.uuid(&r.TopicID)
	c.nodes(&r.Replicas)
	c.nodes(&r.ISR)
	c.nodes(&r.Removing)
	c.nodes(&r.Adding)
	c.node(&r.Leader)
	c.int32(&r.LeaderEpoch)
	c.int32(&r.PartitionEpoch)
	if v >= 1 {
		c.uuids(&r.Directories)
	}
	known := []knownTag{{0, r.RecoveryState != 0, func() { c.int8(&r.RecoveryState) }}}
	if v >= 2 {
		known = append(known,
			knownTag{1, r.ELR != nil, func() { c.nullableNodes(&r.ELR) }},
			knownTag{2, r.LastKnownELR != nil, func() { c.nullableNodes(&r.LastKnownELR) }})
	}
	c.tags(&r.Tags, known...)
}

// Config sets one configuration key of one resource; a nil value deletes it.
type Config struct {
	ResourceType int8
	ResourceName string
	Name         string
	Value        *string
	Tags         []Tag
}

// Key returns the record's type.
func (*Config) Key() Key { return KeyConfig }

// Latest returns the newest supported version.
func (*Config) Latest() int16 { return 0 }

func (r *Config) code(c *coder, _ int16) {
	c.int8(&r.ResourceType)
	c.string(&r.ResourceName)
	c.string(&r.Name)
	c.nullableString(&r.Value)
	c.tags(&r.Tags)
}

// The values of a PartitionChange that leave a field unchanged.
const (
	NoLeaderChange   NodeID = -2
	NoRecoveryChange int8   = -1
)

// PartitionChange changes some fields of a partition. A nil list, NoLeaderChange and NoRecoveryChange leave
// the corresponding field unchanged.
type PartitionChange struct {
	PartitionID   int32
	TopicID       UUID
	ISR           []NodeID `dump:"isr,tagged"`
	Leader        NodeID   `dump:",tagged"`
	Replicas      []NodeID `dump:",tagged"`
	Removing      []NodeID `dump:"removingReplicas,tagged"`
	Adding        []NodeID `dump:"addingReplicas,tagged"`
	RecoveryState int8     `dump:"leaderRecoveryState,tagged"`
	Directories   []UUID   `dump:",tagged"`
	ELR           []NodeID `dump:"eligibleLeaderReplicas,tagged"`
	LastKnownELR  []NodeID `dump:",tagged"`
	Tags          []Tag
}

// NewPartitionChange returns a PartitionChange that changes nothing.
func NewPartitionChange() *PartitionChange {
	return &PartitionChange{Leader: NoLeaderChange, RecoveryState: NoRecoveryChange}
}

// Key returns the record's type.
func (*PartitionChange) Key() Key { return KeyPartitionChange }

// Latest returns the newest supported version.
func (*PartitionChange) Latest() int16 { return 2 }

func (r *PartitionChange) code(c *coder, v int16) {
	c.int32(&r.PartitionID)
	c.uuid(&r.TopicID)
	known := []knownTag{
		{0, r.ISR != nil, func() { c.nullableNodes(&r.ISR) }},
		{1, r.Leader != NoLeaderChange, func() { c.node(&r.Leader) }},
		{2, r.Replicas != nil, func() { c.nullableNodes(&r.Replicas) }},
		{3, r.Removing != nil, func() { c.nullableNodes(&r.Removing) }},
		{4, r.Adding != nil, func() { c.nullableNodes(&r.Adding) }},
		{5, r.RecoveryState != NoRecoveryChange, func() { c.int8(&r.RecoveryState) }},
		{6, r.ELR != nil, func() { c.nullableNodes(&r.ELR) }},
		{7, r.LastKnownELR != nil, func() { c.nullableNodes(&r.LastKnownELR) }},
		{8, r.Directories != nil, func() { c.nullableUUIDs(&r.Directories) }},
	}
	// Appending the later versions' tags instead would move their closures to the heap.
	switch v {
	case 0:
		known = known[:6]
	case 1:
		known = []knownTag{known[0], known[1], known[2], known[3], known[4], known[5], known[8]}
	}
	c.tags(&r.Tags, known...)
}

// FenceBroker fences a broker. It is only written below metadata.version 3.3-IV2.
type FenceBroker struct {
	BrokerID NodeID `dump:"id"`
	Epoch    int64
	Tags     []Tag
}

// Key returns the record's type.
func (*FenceBroker) Key() Key { return KeyFenceBroker }

// Latest returns the newest supported version.
func (*FenceBroker) Latest() int16 { return 0 }

func (r *FenceBroker) code(c *coder, _ int16) {
	c.node(&r.BrokerID)
	c.int64(&r.Epoch)
	c.tags(&r.Tags)
}

// UnfenceBroker unfences a broker. It is only written below metadata.version 3.3-IV2.
type UnfenceBroker struct {
	BrokerID NodeID `dump:"id"`
	Epoch    int64
	Tags     []Tag
}

// Key returns the record's type.
func (*UnfenceBroker) Key() Key { return KeyUnfenceBroker }

// Latest returns the newest supported version.
func (*UnfenceBroker) Latest() int16 { return 0 }

func (r *UnfenceBroker) code(c *coder, _ int16) {
	c.node(&r.BrokerID)
	c.int64(&r.Epoch)
	c.tags(&r.Tags)
}

// RemoveTopic removes a topic, its partitions and its configuration.
type RemoveTopic struct {
	TopicID UUID
	Tags    []Tag
}

// Key returns the record's type.
func (*RemoveTopic) Key() Key { return KeyRemoveTopic }

// Latest returns the newest supported version.
func (*RemoveTopic) Latest() int16 { return 0 }

func (r *RemoveTopic) code(c *coder, _ int16) {
	c.uuid(&r.TopicID)
	c.tags(&r.Tags)
}

// FeatureLevel finalizes a feature; level 0 removes it.
type FeatureLevel struct {
	Name  string
	Level int16 `dump:"featureLevel"`
	Tags  []Tag
}

// Key returns the record's type.
func (*FeatureLevel) Key() Key { return KeyFeatureLevel }

// Latest returns 0 and always will, because this record must be readable before metadata.version is known.
func (*FeatureLevel) Latest() int16 { return 0 }

func (r *FeatureLevel) code(c *coder, _ int16) {
	c.string(&r.Name)
	c.int16(&r.Level)
	c.tags(&r.Tags)
}

// ProducerIDs records that a broker was given a block of producer ids, and where the next block starts.
type ProducerIDs struct {
	BrokerID       NodeID
	BrokerEpoch    int64
	NextProducerID int64
	Tags           []Tag
}

// Key returns the record's type.
func (*ProducerIDs) Key() Key { return KeyProducerIDs }

// Latest returns the newest supported version.
func (*ProducerIDs) Latest() int16 { return 0 }

func (r *ProducerIDs) code(c *coder, _ int16) {
	c.node(&r.BrokerID)
	c.int64(&r.BrokerEpoch)
	c.int64(&r.NextProducerID)
	c.tags(&r.Tags)
}

// BrokerRegistrationChange updates parts of the registration that has this broker id and epoch.
type BrokerRegistrationChange struct {
	BrokerID             NodeID
	BrokerEpoch          int64
	Fenced               int8   `dump:",tagged"`      // 1 fences, -1 unfences, 0 changes nothing
	InControlledShutdown int8   `dump:",tagged"`      // 1 starts a controlled shutdown, 0 changes nothing
	LogDirs              []UUID `dump:",taggedEmpty"` // empty if unchanged
	CordonedLogDirs      []UUID `dump:",tagged"`      // nil if unchanged
	Tags                 []Tag
}

// Key returns the record's type.
func (*BrokerRegistrationChange) Key() Key { return KeyBrokerRegistrationChange }

// Latest returns the newest supported version.
func (*BrokerRegistrationChange) Latest() int16 { return 3 }

// Version returns the lowest version that can hold the fields that are set.
func (r *BrokerRegistrationChange) Version() int16 {
	switch {
	case r.CordonedLogDirs != nil:
		return 3
	case len(r.LogDirs) > 0:
		return 2
	case r.InControlledShutdown != 0:
		return 1
	}
	return 0
}

func (r *BrokerRegistrationChange) code(c *coder, v int16) {
	c.node(&r.BrokerID)
	c.int64(&r.BrokerEpoch)
	known := []knownTag{{0, r.Fenced != 0, func() { c.int8(&r.Fenced) }}}
	if v >= 1 {
		known = append(known, knownTag{1, r.InControlledShutdown != 0, func() { c.int8(&r.InControlledShutdown) }})
	}
	if v >= 2 {
		known = append(known, knownTag{2, len(r.LogDirs) > 0, func() { c.uuids(&r.LogDirs) }})
	}
	if v >= 3 {
		known = append(known, knownTag{3, r.CordonedLogDirs != nil, func() { c.nullableUUIDs(&r.CordonedLogDirs) }})
	}
	c.tags(&r.Tags, known...)
}

// NoOp changes nothing. It advances the log's offset while the cluster is idle.
type NoOp struct{ Tags []Tag }

// Key returns the record's type.
func (*NoOp) Key() Key { return KeyNoOp }

// Latest returns the newest supported version.
func (*NoOp) Latest() int16 { return 0 }

func (r *NoOp) code(c *coder, _ int16) { c.tags(&r.Tags) }
