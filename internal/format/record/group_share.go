package record

// This file holds the values of share groups (KIP-932). Each has one version, which is flexible.

// ShareMember is the value of KindShareMember: a member's identity and subscription.
type ShareMember struct {
	RackID     *string
	ClientID   string
	ClientHost string
	Topics     []string
	Tags       []Tag
}

// DecodeShareMember decodes a value of KindShareMember.
func DecodeShareMember(b []byte) (v ShareMember, err error) {
	err = decodeFlexible(b, "share group member", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ShareMember) Encode() []byte { return encodeFlexible(96, v.code) }

func (v *ShareMember) code(c *coordinatorCoder) {
	c.nullableString(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	codeArray(&c.coder, &v.Topics, false, 1, c.coder.string)
	c.tags(&v.Tags)
}

// ShareGroup is the value of KindShareGroup.
type ShareGroup struct {
	Epoch        int32
	MetadataHash int64 // of the topics that members subscribe to, 0 for none
	Tags         []Tag
}

// DecodeShareGroup decodes a value of KindShareGroup.
func DecodeShareGroup(b []byte) (v ShareGroup, err error) {
	err = decodeFlexible(b, "share group", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ShareGroup) Encode() []byte { return encodeFlexible(16, v.code) }

func (v *ShareGroup) code(c *coordinatorCoder) {
	c.int32(&v.Epoch)
	c.int64(&v.MetadataHash)
	c.tags(&v.Tags)
}

// ShareCurrent is the value of KindShareCurrent: a member's epoch and its current assignment. Members share
// partitions, so they never have any to revoke.
type ShareCurrent struct {
	Epoch         int32
	PreviousEpoch int32
	State         int8 // always 0
	Assigned      []TopicPartitions
	Tags          []Tag
}

// DecodeShareCurrent decodes a value of KindShareCurrent.
func DecodeShareCurrent(b []byte) (v ShareCurrent, err error) {
	err = decodeFlexible(b, "current assignment of a share member", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ShareCurrent) Encode() []byte { return encodeFlexible(64, v.code) }

func (v *ShareCurrent) code(c *coordinatorCoder) {
	c.int32(&v.Epoch)
	c.int32(&v.PreviousEpoch)
	c.int8(&v.State)
	codeArray(&c.coder, &v.Assigned, false, 18, func(t *TopicPartitions) {
		c.uuid(&t.TopicID)
		codeArray(&c.coder, &t.Partitions, false, 4, c.int32)
		c.tags(&t.Tags)
	})
	c.tags(&v.Tags)
}

// ShareTopics is the value of KindShareTopics. It lists the partitions whose state in the share coordinator
// is being initialized, is initialized, or is being deleted.
type ShareTopics struct {
	Initializing []ShareTopic
	Initialized  []ShareTopic
	Deleting     []ShareTopic // whole topics, so Partitions is not stored
	Tags         []Tag
}

// ShareTopic is a topic of ShareTopics.
type ShareTopic struct {
	TopicID    UUID
	Name       string
	Partitions []int32
	Tags       []Tag
}

// DecodeShareTopics decodes a value of KindShareTopics.
func DecodeShareTopics(b []byte) (v ShareTopics, err error) {
	err = decodeFlexible(b, "partitions of a share group", v.code)
	return v, err
}

// Encode returns the encoding of v.
func (v *ShareTopics) Encode() []byte { return encodeFlexible(64, v.code) }

func (v *ShareTopics) code(c *coordinatorCoder) {
	codeTopic := func(t *ShareTopic) {
		c.uuid(&t.TopicID)
		c.string(&t.Name)
		codeArray(&c.coder, &t.Partitions, false, 4, c.int32)
		c.tags(&t.Tags)
	}
	codeArray(&c.coder, &v.Initializing, false, 19, codeTopic)
	codeArray(&c.coder, &v.Initialized, false, 19, codeTopic)
	codeArray(&c.coder, &v.Deleting, false, 18, func(t *ShareTopic) {
		c.uuid(&t.TopicID)
		c.string(&t.Name)
		c.tags(&t.Tags)
	})
	c.tags(&v.Tags)
}
