package record

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Tag is a tagged field that Kalda does not know. It is kept so that a record survives decoding and encoding.
type Tag struct {
	Number uint32
	Value  []byte
}

// coder visits a record's fields in wire order, and either fills them from b or appends them to b. The same
// sequence of calls serves both directions, so the encoder and the decoder cannot disagree.
type coder struct {
	b        []byte
	decoding bool
	lenient  bool  // Decoding accepts misplaced nulls and irregular tagged fields, for tools.
	err      error // the first decoding error; after it, no more bytes are read
}

func (c *coder) fail(what string) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", ErrCorrupt, what)
	}
	c.b = nil
}

// failIfStrict is fail for an invalid encoding after which the next field can still be found.
func (c *coder) failIfStrict(what string) {
	if !c.lenient {
		c.fail(what)
	}
}

func (c *coder) take(n uint64) []byte {
	if n > uint64(len(c.b)) {
		c.fail("the record ends inside a field")
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

func (c *coder) uvarint() uint64 {
	v, n := binary.Uvarint(c.b)
	if n <= 0 || v > math.MaxUint32 {
		c.fail("truncated or oversized varint")
		return 0
	}
	c.b = c.b[n:]
	return v
}

func (c *coder) putUvarint(v uint64) { c.b = binary.AppendUvarint(c.b, v) }

func (c *coder) bool(v *bool) {
	if !c.decoding {
		x := byte(0)
		if *v {
			x = 1
		}
		c.b = append(c.b, x)
	} else if b := c.take(1); b != nil {
		*v = b[0] != 0
	}
}

func (c *coder) int8(v *int8) {
	if !c.decoding {
		c.b = append(c.b, byte(*v))
	} else if b := c.take(1); b != nil {
		*v = int8(b[0])
	}
}

func (c *coder) uint16(v *uint16) {
	if !c.decoding {
		c.b = binary.BigEndian.AppendUint16(c.b, *v)
	} else if b := c.take(2); b != nil {
		*v = binary.BigEndian.Uint16(b)
	}
}

func (c *coder) int16(v *int16) {
	u := uint16(*v)
	c.uint16(&u)
	if c.decoding { // Encoding must not write to *v: other goroutines may be reading it.
		*v = int16(u)
	}
}

func (c *coder) int32(v *int32) {
	if !c.decoding {
		c.b = binary.BigEndian.AppendUint32(c.b, uint32(*v))
	} else if b := c.take(4); b != nil {
		*v = int32(binary.BigEndian.Uint32(b))
	}
}

func (c *coder) node(v *NodeID) { c.int32((*int32)(v)) }

func (c *coder) int64(v *int64) {
	if !c.decoding {
		c.b = binary.BigEndian.AppendUint64(c.b, uint64(*v))
	} else if b := c.take(8); b != nil {
		*v = int64(binary.BigEndian.Uint64(b))
	}
}

func (c *coder) float64(v *float64) {
	i := int64(math.Float64bits(*v))
	c.int64(&i)
	if c.decoding {
		*v = math.Float64frombits(uint64(i))
	}
}

func (c *coder) uuid(v *UUID) {
	if !c.decoding {
		c.b = append(c.b, v[:]...)
	} else if b := c.take(16); b != nil {
		copy(v[:], b)
	}
}

func (c *coder) string(v *string) {
	if !c.decoding {
		c.putUvarint(uint64(len(*v)) + 1)
		c.b = append(c.b, *v...)
		return
	}
	n := c.uvarint()
	if n == 0 && c.lenient {
		*v = NullString
		return
	}
	if n == 0 {
		c.fail("null string")
		return
	}
	*v = string(c.take(n - 1))
}

func (c *coder) nullableString(v **string) {
	if !c.decoding && *v == nil {
		c.putUvarint(0)
		return
	}
	if !c.decoding {
		c.string(*v)
		return
	}
	n := c.uvarint()
	if n == 0 {
		*v = nil
		return
	}
	*v = new(string(c.take(n - 1)))
}

func (c *coder) bytes(v *[]byte) {
	if !c.decoding {
		c.putUvarint(uint64(len(*v)) + 1)
		c.b = append(c.b, *v...)
		return
	}
	n := c.uvarint()
	if n == 0 {
		c.failIfStrict("null bytes")
		return
	}
	*v = c.take(n - 1)
}

// codeArray codes a compact array. It writes nil as null if nullable is set, and otherwise as an empty array.
// An element takes at least min bytes, which keeps a corrupt length from causing a large allocation.
func codeArray[T any](c *coder, v *[]T, nullable bool, min int, codeElement func(*T)) {
	if !c.decoding {
		if *v == nil && nullable {
			c.putUvarint(0)
			return
		}
		c.putUvarint(uint64(len(*v)) + 1)
		for i := range *v {
			codeElement(&(*v)[i])
		}
		return
	}
	n := c.uvarint()
	if n == 0 {
		if !nullable {
			c.failIfStrict("null array")
		}
		*v = nil
		return
	}
	n--
	if n*uint64(min) > uint64(len(c.b)) {
		c.fail("array longer than its record")
		return
	}
	if n == 0 && !nullable && !c.lenient {
		*v = nil
		return
	}
	*v = make([]T, n)
	for i := range *v {
		codeElement(&(*v)[i])
		if c.err != nil {
			return
		}
	}
}

func (c *coder) nodes(v *[]NodeID)         { codeArray(c, v, false, 4, c.node) }
func (c *coder) nullableNodes(v *[]NodeID) { codeArray(c, v, true, 4, c.node) }
func (c *coder) uuids(v *[]UUID)           { codeArray(c, v, false, 16, c.uuid) }
func (c *coder) nullableUUIDs(v *[]UUID)   { codeArray(c, v, true, 16, c.uuid) }

// knownTag describes a tagged field that Kalda knows.
type knownTag struct {
	number uint32
	set    bool // whether the value differs from its default and so must be written
	code   func()
}

// tags codes the tagged fields that end every struct. known must be sorted by number. Unknown fields are kept
// in extra.
func (c *coder) tags(extra *[]Tag, known ...knownTag) {
	if c.decoding {
		c.readTags(extra, known)
		return
	}
	n := len(*extra)
	for i := range known {
		if known[i].set {
			n++
		}
	}
	c.putUvarint(uint64(n))
	rest := *extra
	for i := range known {
		for len(rest) > 0 && rest[0].Number < known[i].number {
			c.putTag(rest[0].Number, rest[0].Value)
			rest = rest[1:]
		}
		if known[i].set {
			c.putKnownTag(known[i])
		}
	}
	for _, t := range rest {
		c.putTag(t.Number, t.Value)
	}
}

// putKnownTag encodes the value in place, and then inserts its size before it.
func (c *coder) putKnownTag(tag knownTag) {
	c.putUvarint(uint64(tag.number))
	start := len(c.b)
	tag.code()
	size := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64), uint64(len(c.b)-start))
	c.b = slices.Insert(c.b, start, size...)
}

func (c *coder) putTag(number uint32, value []byte) {
	c.putUvarint(uint64(number))
	c.putUvarint(uint64(len(value)))
	c.b = append(c.b, value...)
}

func (c *coder) readTags(extra *[]Tag, known []knownTag) {
	last := int64(-1)
	for n := c.uvarint(); n > 0 && c.err == nil; n-- {
		number := uint32(c.uvarint())
		value := c.take(c.uvarint())
		if int64(number) <= last {
			c.failIfStrict("tagged fields out of order")
		}
		if c.err != nil {
			return
		}
		last = int64(number)
		i := 0
		for i < len(known) && known[i].number != number {
			i++
		}
		if i == len(known) {
			*extra = append(*extra, Tag{Number: number, Value: value})
			continue
		}
		outer := c.b
		c.b = value
		known[i].code()
		if c.err == nil && len(c.b) > 0 {
			c.failIfStrict("a tagged field has extra bytes after its value")
		}
		if c.err == nil {
			c.b = outer
		}
	}
}
