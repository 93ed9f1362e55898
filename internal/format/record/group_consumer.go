package record

// This file holds the values of consumer-protocol groups (KIP-848). Each has one version, which is flexible.

// ConsumerGroup is the value of KindConsumerGroup.
type ConsumerGroup struct {
	Epoch        int32
	MetadataHash int64 // of the topics that members subscribe to, 0 for none
	Tags         []Tag
}

// DecodeConsumerGroup decodes a value of KindConsumerGroup.
func DecodeConsumerGroup(b []byte) (v ConsumerGroup, err error) {
	err = decodeFlexible(b, "consumer group", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ConsumerGroup) Encode() []byte { return encodeFlexible(16, v.code) }

func (v *ConsumerGroup) code(c *coordinatorCoder) {
	c.int32(&v.Epoch)
	c.tags(&v.Tags, knownTag{0, v.MetadataHash != 0, func() { c.int64(&v.MetadataHash) }})
}

// ConsumerMember is the value of KindConsumerMember: a member's identity and subscription.
type ConsumerMember struct {
	InstanceID       *string
	RackID           *string
	ClientID         string
	ClientHost       string
	Topics           []string
	Regex            *string
	RebalanceTimeout int32 // ms
	Assignor         *string
	Classic          *ClassicMember // nil unless the member uses the classic protocol
	Tags             []Tag
}

// ClassicMember is the additional state of a ConsumerMember that uses the classic protocol.
type ClassicMember struct {
	SessionTimeout int32 // ms
	Protocols      []ClassicProtocol
	Tags           []Tag
}

// ClassicProtocol is one of the protocols of a ClassicMember.
type ClassicProtocol struct {
	Name     string
	Metadata []byte
	Tags     []Tag
}

// DecodeConsumerMember decodes a value of KindConsumerMember. Byte slices alias b.
func DecodeConsumerMember(b []byte) (v ConsumerMember, err error) {
	err = decodeFlexible(b, "consumer group member", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ConsumerMember) Encode() []byte { return encodeFlexible(128, v.code) }

func (v *ConsumerMember) code(c *coordinatorCoder) {
	c.nullableString(&v.InstanceID)
	c.nullableString(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	codeArray(&c.coder, &v.Topics, false, 1, c.coder.string)
	c.nullableString(&v.Regex)
	c.int32(&v.RebalanceTimeout)
	c.nullableString(&v.Assignor)
	// Apache Kafka always writes this tag, even if its value is null.
	c.tags(&v.Tags, knownTag{0, true, func() { codeClassicMember(c, &v.Classic) }})
}

// codeClassicMember codes a nullable struct: the byte 1 followed by the struct, or only the byte 0.
func codeClassicMember(c *coordinatorCoder, v **ClassicMember) {
	present := *v != nil
	c.bool(&present)
	if !present {
		return
	}
	if c.decoding {
		*v = &ClassicMember{}
	}
	m := *v
	c.int32(&m.SessionTimeout)
	codeArray(&c.coder, &m.Protocols, false, 3, func(p *ClassicProtocol) {
		c.string(&p.Name)
		c.bytes(&p.Metadata)
		c.tags(&p.Tags)
	})
	c.tags(&m.Tags)
}

// ConsumerTarget is the value of KindConsumerTarget: the epoch of a group's target assignment.
type ConsumerTarget struct {
	Epoch     int32
	Timestamp int64 // ms when the assignment was computed; 0 if unknown
	Tags      []Tag
}

// DecodeConsumerTarget decodes a value of KindConsumerTarget.
func DecodeConsumerTarget(b []byte) (v ConsumerTarget, err error) {
	err = decodeFlexible(b, "target assignment", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ConsumerTarget) Encode() []byte { return encodeFlexible(20, v.code) }

func (v *ConsumerTarget) code(c *coordinatorCoder) {
	c.int32(&v.Epoch)
	c.tags(&v.Tags, knownTag{0, v.Timestamp != 0, func() { c.int64(&v.Timestamp) }})
}

// TopicPartitions are partitions of one topic.
type TopicPartitions struct {
	TopicID    UUID
	Partitions []int32
	Epochs     []int32 // the epochs in which they were assigned, or nil; only in KindConsumerCurrent
	Tags       []Tag
}

// ConsumerTargetOf is the value of KindConsumerTargetOf: one member's part of the target assignment.
type ConsumerTargetOf struct {
	Topics []TopicPartitions
	Tags   []Tag
}

// DecodeConsumerTargetOf decodes a value of KindConsumerTargetOf.
func DecodeConsumerTargetOf(b []byte) (v ConsumerTargetOf, err error) {
	err = decodeFlexible(b, "target assignment of a member", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ConsumerTargetOf) Encode() []byte { return encodeFlexible(64, v.code) }

func (v *ConsumerTargetOf) code(c *coordinatorCoder) {
	codeArray(&c.coder, &v.Topics, false, 18, func(t *TopicPartitions) {
		c.uuid(&t.TopicID)
		codeArray(&c.coder, &t.Partitions, false, 4, c.int32)
		c.tags(&t.Tags)
	})
	c.tags(&v.Tags)
}

// ConsumerCurrent is the value of KindConsumerCurrent: a member's epoch and its current assignment.
type ConsumerCurrent struct {
	Epoch         int32
	PreviousEpoch int32
	State         int8 // 0 stable, 1 has to revoke, 2 waits for others to revoke
	Assigned      []TopicPartitions
	Revoking      []TopicPartitions
	Tags          []Tag
}

// DecodeConsumerCurrent decodes a value of KindConsumerCurrent.
func DecodeConsumerCurrent(b []byte) (v ConsumerCurrent, err error) {
	err = decodeFlexible(b, "current assignment of a member", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ConsumerCurrent) Encode() []byte { return encodeFlexible(96, v.code) }

func (v *ConsumerCurrent) code(c *coordinatorCoder) {
	c.int32(&v.Epoch)
	c.int32(&v.PreviousEpoch)
	c.int8(&v.State)
	codeTopic := func(t *TopicPartitions) {
		c.uuid(&t.TopicID)
		codeArray(&c.coder, &t.Partitions, false, 4, c.int32)
		c.tags(&t.Tags, knownTag{0, t.Epochs != nil, func() { codeArray(&c.coder, &t.Epochs, true, 4, c.int32) }})
	}
	codeArray(&c.coder, &v.Assigned, false, 18, codeTopic)
	codeArray(&c.coder, &v.Revoking, false, 18, codeTopic)
	c.tags(&v.Tags)
}

// ConsumerRegex is the value of KindConsumerRegex: the topics that a regular expression matched.
type ConsumerRegex struct {
	Topics    []string
	Version   int64 // offset of the metadata that it was resolved with
	Timestamp int64 // ms
	Tags      []Tag
}

// DecodeConsumerRegex decodes a value of KindConsumerRegex.
func DecodeConsumerRegex(b []byte) (v ConsumerRegex, err error) {
	err = decodeFlexible(b, "regular expression", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ConsumerRegex) Encode() []byte { return encodeFlexible(64, v.code) }

func (v *ConsumerRegex) code(c *coordinatorCoder) {
	codeArray(&c.coder, &v.Topics, false, 1, c.coder.string)
	c.int64(&v.Version)
	c.int64(&v.Timestamp)
	c.tags(&v.Tags)
}

// decodeFlexible decodes a value whose only version is 0, which is flexible.
func decodeFlexible(b []byte, what string, code func(*coordinatorCoder)) error {
	c := coordinatorCoder{b: b, decoding: true}
	var version int16
	c.int16(&version)
	if err := c.checkVersion(version, 0, what); err != nil {
		return err
	}
	c.flexible = true
	code(&c)
	return c.finish(what)
}

func encodeFlexible(size int, code func(*coordinatorCoder)) []byte {
	c := coordinatorCoder{b: make([]byte, 2, size), flexible: true}
	code(&c)
	return c.b
}
