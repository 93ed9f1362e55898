package avro

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// The costs of encoding, beyond one step for each value.
const (
	bytesPerStep   = 32
	bigNumberSteps = 20
	lossSteps      = 3
)

// Encode fills in defaults, and takes the value of a union either bare or as {"label": value}.
func (s *parsed) Encode(dst, value []byte, _ string) ([]byte, error) {
	tree, err := jsontree.Parse(string(value))
	if err != nil {
		return dst, err
	}
	e := encoder{out: dst, maxOut: len(dst) + maxValueSize}
	problem := e.value(s.root, tree, 0)
	switch {
	case e.err != nil:
		return dst, fmt.Errorf("encoding the value: %w", e.err)
	case problem != nil:
		return dst, problem
	case s.omitsLength():
		_, size := binary.Varint(e.out[len(dst):])
		return slices.Delete(e.out, len(dst), len(dst)+size), nil
	}
	return e.out, nil
}

type encoder struct {
	budget
	out    []byte
	maxOut int
	// inDefault is set inside a default, which has no wrappers, ignores logical types and may have extra
	// fields.
	inDefault bool
	// choosing is set while a union tries its branches. loss is then the worst so far in the current branch.
	choosing bool
	loss     loss
}

func expected(what any, v *jsontree.Value) *schema.Mismatch {
	switch v.Kind {
	case jsontree.String:
		return schema.Mismatchf("expected %.300v, found %.50q", what, v.Text)
	case jsontree.Array, jsontree.Object:
		return schema.Mismatchf("expected %.300v, found %v", what, v.Kind)
	}
	return schema.Mismatchf("expected %.300v, found %.50s", what, v.Text)
}

func (e *encoder) value(n *node, v *jsontree.Value, depth int) *schema.Mismatch {
	if len(e.out) > e.maxOut {
		e.err = fmt.Errorf("%w: more than %d bytes", schema.ErrLimit, maxValueSize)
	}
	switch {
	case !e.spend(1+len(v.Children)+(len(v.Key)+len(v.Text))/bytesPerStep, depth):
		return schema.Mismatchf("%w", e.err)
	case n.logical != nil && !e.inDefault:
		return n.logical.encode(e, n, v)
	case n.kind == kindUnion:
		return e.union(n, v, depth+1)
	case n.kind.isFloating():
		return e.float(n, v)
	case v.Kind != n.kind.jsonKind():
		return expected(n, v)
	}
	switch n.kind {
	case kindRecord:
		return e.record(n, v, depth+1)
	case kindArray, kindMap:
		return e.collection(n, v, depth+1)
	case kindInt, kindLong:
		return e.integer(n, v)
	case kindBytes, kindFixed:
		return e.latin1(n, v)
	case kindString:
		e.text(v.Text)
	case kindEnum:
		i, ok := n.index[v.Text]
		if !ok {
			return schema.Mismatchf("%.50q is not a symbol of %v", v.Text, n)
		}
		e.count(i)
	case kindBoolean:
		if v.Text == "true" {
			e.out = append(e.out, 1)
		} else {
			e.out = append(e.out, 0)
		}
	}
	return nil
}

func (e *encoder) count(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func (e *encoder) text(text string) {
	e.count(len(text))
	e.out = append(e.out, text...)
}

func (e *encoder) integer(n *node, v *jsontree.Value) *schema.Mismatch {
	number, err := strconv.ParseInt(v.Text, 10, n.kind.bits())
	if err != nil {
		return expected(n, v)
	}
	e.out = binary.AppendVarint(e.out, number)
	return nil
}

func (e *encoder) float(n *node, v *jsontree.Value) *schema.Mismatch {
	if v.Kind != jsontree.Number && !isNonFinite(v.Text) {
		return expected(n, v)
	}
	number, err := strconv.ParseFloat(v.Text, n.kind.bits())
	if err != nil && !e.inDefault {
		return schema.Mismatchf("%.50s is too large for a %v", v.Text, n)
	}
	if e.choosing && !e.inDefault && v.Kind == jsontree.Number {
		e.steps += lossSteps
		e.loss = max(e.loss, lossOf(v.Text, number, n.kind))
	}
	if n.kind == kindFloat {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(number)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(number))
	}
	return nil
}

func (e *encoder) latin1(n *node, v *jsontree.Value) *schema.Mismatch {
	data := make([]byte, 0, len(v.Text))
	for _, r := range v.Text {
		if r > math.MaxUint8 {
			return schema.Mismatchf("bytes are written as the characters U+0000 to U+00FF, found %q", r)
		}
		data = append(data, byte(r))
	}
	return e.bytes(n, data)
}

func (e *encoder) bytes(n *node, data []byte) *schema.Mismatch {
	if n.kind == kindBytes {
		e.count(len(data))
	} else if len(data) != n.size {
		return schema.Mismatchf("%v has %d bytes, not %d", n, n.size, len(data))
	}
	e.out = append(e.out, data...)
	return nil
}

func (e *encoder) record(n *node, v *jsontree.Value, depth int) *schema.Mismatch {
	for _, member := range v.Children {
		e.steps += len(member.Key) / bytesPerStep
		if _, known := n.index[member.Key]; !known && !e.inDefault {
			return schema.Mismatchf("%v has no such field", n).Under(member.Key)
		}
	}
	for _, f := range n.fields {
		if err := e.field(f, v.Get(f.name), depth); err != nil {
			return err.Under(f.name)
		}
	}
	return nil
}

func (e *encoder) field(f *field, v *jsontree.Value, depth int) *schema.Mismatch {
	if v != nil {
		return e.value(f.typ, v, depth)
	}
	if f.defaultValue == nil {
		return schema.Mismatchf("the field is missing, and has no default")
	}
	outer := e.inDefault
	e.inDefault = true
	err := e.value(f.typ, f.defaultValue, depth)
	e.inDefault = outer
	if err != nil {
		return schema.Mismatchf("the field is missing, and its default is not a valid %v", f.typ)
	}
	return nil
}

func (e *encoder) collection(n *node, v *jsontree.Value, depth int) *schema.Mismatch {
	if len(v.Children) > 0 {
		e.count(len(v.Children))
	}
	for i, item := range v.Children {
		if n.kind == kindMap {
			e.text(item.Key)
		}
		if err := e.value(n.element, item, depth); err != nil {
			return err.Under(cmp.Or(item.Key, indexSegment(i)))
		}
	}
	e.count(0)
	return nil
}
