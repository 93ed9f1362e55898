package record

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
)

// FeatureKRaft names the feature whose level the quorum records itself, in a KRaftVersion control record.
const FeatureKRaft = "kraft.version"

// NodeID is the node.id of a broker or controller. -1 means no node.
type NodeID int32

// UUID is a topic, directory or incarnation id. Its text form is unpadded URL-safe base64.
type UUID [16]byte

// String returns the 22 characters that Kafka prints and parses.
func (u UUID) String() string { return base64.RawURLEncoding.EncodeToString(u[:]) }

// ParseUUID parses the text form. Like Apache Kafka, it tolerates padding.
func ParseUUID(s string) (u UUID, err error) {
	t := s
	for len(t) > 22 && len(t) <= 24 && t[len(t)-1] == '=' {
		t = t[:len(t)-1]
	}
	b, err := base64.RawURLEncoding.DecodeString(t)
	if err != nil || len(b) != len(u) {
		return u, fmt.Errorf("%w: %q is not a 22-character base64 uuid", ErrCorrupt, s)
	}
	copy(u[:], b)
	return u, nil
}

// Key is a metadata record's type.
type Key uint16

// The metadata record types. 6, 13 and 16 were only used by the preview of KRaft in Kafka 2.8.
const (
	KeyRegisterBroker           Key = 0
	KeyUnregisterBroker         Key = 1
	KeyTopic                    Key = 2
	KeyPartition                Key = 3
	KeyConfig                   Key = 4
	KeyPartitionChange          Key = 5
	KeyFenceBroker              Key = 7
	KeyUnfenceBroker            Key = 8
	KeyRemoveTopic              Key = 9
	KeyDelegationToken          Key = 10
	KeyUserScramCredential      Key = 11
	KeyFeatureLevel             Key = 12
	KeyClientQuota              Key = 14
	KeyProducerIDs              Key = 15
	KeyBrokerRegistrationChange Key = 17
	KeyAccessControlEntry       Key = 18
	KeyRemoveAccessControlEntry Key = 19
	KeyNoOp                     Key = 20
	KeyZkMigrationState         Key = 21
	KeyRemoveUserScram          Key = 22
	KeyBeginTransaction         Key = 23
	KeyEndTransaction           Key = 24
	KeyAbortTransaction         Key = 25
	KeyRemoveDelegationToken    Key = 26
	KeyRegisterController       Key = 27
	KeyClearELR                 Key = 28
	KeyUnregisterController     Key = 29
)

// frameVersion starts every metadata record. Version 0, which the preview of KRaft wrote, is refused.
const frameVersion = 1

// Metadata is one metadata record: a pointer to one of this package's structs, or *Unknown.
type Metadata interface {
	// Key returns the record's type.
	Key() Key
	// Latest returns the newest version that Kalda reads and writes.
	Latest() int16
	code(c *coder, version int16)
}

// Unknown is a record whose type or version Kalda does not know. Its bytes are kept unchanged.
type Unknown struct {
	Type Key
	Raw  []byte // the whole record, frame included
}

// Key returns the record's type.
func (u *Unknown) Key() Key { return u.Type }

// Latest returns 0, because the versions of an unknown type are not known.
func (u *Unknown) Latest() int16 { return 0 }

func (u *Unknown) code(*coder, int16) {}

// AppendMetadata appends the encoding of m in the given version, including the frame: the frame version, the
// type and the version.
func AppendMetadata(dst []byte, m Metadata, version int16) []byte {
	if u, ok := m.(*Unknown); ok {
		return append(dst, u.Raw...)
	}
	c := coder{b: dst}
	c.putUvarint(frameVersion)
	c.putUvarint(uint64(m.Key()))
	c.putUvarint(uint64(version))
	m.code(&c, version)
	return c.b
}

// DecodeMetadata decodes one metadata record. It returns an *Unknown for an unknown type or version. Byte
// slices in the result alias b.
func DecodeMetadata(b []byte) (m Metadata, version int16, err error) {
	c := coder{b: b, decoding: true}
	if v := c.uvarint(); c.err == nil && v != frameVersion {
		return nil, 0, fmt.Errorf("%w: unsupported metadata frame version %d", ErrCorrupt, v)
	}
	key, v := c.uvarint(), c.uvarint()
	if c.err != nil || key > 0x7fff || v > 0x7fff {
		return nil, 0, fmt.Errorf("%w: truncated or invalid metadata frame", ErrCorrupt)
	}
	m = NewMetadata(Key(key))
	if m == nil || int16(v) > m.Latest() {
		return &Unknown{Type: Key(key), Raw: b}, int16(v), nil
	}
	m.code(&c, int16(v))
	if c.err == nil && len(c.b) > 0 {
		c.err = fmt.Errorf("%w: %d trailing bytes", ErrCorrupt, len(c.b))
	}
	if c.err != nil {
		return nil, 0, fmt.Errorf("metadata record %d v%d: %w", key, v, c.err)
	}
	return m, int16(v), nil
}

// NullString is what DecodeLeniently stores for null in a field of type string. It is not valid UTF-8, so no
// string that Kafka writes equals it.
const NullString = "\xff\x00null string\x00\xff"

// DecodeLeniently decodes body, the bytes after a record's frame, into m and returns the bytes that follow
// the record. It is for tools that show damaged logs, and a server must never apply its result. Unlike
// DecodeMetadata it accepts null in every string, byte slice and array, and tagged fields that are out of
// order or longer than their value. It only fails if a field cannot be read. A slice is nil only for null.
func DecodeLeniently(m Metadata, version int16, body []byte) (rest []byte, err error) {
	c := coder{b: body, decoding: true, lenient: true}
	m.code(&c, version)
	return c.b, c.err
}

// NewMetadata returns a record of the given type whose tagged fields have their defaults, or nil if the type
// is unknown.
func NewMetadata(k Key) Metadata {
	if int(k) >= len(constructors) || constructors[k] == nil {
		return nil
	}
	return constructors[k]()
}

var constructors = [...]func() Metadata{
	KeyRegisterBroker:           func() Metadata { return &RegisterBroker{} },
	KeyUnregisterBroker:         func() Metadata { return &UnregisterBroker{} },
	KeyTopic:                    func() Metadata { return &Topic{} },
	KeyPartition:                func() Metadata { return &Partition{} },
	KeyConfig:                   func() Metadata { return &Config{} },
	KeyPartitionChange:          func() Metadata { return NewPartitionChange() },
	KeyFenceBroker:              func() Metadata { return &FenceBroker{} },
	KeyUnfenceBroker:            func() Metadata { return &UnfenceBroker{} },
	KeyRemoveTopic:              func() Metadata { return &RemoveTopic{} },
	KeyDelegationToken:          func() Metadata { return &DelegationToken{} },
	KeyUserScramCredential:      func() Metadata { return &UserScramCredential{} },
	KeyFeatureLevel:             func() Metadata { return &FeatureLevel{} },
	KeyClientQuota:              func() Metadata { return &ClientQuota{} },
	KeyProducerIDs:              func() Metadata { return &ProducerIDs{} },
	KeyBrokerRegistrationChange: func() Metadata { return &BrokerRegistrationChange{} },
	KeyAccessControlEntry:       func() Metadata { return &AccessControlEntry{} },
	KeyRemoveAccessControlEntry: func() Metadata { return &RemoveAccessControlEntry{} },
	KeyNoOp:                     func() Metadata { return &NoOp{} },
	KeyZkMigrationState:         func() Metadata { return &ZkMigrationState{} },
	KeyRemoveUserScram:          func() Metadata { return &RemoveUserScram{} },
	KeyBeginTransaction:         func() Metadata { return &BeginTransaction{} },
	KeyEndTransaction:           func() Metadata { return &EndTransaction{} },
	KeyAbortTransaction:         func() Metadata { return &AbortTransaction{} },
	KeyRemoveDelegationToken:    func() Metadata { return &RemoveDelegationToken{} },
	KeyRegisterController:       func() Metadata { return &RegisterController{} },
	KeyClearELR:                 func() Metadata { return &ClearELR{} },
	KeyUnregisterController:     func() Metadata { return &UnregisterController{} },
}

// Reserved reports whether the id is one that never identifies a directory: its high half is zero and its low
// half, read as a signed number, is below 100.
func (u UUID) Reserved() bool {
	return binary.BigEndian.Uint64(u[:8]) == 0 && int64(binary.BigEndian.Uint64(u[8:])) < 100
}
