package avro

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// logicalType gives the values of a type a readable JSON form.
type logicalType interface {
	decode(d *decoder, n *node) *schema.Mismatch
	encode(e *encoder, n *node, v *jsontree.Value) *schema.Mismatch
}

// parseLogicalType returns nil for an unknown or invalid logical type, which the specification says to
// ignore.
func parseLogicalType(v *jsontree.Value, k kind, size int) logicalType {
	written := v.Get("logicalType")
	switch {
	case !written.Is(jsontree.String):
		return nil
	case written.Text == "decimal" && (k == kindBytes || k == kindFixed && size > 0):
		return parseDecimal(v, size)
	case written.Text == "uuid" && size == 16:
		return uuid{}
	case written.Text == "duration" && size == 12:
		return duration{}
	}
	for i, t := range timeTypes {
		if t.name == written.Text && t.kind == k {
			return &timeTypes[i]
		}
	}
	return nil
}

// uuid is a fixed of 16 bytes. As a string, a UUID is readable already.
type uuid struct{}

func (uuid) decode(d *decoder, n *node) *schema.Mismatch {
	data, err := d.bytes(n)
	if err != nil {
		return err
	}
	separator := byte('"')
	for _, length := range [...]int{4, 2, 2, 2, 6} {
		d.out = hex.AppendEncode(append(d.out, separator), data[:length])
		data, separator = data[length:], '-'
	}
	d.out = append(d.out, '"')
	return nil
}

func (uuid) encode(e *encoder, n *node, v *jsontree.Value) *schema.Mismatch {
	data, err := hex.DecodeString(strings.ReplaceAll(v.Text, "-", ""))
	if err != nil || len(data) != n.size || v.Kind != jsontree.String {
		return expected("a UUID", v)
	}
	return e.bytes(n, data)
}

// duration is three unsigned 32-bit integers.
type duration struct{}

func (duration) decode(d *decoder, n *node) *schema.Mismatch {
	data, err := d.bytes(n)
	if err != nil {
		return err
	}
	part := binary.LittleEndian.Uint32
	d.out = fmt.Appendf(d.out, `{"months":%d,"days":%d,"milliseconds":%d}`,
		part(data), part(data[4:]), part(data[8:]))
	return nil
}

func (duration) encode(e *encoder, _ *node, v *jsontree.Value) *schema.Mismatch {
	for _, key := range [...]string{"months", "days", "milliseconds"} {
		part := v.Get(key)
		if !part.Is(jsontree.Number) || len(v.Children) != 3 {
			return expected("the numbers months, days and milliseconds", v)
		}
		count, err := strconv.ParseUint(part.Text, 10, 32)
		if err != nil {
			return expected("an unsigned 32-bit integer", part).Under(key)
		}
		e.out = binary.LittleEndian.AppendUint32(e.out, uint32(count))
	}
	return nil
}
