package avro

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/mismatch"
	"github.com/kalda/kalda/internal/registry/schema"
)

// The costs of encoding, beyond one step for each value.
const (
	bytesPerStep   = 32
	bigNumberSteps = 20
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
}

func expected(what any, v *jsontree.Value) *mismatch.Error {
	switch v.Kind {
	case jsontree.String:
		return mismatch.New("expected %.300v, found %.50q", what, v.Text)
	case jsontree.Array, jsontree.Object:
		return mismatch.New("expected %.300v, found %v", what, v.Kind)
	}
	return mismatch.New("expected %.300v, found %.50s", what, v.Text)
}

func (e *encoder) value(n *node, v *jsontree.Value, depth int) *mismatch.Error {
	if len(e.out) > e.maxOut {
		e.err = fmt.Errorf("%w: more than %d bytes", schema.ErrLimit, maxValueSize)
	}
	switch {
	case !e.spend(1+len(v.Children)+(len(v.Key)+len(v.Text))/bytesPerStep, depth):
		return mismatch.New("%w", e.err)
	case n.logical != nil && !e.inDefault:
		return n.logical.encode(e, n, v)
	case n.kind == kindUnion:
		return e.union(n, v, depth+1)
	case n.kind == kindFloat || n.kind == kindDouble:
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
			return mismatch.New("%.50q is not a symbol of %v", v.Text, n)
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

func (e *encoder) integer(n *node, v *jsontree.Value) *mismatch.Error {
	number, err := strconv.ParseInt(v.Text, 10, n.kind.bits())
	if err != nil {
		return expected(n, v)
	}
	e.out = binary.AppendVarint(e.out, number)
	return nil
}

func (e *encoder) float(n *node, v *jsontree.Value) *mismatch.Error {
	if v.Kind != jsontree.Number && !isNonFinite(v.Text) {
		return expected(n, v)
	}
	number, err := strconv.ParseFloat(v.Text, n.kind.bits())
	if err != nil && !e.inDefault {
		return mismatch.New("%.50s is too large for a %v", v.Text, n)
	}
	if n.kind == kindFloat {
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(number)))
	} else {
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(number))
	}
	return nil
}

func (e *encoder) latin1(n *node, v *jsontree.Value) *mismatch.Error {
	data := make([]byte, 0, len(v.Text))
	for _, r := range v.Text {
		if r > math.MaxUint8 {
			return mismatch.New("bytes are written as the characters U+0000 to U+00FF, found %q", r)
		}
		data = append(data, byte(r))
	}
	return e.bytes(n, data)
}

func (e *encoder) bytes(n *node, data []byte) *mismatch.Error {
	if n.kind == kindBytes {
		e.count(len(data))
	} else if len(data) != n.size {
		return mismatch.New("%v has %d bytes, not %d", n, n.size, len(data))
	}
	e.out = append(e.out, data...)
	return nil
}

func (e *encoder) record(n *node, v *jsontree.Value, depth int) *mismatch.Error {
	for _, member := range v.Children {
		e.steps += len(member.Key) / bytesPerStep
		if _, known := n.index[member.Key]; !known && !e.inDefault {
			return mismatch.New("%v has no such field", n).Under(member.Key)
		}
	}
	for _, f := range n.fields {
		if err := e.field(f, v.Get(f.name), depth); err != nil {
			return err.Under(f.name)
		}
	}
	return nil
}

func (e *encoder) field(f *field, v *jsontree.Value, depth int) *mismatch.Error {
	if v != nil {
		return e.value(f.typ, v, depth)
	}
	if f.defaultValue == nil {
		return mismatch.New("the field is missing, and has no default")
	}
	outer := e.inDefault
	e.inDefault = true
	err := e.value(f.typ, f.defaultValue, depth)
	e.inDefault = outer
	if err != nil {
		return mismatch.New("the field is missing, and its default is not a valid %v", f.typ)
	}
	return nil
}

func (e *encoder) collection(n *node, v *jsontree.Value, depth int) *mismatch.Error {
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

// union takes the first branch that fits, among:
//  1. the one that a wrapper names;
//  2. those whose values are usually of v's kind;
//  3. the others, for "NaN" or for a time as a number.
func (e *encoder) union(n *node, v *jsontree.Value, depth int) *mismatch.Error {
	var wrapperErr *mismatch.Error
	if v.Kind == jsontree.Object && len(v.Children) == 1 && !e.inDefault {
		if i, ok := n.index[v.Children[0].Key]; ok {
			wrapperErr = e.branch(n, i, v.Children[0], depth)
			if wrapperErr == nil {
				return nil
			}
		}
	}
	var likely []*mismatch.Error
	for _, wantUsual := range [...]bool{true, false} {
		for i, branch := range n.branches {
			if !e.spend(1, depth) {
				return mismatch.New("%w", e.err)
			}
			usual := e.inDefault || branch.jsonKind() == v.Kind
			if usual != wantUsual {
				continue
			}
			err := e.branch(n, i, v, depth)
			if err == nil {
				return nil
			}
			if usual {
				likely = append(likely, err)
			}
		}
	}
	switch {
	case wrapperErr != nil:
		return wrapperErr
	case len(likely) == 0:
		return expected(n, v)
	case len(likely) == 1:
		return likely[0]
	}
	return mismatch.New(`the value fits no branch of %.300v; write {"BRANCH": value} to learn why`, n)
}

// branch writes v as a branch of a union, or writes nothing.
func (e *encoder) branch(union *node, i int, v *jsontree.Value, depth int) *mismatch.Error {
	start := len(e.out)
	e.count(i)
	err := e.value(union.branches[i], v, depth)
	if err != nil {
		e.out = e.out[:start]
	}
	return err
}
