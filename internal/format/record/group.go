package record

import (
	"fmt"
	"math"
	"unicode/utf16"
)

// GroupKind is the type of a record of __consumer_offsets. It is stored as the version of the record's key.
type GroupKind int16

// The kinds that exist in Kafka 4.4. A higher kind was written by a newer node and must be skipped on load.
const (
	KindLegacyOffsetCommit GroupKind = 0 // like KindOffsetCommit; only very old nodes wrote it
	KindOffsetCommit       GroupKind = 1
	KindClassicGroup       GroupKind = 2
	KindConsumerFirst      GroupKind = 3 // 3..8 and 16 belong to groups of the consumer protocol (KIP-848)
	KindConsumerGroup      GroupKind = 3
	KindConsumerPartitions GroupKind = 4 // metadata of subscribed topics; only tombstones since Kafka 4.1
	KindConsumerMember     GroupKind = 5
	KindConsumerTarget     GroupKind = 6
	KindConsumerTargetOf   GroupKind = 7
	KindConsumerCurrent    GroupKind = 8
	KindConsumerLast       GroupKind = 8
	KindShareFirst         GroupKind = 9 // 9..15 belong to share groups (KIP-932)
	KindShareMember        GroupKind = 10
	KindShareGroup         GroupKind = 11
	KindShareTarget        GroupKind = 12 // has a ConsumerTarget value
	KindShareTargetOf      GroupKind = 13 // one member's part of the target; has a ConsumerTargetOf value
	KindShareCurrent       GroupKind = 14 // a member's epoch and its current assignment
	KindShareTopics        GroupKind = 15 // which partitions have state in the share coordinator
	KindShareLast          GroupKind = 15
	KindConsumerRegex      GroupKind = 16
	KindStreamsFirst       GroupKind = 17 // 17..23 belong to streams groups (KIP-1071)
	KindStreamsGroup       GroupKind = 17
	kindStreamsUnused      GroupKind = 18
	KindStreamsMember      GroupKind = 19
	KindStreamsTarget      GroupKind = 20 // has a ConsumerTarget value
	KindStreamsTargetOf    GroupKind = 21
	KindStreamsCurrent     GroupKind = 22
	KindStreamsTopology    GroupKind = 23
	KindStreamsLast        GroupKind = 23
)

// GroupKey is a key of __consumer_offsets. Topic and Partition are set for offset commits only.
type GroupKey struct {
	Kind      GroupKind
	Group     string
	Topic     string
	Partition int32
	Name      string // the member id if the kind describes a member; the expression for KindConsumerRegex
}

// DecodeGroupKey decodes a key of __consumer_offsets. An unknown kind is not an error: check Known.
func DecodeGroupKey(b []byte) (k GroupKey, err error) {
	c := coordinatorCoder{b: b, decoding: true}
	var kind int16
	c.int16(&kind)
	k.Kind = GroupKind(kind)
	if c.err != nil || !k.Known() {
		return k, c.err
	}
	k.code(&c)
	if c.err == nil && k.Kind != kindStreamsUnused && k.Kind != KindShareFirst && len(c.b) > 0 {
		c.fail("unexpected bytes after the key")
	}
	if c.err != nil {
		return k, fmt.Errorf("group key of kind %d: %w", kind, c.err)
	}
	return k, nil
}

// Known reports whether the kind exists in Kafka 4.4.
func (k *GroupKey) Known() bool { return k.Kind >= 0 && k.Kind <= KindStreamsLast }

func (k *GroupKey) isOffsetCommit() bool {
	return k.Kind == KindOffsetCommit || k.Kind == KindLegacyOffsetCommit
}

func (k *GroupKey) hasName() bool {
	switch k.Kind {
	case KindConsumerMember, KindConsumerTargetOf, KindConsumerCurrent, KindConsumerRegex,
		KindShareMember, KindShareTargetOf, KindShareCurrent,
		KindStreamsMember, KindStreamsTargetOf, KindStreamsCurrent:
		return true
	}
	return false
}

// Encode returns the encoding of k.
func (k *GroupKey) Encode() []byte {
	c := coordinatorCoder{b: make([]byte, 0, 12+len(k.Group)+len(k.Topic)+len(k.Name))}
	kind := int16(k.Kind)
	c.int16(&kind)
	k.code(&c)
	return c.b
}

func (k *GroupKey) code(c *coordinatorCoder) {
	c.string(&k.Group)
	switch {
	case k.isOffsetCommit():
		c.string(&k.Topic)
		c.int32(&k.Partition)
	case k.hasName():
		c.string(&k.Name)
	}
}

// OffsetValue is a committed offset. Kafka 4.4 writes version 4, or version 1 if the client asked for a
// retention time.
type OffsetValue struct {
	Version         int16
	Offset          int64
	LeaderEpoch     int32 // of the record before Offset; -1 if unknown; since version 3
	Metadata        string
	CommitTimestamp int64
	ExpireTimestamp int64 // NoExpiry if the group's state decides; only in version 1
	TopicID         UUID  // zero if unknown; since version 4
	Tags            []Tag
}

// NoExpiry is the ExpireTimestamp of a commit that has no retention time of its own.
const NoExpiry = -1

// DecodeOffsetValue decodes a value of KindOffsetCommit.
func DecodeOffsetValue(b []byte) (v OffsetValue, err error) {
	v.LeaderEpoch, v.ExpireTimestamp = -1, NoExpiry
	c := coordinatorCoder{b: b, decoding: true}
	c.int16(&v.Version)
	if err := c.checkVersion(v.Version, 4, "offset commit"); err != nil {
		return v, err
	}
	v.code(&c)
	return v, c.finish("offset commit")
}

// Encode returns the encoding of v in v.Version.
func (v *OffsetValue) Encode() []byte {
	c := coordinatorCoder{b: make([]byte, 0, 48+len(v.Metadata)), flexible: v.Version >= 4}
	c.int16(&v.Version)
	v.code(&c)
	return c.b
}

func (v *OffsetValue) code(c *coordinatorCoder) {
	c.int64(&v.Offset)
	if v.Version >= 3 {
		c.int32(&v.LeaderEpoch)
	}
	c.string(&v.Metadata)
	c.int64(&v.CommitTimestamp)
	if v.Version == 1 {
		c.int64(&v.ExpireTimestamp)
	}
	if v.Version >= 4 {
		c.tags(&v.Tags, knownTag{0, v.TopicID != UUID{}, func() { c.uuid(&v.TopicID) }})
	}
}

// GroupValue is the state of a classic group in one generation. Kafka 4.4 writes version 3.
type GroupValue struct {
	Version        int16
	ProtocolType   string // empty if the group has none yet
	Generation     int32
	Protocol       *string
	Leader         *string
	StateTimestamp int64 // ms when the group entered its state; -1 if unknown; since version 2
	Members        []GroupMember
	Tags           []Tag
}

// GroupMember is a member of a GroupValue.
type GroupMember struct {
	ID               string
	InstanceID       *string // since version 3
	ClientID         string
	ClientHost       string
	RebalanceTimeout int32 // ms; -1 means the session timeout; since version 1
	SessionTimeout   int32 // ms
	Subscription     []byte
	Assignment       []byte
	Tags             []Tag
}

// DecodeGroupValue decodes a value of KindClassicGroup. Byte slices alias b.
func DecodeGroupValue(b []byte) (v GroupValue, err error) {
	v.StateTimestamp = -1
	c := coordinatorCoder{b: b, decoding: true}
	c.int16(&v.Version)
	if err := c.checkVersion(v.Version, 4, "classic group"); err != nil {
		return v, err
	}
	v.code(&c)
	return v, c.finish("classic group")
}

// Encode returns the encoding of v in v.Version.
func (v *GroupValue) Encode() []byte {
	c := coordinatorCoder{flexible: v.Version >= 4}
	c.int16(&v.Version)
	v.code(&c)
	return c.b
}

func (v *GroupValue) code(c *coordinatorCoder) {
	c.string(&v.ProtocolType)
	c.int32(&v.Generation)
	c.nullableString(&v.Protocol)
	c.nullableString(&v.Leader)
	if v.Version >= 2 {
		c.int64(&v.StateTimestamp)
	}
	n := int32(len(v.Members))
	c.arrayLength(&n, 10)
	if c.decoding && n > 0 {
		v.Members = make([]GroupMember, n)
	}
	for i := 0; i < len(v.Members) && c.err == nil; i++ {
		v.Members[i].code(c, v.Version)
	}
	if v.Version >= 4 {
		c.tags(&v.Tags)
	}
}

func (m *GroupMember) code(c *coordinatorCoder, version int16) {
	c.string(&m.ID)
	if version >= 3 {
		c.nullableString(&m.InstanceID)
	}
	c.string(&m.ClientID)
	c.string(&m.ClientHost)
	if version >= 1 {
		c.int32(&m.RebalanceTimeout)
	} else if c.decoding {
		m.RebalanceTimeout = -1
	}
	c.int32(&m.SessionTimeout)
	c.bytes(&m.Subscription)
	c.bytes(&m.Assignment)
	if version >= 4 {
		c.tags(&m.Tags)
	}
}

// coordinatorCoder codes the coordinators' records. It extends coder with the fixed-width lengths of versions
// that are not flexible.
type coordinatorCoder struct {
	coder
	flexible bool
}

// checkVersion returns an error unless v is between 0 and last. It selects the flexible encoding from version
// 4 on, which is where offset commits and classic groups adopt it.
func (c *coordinatorCoder) checkVersion(v, last int16, what string) error {
	if c.err == nil && (v < 0 || v > last) {
		c.fail(fmt.Sprintf("unsupported version %d", v))
	}
	c.flexible = v >= 4
	if c.err != nil {
		return fmt.Errorf("%s: %w", what, c.err)
	}
	return nil
}

// finish returns an error if decoding has failed or bytes remain.
func (c *coordinatorCoder) finish(what string) error {
	if c.err == nil && len(c.b) > 0 {
		c.fail("unexpected bytes after the value")
	}
	if c.err != nil {
		return fmt.Errorf("%s: %w", what, c.err)
	}
	return nil
}

func (c *coordinatorCoder) string(v *string) {
	if c.flexible {
		c.coder.string(v)
		return
	}
	if !c.decoding {
		c.putStringLength(len(*v))
		c.b = append(c.b, *v...)
		return
	}
	n := c.readInt16()
	if n < 0 {
		c.fail("null string")
		return
	}
	*v = string(c.take(uint64(n)))
}

func (c *coordinatorCoder) nullableString(v **string) {
	switch {
	case c.flexible:
		c.coder.nullableString(v)
	case c.decoding:
		n := c.readInt16()
		if n < -1 {
			c.fail("negative string length")
		}
		if n < 0 {
			*v = nil
			return
		}
		*v = new(string(c.take(uint64(n))))
	case *v == nil:
		c.putStringLength(-1)
	default:
		c.string(*v)
	}
}

func (c *coordinatorCoder) bytes(v *[]byte) {
	if c.flexible {
		c.coder.bytes(v)
		return
	}
	n := int32(len(*v))
	c.int32(&n)
	if !c.decoding {
		c.b = append(c.b, *v...)
		return
	}
	if n < 0 {
		c.fail("null bytes")
		return
	}
	*v = c.take(uint64(n))
}

// arrayLength codes the length of an array. Decoding fails unless the remaining bytes can hold that many
// elements of min bytes.
func (c *coordinatorCoder) arrayLength(n *int32, min int) {
	switch {
	case c.flexible && c.decoding:
		*n = int32(c.uvarint()) - 1
	case c.flexible:
		c.putUvarint(uint64(*n) + 1)
	default:
		c.int32(n)
	}
	if c.decoding && (*n < 0 || int64(*n)*int64(min) > int64(len(c.b))) {
		c.fail("array longer than its record")
		*n = 0
	}
}

func (c *coordinatorCoder) readInt16() int16 {
	var n int16
	c.int16(&n)
	return n
}

func (c *coordinatorCoder) putStringLength(n int) {
	if n > math.MaxInt16 {
		panic("record: string over 32 KiB") // No request can carry such a string.
	}
	i := int16(n)
	c.int16(&i)
}

// Coordinator returns the partition that is responsible for a group id or transactional id, in an internal
// topic with n partitions. It uses the absolute value of Java's string hash, which runs over UTF-16 code
// units.
func Coordinator(id string, n int32) int32 {
	h := int32(0)
	for _, r := range id {
		if r >= 0x10000 {
			hi, lo := utf16.EncodeRune(r)
			h = 31*(31*h+hi) + lo
		} else {
			h = 31*h + r
		}
	}
	if h == math.MinInt32 {
		return 0
	}
	return max(h, -h) % n
}
