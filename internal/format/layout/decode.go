package layout

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// ErrShort means that the bytes end before the record's last field does.
var ErrShort = errors.New("the record ends too early")

// Formatters override how single fields are printed. A key is a path of field names without array indexes,
// such as "/members/assignment". Its function turns the field's bytes, without a length prefix, into JSON, or
// returns false to keep the usual form.
type Formatters map[string]func(raw []byte) (json []byte, ok bool)

// JSON decodes b as a record of the given version and appends its JSON to dst. It also returns the bytes that
// follow the record.
func (l *Layout) JSON(dst, b []byte, version int16, formatters Formatters) (json, rest []byte, err error) {
	flexible := l.flexibleFrom >= 0 && version >= l.flexibleFrom
	d := &decoder{b: b, version: version, flexible: flexible, formatters: formatters}
	dst = d.appendStruct(dst, l, "")
	if d.err != nil {
		return nil, nil, d.err
	}
	return dst, d.b, nil
}

type decoder struct {
	b          []byte
	version    int16
	flexible   bool
	formatters Formatters
	err        error
}

func (d *decoder) take(n int) []byte {
	if d.err != nil || n < 0 || n > len(d.b) {
		if d.err == nil {
			d.err = ErrShort
		}
		return nil
	}
	v := d.b[:n:n]
	d.b = d.b[n:]
	return v
}

func (d *decoder) uvarint() uint64 {
	if d.err != nil {
		return 0
	}
	v, n := binary.Uvarint(d.b)
	if n <= 0 || v > math.MaxUint32 {
		d.err = ErrShort
		return 0
	}
	d.b = d.b[n:]
	return v
}

// length reads the length of a string, of bytes or of an array. It returns -1 for null. In a version that is
// not flexible, the length takes two bytes if short is set, and otherwise four.
func (d *decoder) length(short bool) int {
	if d.flexible {
		return int(d.uvarint()) - 1
	}
	if short {
		if b := d.take(2); b != nil {
			return int(int16(binary.BigEndian.Uint16(b)))
		}
		return 0
	}
	if b := d.take(4); b != nil {
		return int(int32(binary.BigEndian.Uint32(b)))
	}
	return 0
}

// appendStruct appends a struct as a JSON object. Tagged fields come last in the encoding but may stand
// anywhere in the schema, so all values are decoded before any is printed.
func (d *decoder) appendStruct(dst []byte, l *Layout, path string) []byte {
	values := make([][]byte, len(l.fields))
	for i := range l.fields {
		f := &l.fields[i]
		if d.version < f.from || d.version > f.to || f.tag >= 0 && d.flexible {
			continue
		}
		values[i] = d.appendField(nil, f, path)
	}
	if d.flexible {
		d.readTaggedFields(l, values, path)
	}
	dst = append(dst, '{')
	first := true
	for i, v := range values {
		if v == nil {
			continue
		}
		if !first {
			dst = append(dst, ',')
		}
		first = false
		dst = append(appendString(dst, l.fields[i].name), ':')
		dst = append(dst, v...)
	}
	return append(dst, '}')
}

func (d *decoder) readTaggedFields(l *Layout, values [][]byte, path string) {
	for n := d.uvarint(); n > 0 && d.err == nil; n-- {
		tag, size := d.uvarint(), int(d.uvarint())
		data := d.take(size)
		for i := range l.fields {
			f := &l.fields[i]
			if f.tag < 0 || uint64(f.tag) != tag || d.version < f.from || d.version > f.to || d.err != nil {
				continue
			}
			inner := &decoder{b: data, version: d.version, flexible: d.flexible, formatters: d.formatters}
			values[i] = inner.appendField(nil, f, path)
			d.err = inner.err
			if string(values[i]) == f.defaultText || f.kind == kindUUID && string(values[i]) == `"`+f.defaultText+`"` {
				values[i] = nil
			}
		}
	}
}

func (d *decoder) appendField(dst []byte, f *field, path string) []byte {
	path += "/" + f.name
	if !f.array {
		return d.appendElement(dst, f, path)
	}
	n := d.length(false)
	if n < 0 {
		return append(dst, "null"...)
	}
	if n > len(d.b) {
		d.err = ErrShort // each element takes a byte or more
	}
	dst = append(dst, '[')
	for i := 0; i < n && d.err == nil; i++ {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = d.appendElement(dst, f, path)
	}
	return append(dst, ']')
}

func (d *decoder) appendElement(dst []byte, f *field, path string) []byte {
	var raw []byte
	switch f.kind {
	case kindStruct:
		return d.appendStruct(dst, f.inner, path)
	case kindNullableStruct:
		if b := d.take(1); b == nil || int8(b[0]) <= 0 { // Null is 0 inside a tagged field and -1 elsewhere.
			return append(dst, "null"...)
		}
		return d.appendStruct(dst, f.inner, path)
	case kindString, kindBytes:
		n := d.length(f.kind == kindString)
		if n < 0 {
			return append(dst, "null"...)
		}
		raw = d.take(n)
	default:
		raw = d.take(fixedSize(f.kind))
	}
	if d.err != nil {
		return dst
	}
	if show := d.formatters[path]; show != nil {
		if json, ok := show(raw); ok {
			return append(dst, json...)
		}
	}
	return appendScalar(dst, f.kind, raw)
}

func fixedSize(k kind) int {
	switch k {
	case kindBool, kindInt8:
		return 1
	case kindInt16, kindUint16:
		return 2
	case kindInt32:
		return 4
	case kindUUID:
		return 16
	}
	return 8
}

// appendScalar appends the JSON of a scalar. For a kind of fixed size, raw must have that size.
func appendScalar(dst []byte, k kind, raw []byte) []byte {
	be := binary.BigEndian
	switch k {
	case kindBool:
		return strconv.AppendBool(dst, raw[0] != 0)
	case kindInt8:
		return strconv.AppendInt(dst, int64(int8(raw[0])), 10)
	case kindInt16:
		return strconv.AppendInt(dst, int64(int16(be.Uint16(raw))), 10)
	case kindUint16:
		return strconv.AppendUint(dst, uint64(be.Uint16(raw)), 10)
	case kindInt32:
		return strconv.AppendInt(dst, int64(int32(be.Uint32(raw))), 10)
	case kindInt64:
		return strconv.AppendInt(dst, int64(be.Uint64(raw)), 10)
	case kindString:
		return appendString(dst, string(raw))
	case kindUUID:
		return appendString(dst, base64.RawURLEncoding.EncodeToString(raw))
	}
	return appendString(dst, base64.StdEncoding.EncodeToString(raw))
}

// appendString quotes s as Apache Kafka's JSON writer does: it escapes only quotes, backslashes and control
// characters.
func appendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for i := 0; i < len(s); i++ {
		c := s[i]
		if at := strings.IndexByte("\"\\\b\f\n\r\t", c); at >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[at])
		} else if c < 0x20 {
			dst = fmt.Appendf(dst, `\u%04X`, c)
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}

// Quote returns s as a JSON string, escaped as Apache Kafka's JSON writer does.
func Quote(s string) string { return string(appendString(nil, s)) }
