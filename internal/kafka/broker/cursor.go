package broker

import (
	"encoding/binary"
	"unsafe"

	"github.com/kalda/kalda/internal/kafka/wire"
)

// Reader decodes a request's body in place. Once a field is truncated or has an impossible length, Failed is
// set and every further read returns a zero value, so the caller checks once, at the end.
type cursor struct {
	Rest     []byte // the bytes that have not been read
	Flexible bool   // the version has compact lengths and tagged fields (KIP-482)
	Failed   bool
}

func (c *cursor) next(n int) []byte {
	if n < 0 || n > len(c.Rest) {
		c.Failed, c.Rest = true, nil
		return nil
	}
	v := c.Rest[:n:n]
	c.Rest = c.Rest[n:]
	return v
}

// Int8 reads an INT8.
func (c *cursor) Int8() int8 {
	if v := c.next(1); v != nil {
		return int8(v[0])
	}
	return 0
}

// Int16 reads an INT16.
func (c *cursor) Int16() int16 {
	if v := c.next(2); v != nil {
		return int16(binary.BigEndian.Uint16(v))
	}
	return 0
}

// Int32 reads an INT32.
func (c *cursor) Int32() int32 {
	if v := c.next(4); v != nil {
		return int32(binary.BigEndian.Uint32(v))
	}
	return 0
}

// Int64 reads an INT64.
func (c *cursor) Int64() int64 {
	if v := c.next(8); v != nil {
		return int64(binary.BigEndian.Uint64(v))
	}
	return 0
}

// UUID reads a UUID.
func (c *cursor) UUID() (id [16]byte) {
	copy(id[:], c.next(16))
	return id
}

func (c *cursor) uvarint() uint64 {
	v, n := binary.Uvarint(c.Rest)
	if n <= 0 {
		c.Failed, c.Rest = true, nil
		return 0
	}
	c.Rest = c.Rest[n:]
	return v
}

// length reads the length of a string if short is set, and otherwise of bytes or an array. Null is -1.
func (c *cursor) length(short bool) int {
	switch {
	case c.Flexible:
		return int(min(c.uvarint(), 1<<31)) - 1
	case short:
		return int(c.Int16())
	}
	return int(c.Int32())
}

// StringBytes reads a nullable string without copying it. It returns nil for null, but not for the empty
// string.
func (c *cursor) StringBytes() []byte {
	n := c.length(true)
	if n == -1 {
		return nil
	}
	return c.next(n)
}

// Bytes reads nullable bytes without copying them. It returns nil for null.
func (c *cursor) Bytes() []byte {
	n := c.length(false)
	if n == -1 {
		return nil
	}
	return c.next(n)
}

// ArrayLen reads the length of an array whose elements have at least size bytes. Null counts as empty.
func (c *cursor) ArrayLen(size int) int {
	n := c.length(false)
	if n < -1 || n > len(c.Rest)/size {
		c.Failed, c.Rest = true, nil
	}
	if c.Failed {
		return 0
	}
	return max(n, 0)
}

// SkipTags skips the tagged fields.
func (c *cursor) SkipTags() {
	if !c.Flexible || c.Failed {
		return
	}
	rest, ok := wire.SkipTags(c.Rest)
	if !ok {
		c.Failed, rest = true, nil
	}
	c.Rest = rest
}

// ReadTags calls fn with each tagged field.
func (c *cursor) ReadTags(fn func(tag uint64, v *cursor)) {
	if !c.Flexible {
		return
	}
	for n := c.uvarint(); n > 0 && !c.Failed; n-- {
		tag := c.uvarint()
		v := cursor{Rest: c.next(int(min(c.uvarint(), 1<<31))), Flexible: true}
		if !c.Failed {
			fn(tag, &v)
			c.Failed = v.Failed
		}
	}
}

// AppendLength appends the length of an array or of bytes, or -1 for null. flex selects the compact encoding.
func AppendLength(b []byte, n int, flex bool) []byte {
	if flex {
		return binary.AppendUvarint(b, uint64(n+1))
	}
	return binary.BigEndian.AppendUint32(b, uint32(n))
}

// AppendString appends a string that cannot be null.
func AppendString(b []byte, s string, flex bool) []byte {
	if flex {
		b = binary.AppendUvarint(b, uint64(len(s)+1))
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	}
	return append(b, s...)
}

// AppendStringOrNull appends a nullable string, which is null if s is empty.
func AppendStringOrNull(b []byte, s string, flex bool) []byte {
	switch {
	case s != "":
		return AppendString(b, s, flex)
	case flex:
		return append(b, 0)
	}
	return append(b, 0xff, 0xff)
}

// AppendNoTags appends an empty set of tagged fields, if the version has them.
func AppendNoTags(b []byte, flex bool) []byte {
	if flex {
		return append(b, 0)
	}
	return b
}

func append16(b []byte, v int16) []byte { return binary.BigEndian.AppendUint16(b, uint16(v)) }
func append32(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
func append64(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }

// BorrowString returns b as a string without copying. The string is valid while b is unchanged.
func BorrowString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
