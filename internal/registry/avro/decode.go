package avro

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// A null or an empty record takes no bytes of a payload, but every value takes some of the JSON form. So a
// limit on that form also bounds the work, in proportion to the payload.
const (
	baseJSONSize = 64 << 10
	maxExpansion = 256
)

// Decode writes JSON as it reads, without building the value. A big-decimal, and a decimal with a precision
// above 990, appear as bytes.
func (s *parsed) Decode(dst, payload []byte) ([]byte, error) {
	return s.DecodeFields(dst, payload, nil)
}

// DecodeFields implements schema.Selective. It leaves fields out only if the whole schema is a record.
func (s *parsed) DecodeFields(dst, payload []byte, names []string) ([]byte, error) {
	allowed := min(baseJSONSize+maxExpansion*int64(len(payload)), int64(s.maxDecodedSize))
	d := decoders.Get().(*decoder)
	defer d.release()
	*d = decoder{in: payload, out: dst, maxOut: len(dst) + int(allowed)}
	if s.omitsLength() {
		d.in = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	var err *schema.Mismatch
	if len(names) > 0 && s.root.kind == kindRecord {
		err = d.selectedFields(s.root, names)
	} else {
		err = d.value(s.root, 0)
	}
	if err != nil {
		return dst, err
	}
	if len(d.in) > 0 {
		return dst, schema.Mismatchf("%d bytes follow the value", len(d.in))
	}
	return d.out, nil
}

type decoder struct {
	in, out []byte
	maxOut  int // the length of out beyond which no further value is read; skipped values lower it
}

// decoders saves the one allocation that a record would take.
var decoders = sync.Pool{New: func() any { return new(decoder) }}

func (d *decoder) release() {
	*d = decoder{}
	decoders.Put(d)
}

func (d *decoder) exceedsLimit(depth int) bool { return depth >= maxDepth || len(d.out) > d.maxOut }

// limitError names the limit for which exceedsLimit has returned true.
func limitError(depth int) *schema.Mismatch {
	if depth >= maxDepth {
		return schema.Mismatchf("%w: more than %d levels of nesting", schema.ErrLimit, maxDepth)
	}
	return schema.Mismatchf("%w: the value is too large as JSON", schema.ErrLimit)
}

func (d *decoder) value(n *node, depth int) *schema.Mismatch {
	switch {
	case d.exceedsLimit(depth):
		return limitError(depth)
	case n.logical != nil:
		return n.logical.decode(d, n)
	}
	switch n.kind {
	case kindRecord:
		return d.record(n, depth+1)
	case kindUnion:
		return d.union(n, depth+1)
	case kindArray:
		return d.collection(n, "[]", depth+1)
	case kindMap:
		return d.collection(n, "{}", depth+1)
	case kindInt, kindLong:
		number, err := d.integer(n.kind)
		d.out = strconv.AppendInt(d.out, number, 10)
		return err
	case kindFloat, kindDouble:
		return d.float(n.kind)
	case kindString:
		text, err := d.bytes(n)
		d.out = jsontree.AppendString(d.out, text)
		return err
	case kindBytes, kindFixed:
		data, err := d.bytes(n)
		d.out = jsontree.AppendLatin1(d.out, data)
		return err
	case kindEnum:
		i, err := d.position(n)
		if err != nil {
			return err
		}
		d.out = jsontree.AppendString(d.out, []byte(n.symbols[i]))
	case kindBoolean:
		data, err := d.take(1)
		if err != nil {
			return err
		}
		if data[0] > 1 {
			return schema.Mismatchf("the byte %d is not a boolean", data[0])
		}
		d.out = strconv.AppendBool(d.out, data[0] == 1)
	default:
		d.out = append(d.out, "null"...)
	}
	return nil
}

func (d *decoder) integer(k kind) (int64, *schema.Mismatch) {
	if in := d.in; len(in) > 0 && in[0]&0x81 == 0 { // The usual number, 0 to 63, is one even byte.
		d.in = in[1:]
		return int64(in[0] / 2), nil
	}
	number, length := binary.Varint(d.in)
	if length == 0 {
		return 0, schema.Mismatchf("the payload ends too early")
	}
	if length < 0 || k == kindInt && number != int64(int32(number)) {
		return 0, schema.Mismatchf("an integer has more than %d bits", k.bits())
	}
	d.in = d.in[length:]
	return number, nil
}

func (d *decoder) take(length int64) ([]byte, *schema.Mismatch) {
	if length < 0 || length > int64(len(d.in)) {
		return nil, schema.Mismatchf("the value takes %d bytes, and the payload has %d left", length, len(d.in))
	}
	data := d.in[:length]
	d.in = d.in[length:]
	return data, nil
}

// bytes reads a fixed, or what has a length in front: bytes, a string, or a key of the map n.
func (d *decoder) bytes(n *node) ([]byte, *schema.Mismatch) {
	if n.kind == kindFixed {
		return d.take(int64(n.size))
	}
	if in := d.in; len(in) > 0 && in[0]&0x81 == 0 { // The usual length, 0 to 63, is one even byte.
		if end := 1 + int(in[0]/2); end <= len(in) {
			d.in = in[end:]
			return in[1:end], nil
		}
	}
	length, err := d.integer(kindLong)
	if err != nil {
		return nil, err
	}
	return d.take(length)
}

func (d *decoder) float(k kind) *schema.Mismatch {
	data, err := d.take(int64(k.bits() / 8))
	if err != nil {
		return err
	}
	if k == kindFloat {
		d.out = jsontree.AppendFloat(d.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(data))), 32)
	} else {
		d.out = jsontree.AppendFloat(d.out, math.Float64frombits(binary.LittleEndian.Uint64(data)), 64)
	}
	return nil
}

// position reads the index of a symbol or a branch of n.
func (d *decoder) position(n *node) (int, *schema.Mismatch) {
	i, err := d.integer(kindInt)
	if err == nil && (i < 0 || int(i) >= len(n.index)) {
		err = schema.Mismatchf("the index %d is outside %v", i, n)
	}
	return int(i), err
}

func (d *decoder) record(n *node, depth int) *schema.Mismatch {
	d.out = append(d.out, '{')
	for i, f := range n.fields {
		if i > 0 {
			d.out = append(d.out, ',')
		}
		d.out = append(d.out, f.jsonKey...)
		if err := d.value(f.typ, depth); err != nil {
			return err.Under(f.name)
		}
	}
	d.out = append(d.out, '}')
	return nil
}

// blockCount reads the header of a block of items. A negative count is followed by the block's size in bytes.
func (d *decoder) blockCount() (int64, *schema.Mismatch) {
	count, err := d.integer(kindInt)
	if count < 0 {
		count = -count
		_, err = d.integer(kindLong)
	}
	return count, err
}

func (d *decoder) collection(n *node, brackets string, depth int) *schema.Mismatch {
	d.out = append(d.out, brackets[0])
	for i := 0; ; {
		count, err := d.blockCount()
		if err != nil || count == 0 {
			d.out = append(d.out, brackets[1])
			return err
		}
		for range count {
			if err := d.item(n, i, depth); err != nil {
				return err.Under(indexSegment(i))
			}
			i++
		}
	}
}

func indexSegment(i int) string { return "[" + strconv.Itoa(i) + "]" }

func (d *decoder) item(n *node, i, depth int) *schema.Mismatch {
	if i > 0 {
		d.out = append(d.out, ',')
	}
	if n.kind == kindMap {
		key, err := d.bytes(n)
		if err != nil {
			return err
		}
		d.out = append(jsontree.AppendString(d.out, key), ':')
	}
	return d.value(n.element, depth)
}

// union writes the bare value if Encode would find its branch again, and {"label": value} otherwise.
func (d *decoder) union(n *node, depth int) *schema.Mismatch {
	i, err := d.position(n)
	if err != nil {
		return err
	}
	branch, start := n.branches[i], len(d.out)
	wrapped := n.wrapped[i] || branch.kind == kindMap && d.nextKeyIsLabel(n)
	if wrapped {
		d.out = appendWrapper(d.out, branch)
	}
	if err := d.value(branch, depth); err != nil {
		return err
	}
	if !wrapped && !n.isOptional() && hasUnusualKind(branch, d.out[start:]) {
		wrapped = true
		d.out = slices.Insert(d.out, start, appendWrapper(nil, branch)...)
	}
	if wrapped {
		d.out = append(d.out, '}')
	}
	return nil
}

func appendWrapper(dst []byte, branch *node) []byte {
	dst = jsontree.AppendString(append(dst, '{'), []byte(branch.label()))
	return append(dst, ':')
}

// hasUnusualKind reports whether a value is one of the exceptions that node.jsonKind lists.
func hasUnusualKind(n *node, value []byte) bool {
	return (value[0] == '"') != (n.jsonKind() == jsontree.String)
}

// nextKeyIsLabel reports whether the map that comes next could be mistaken for a wrapper of the union.
func (d *decoder) nextKeyIsLabel(union *node) bool {
	ahead := decoder{in: d.in}
	if count, err := ahead.blockCount(); err != nil || count == 0 {
		return false
	}
	key, err := ahead.bytes(union)
	_, isLabel := union.index[string(key)]
	return err == nil && isLabel
}
