package record

import "fmt"

// TxnStatus is the state of a transactional id, as __transaction_state numbers it.
type TxnStatus int8

// The states. Dead and PrepareEpochFence are never written.
const (
	TxnEmpty TxnStatus = iota
	TxnOngoing
	TxnPrepareCommit
	TxnPrepareAbort
	TxnCompleteCommit
	TxnCompleteAbort
	TxnDead
	TxnPrepareEpochFence
)

var txnStatusNames = [...]string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
	"PrepareEpochFence",
}

// String returns the name that requests and tools use for the state.
func (s TxnStatus) String() string {
	if s < 0 || int(s) >= len(txnStatusNames) {
		return fmt.Sprintf("Unknown(%d)", int8(s))
	}
	return txnStatusNames[s]
}

// ParseTxnStatus returns the state with the given name, and whether there is one.
func ParseTxnStatus(name string) (TxnStatus, bool) {
	for i, n := range txnStatusNames {
		if n == name {
			return TxnStatus(i), true
		}
	}
	return 0, false
}

// TxnTopic lists the partitions of one topic that belong to a transaction.
type TxnTopic struct {
	Topic      string
	Partitions []int32
	Tags       []Tag
}

// TxnValue is a transactional id's state. Version 1 is written where transaction.version is at least 1.
type TxnValue struct {
	Version       int16
	ProducerID    int64
	ProducerEpoch int16
	Timeout       int32 // ms
	Status        TxnStatus
	Topics        []TxnTopic // nil is stored as null, and occurs exactly in TxnEmpty
	LastUpdate    int64      // ms
	Start         int64      // ms; -1 if no transaction has started yet
	PreviousID    int64      // the previous producer id, or -1; the fields from here on need version 1
	NextID        int64      // the producer id to use once the transaction ends, or -1
	ClientVersion int16      // the transaction.version that the client uses
	NextEpoch     int16      // the producer epoch to use next, for two-phase commit (KIP-939)
	Tags          []Tag
}

// TxnKey encodes the key of a transactional id.
func TxnKey(id string) []byte {
	c := coordinatorCoder{b: make([]byte, 0, 4+len(id))}
	kind := int16(0)
	c.int16(&kind)
	c.string(&id)
	return c.b
}

// DecodeTxnKey decodes a key of __transaction_state. An unknown kind is not an error: known is then false.
func DecodeTxnKey(b []byte) (id string, known bool, err error) {
	c := coordinatorCoder{b: b, decoding: true}
	kind := c.readInt16()
	if c.err != nil || kind != 0 {
		return "", false, c.err
	}
	c.string(&id)
	return id, true, c.finish("transaction key")
}

// DecodeTxnValue decodes a value of __transaction_state.
func DecodeTxnValue(b []byte) (v TxnValue, err error) {
	v.PreviousID, v.NextID, v.NextEpoch = -1, -1, -1
	c := coordinatorCoder{b: b, decoding: true}
	c.int16(&v.Version)
	if c.err == nil && (v.Version < 0 || v.Version > 1) {
		c.fail(fmt.Sprintf("unsupported version %d", v.Version))
	}
	c.flexible = v.Version >= 1
	v.code(&c)
	return v, c.finish("transaction")
}

// Encode returns the encoding of v in v.Version.
func (v *TxnValue) Encode() []byte {
	c := coordinatorCoder{b: make([]byte, 0, 64), flexible: v.Version >= 1}
	c.int16(&v.Version)
	v.code(&c)
	return c.b
}

func (v *TxnValue) code(c *coordinatorCoder) {
	c.int64(&v.ProducerID)
	c.int16(&v.ProducerEpoch)
	c.int32(&v.Timeout)
	c.int8((*int8)(&v.Status))
	v.codeTopics(c)
	c.int64(&v.LastUpdate)
	c.int64(&v.Start)
	if v.Version >= 1 {
		c.tags(&v.Tags,
			knownTag{0, v.PreviousID != -1, func() { c.int64(&v.PreviousID) }},
			knownTag{1, v.NextID != -1, func() { c.int64(&v.NextID) }},
			knownTag{2, v.ClientVersion != 0, func() { c.int16(&v.ClientVersion) }},
			knownTag{3, v.NextEpoch != -1, func() { c.int16(&v.NextEpoch) }})
	}
}

func (v *TxnValue) codeTopics(c *coordinatorCoder) {
	n := int32(len(v.Topics))
	if v.Topics == nil {
		n = -1
	}
	c.nullableArrayLength(&n, 3)
	if c.decoding && n >= 0 {
		v.Topics = make([]TxnTopic, n)
	}
	for i := 0; i < len(v.Topics) && c.err == nil; i++ {
		t := &v.Topics[i]
		c.string(&t.Topic)
		n := int32(len(t.Partitions))
		c.arrayLength(&n, 4)
		if c.decoding {
			t.Partitions = make([]int32, n)
		}
		for j := range t.Partitions {
			c.int32(&t.Partitions[j])
		}
		if c.flexible {
			c.tags(&t.Tags)
		}
	}
}

// nullableArrayLength is arrayLength for an array that may be null, which has the length -1.
func (c *coordinatorCoder) nullableArrayLength(n *int32, min int) {
	switch {
	case c.flexible && c.decoding:
		*n = int32(c.uvarint()) - 1
	case c.flexible:
		c.putUvarint(uint64(*n + 1))
	default:
		c.int32(n)
	}
	if c.decoding && (*n < -1 || int64(*n)*int64(min) > int64(len(c.b))) {
		c.fail("array longer than its record")
		*n = -1
	}
}
