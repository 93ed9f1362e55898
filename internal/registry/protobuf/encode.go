package protobuf

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

type encoder struct {
	types typeTable
	out   []byte
	depth int
	steps int
}

// Encode reads Protobuf's standard JSON, with either spelling of field names. As Google's serializers do, it
// writes fields by number and leaves out implicit zeros, so that a key goes to the same partition as theirs.
func (s *parsed) Encode(dst, value []byte, messageName string) ([]byte, error) {
	if len(value) > maxValueSize {
		return dst, limitError(maxValueSize, "bytes of JSON")
	}
	found, err := s.findMessage(messageName)
	if err != nil {
		return dst, err
	}
	tree, err := jsontree.Parse(string(value))
	if err != nil {
		return dst, err
	}
	e := encoder{types: s.types(), out: appendIndexPath(dst, found.path)}
	if err := e.message(e.types[found.descriptor.FullName()], tree); err != nil {
		return dst, err
	}
	return e.out, nil
}

func expected(what string, v *jsontree.Value) *schema.Mismatch {
	switch v.Kind {
	case jsontree.String:
		return schema.Mismatchf("expected %s, but found %.50q", what, v.Text)
	case jsontree.Number:
		return schema.Mismatchf("expected %s, but found %.50s", what, v.Text)
	}
	return schema.Mismatchf("expected %s, but found %v", what, v.Kind)
}

func (e *encoder) message(m *message, v *jsontree.Value) *schema.Mismatch {
	e.depth++
	defer func() { e.depth-- }()
	e.steps += len(m.fields)
	switch {
	case e.depth > maxDepth:
		return overLimit(maxDepth, "levels of messages")
	case e.steps > maxSteps:
		return overLimit(maxSteps, "steps")
	case m.form != objectForm:
		return e.wellKnown(m, v)
	}
	return e.object(m, v)
}

func (e *encoder) object(m *message, v *jsontree.Value) *schema.Mismatch {
	if v.Kind != jsontree.Object {
		return expected("an object", v)
	}
	values := make([]*jsontree.Value, len(m.fields))
	chosen := map[protoreflect.OneofDescriptor]*field{}
	for _, member := range v.Children {
		f := m.byName[member.Key]
		switch {
		case f == nil:
			return schema.Mismatchf("%s has no field %.100q", m.descriptor.FullName(), member.Key)
		case member.Kind == jsontree.Null && !f.canHoldNull():
			continue
		case values[f.index] != nil:
			return schema.Mismatchf("the field %s is given twice", f.name)
		case chosen[f.oneof] != nil:
			return schema.Mismatchf("%s and %s are in the same oneof", chosen[f.oneof].name, f.name)
		case f.oneof != nil:
			chosen[f.oneof] = f
		}
		values[f.index] = member
	}
	for i, f := range m.fields {
		if values[i] == nil && f.isRequired {
			return schema.Mismatchf("the required field %s is missing", f.name)
		}
		if values[i] == nil {
			continue
		}
		start := len(e.out)
		if err := e.field(f, values[i]); err != nil {
			return err.Under(f.name)
		}
		if f.number == 0 && len(e.out) > start { // Only a stored schema can have it.
			return schema.Mismatchf("the field %s has the number 0, which no record can hold", f.name)
		}
	}
	return nil
}

func (e *encoder) field(f *field, v *jsontree.Value) *schema.Mismatch {
	switch {
	case f.isMap:
		return e.entries(f, v)
	case f.isRepeated:
		return e.list(f, v)
	}
	start := len(e.out)
	if err := e.tagged(f, v); err != nil {
		return err
	}
	value := e.out[start+protowire.SizeTag(f.number):]
	isZero := !slices.ContainsFunc(value, func(b byte) bool { return b != 0 })
	if isZero && !f.hasPresence {
		e.out = e.out[:start]
	}
	return nil
}

// begin starts a length-delimited field. end inserts the length once it is known.
func (e *encoder) begin(f *field) (start int) {
	e.out = protowire.AppendTag(e.out, f.number, protowire.BytesType)
	return len(e.out)
}

func (e *encoder) end(start int) {
	var buffer [binary.MaxVarintLen64]byte
	e.out = slices.Insert(e.out, start, protowire.AppendVarint(buffer[:0], uint64(len(e.out)-start))...)
}

func (e *encoder) list(f *field, v *jsontree.Value) *schema.Mismatch {
	if v.Kind != jsontree.Array {
		return expected("an array", v)
	}
	write := e.tagged
	if f.isPacked && len(v.Children) > 0 {
		write = e.number
		start := e.begin(f)
		defer e.end(start)
	}
	for i, element := range v.Children {
		if err := write(f, element); err != nil {
			return err.Under(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

func (e *encoder) entries(f *field, v *jsontree.Value) *schema.Mismatch {
	if v.Kind != jsontree.Object {
		return expected("an object", v)
	}
	keyField, valueField := f.message.fields[0], f.message.fields[1]
	for _, member := range v.Children {
		key := &jsontree.Value{Kind: jsontree.String, Text: member.Key}
		if keyField.kind == protoreflect.BoolKind && (key.Text == "true" || key.Text == "false") {
			key.Kind = jsontree.Boolean
		}
		start := e.begin(f)
		if err := e.tagged(keyField, key); err != nil {
			return err
		}
		if err := e.tagged(valueField, member); err != nil {
			return err.Under(member.Key)
		}
		e.end(start)
	}
	return nil
}

// tagged writes a tag and one value.
func (e *encoder) tagged(f *field, v *jsontree.Value) (err *schema.Mismatch) {
	e.out = protowire.AppendTag(e.out, f.number, f.wireType)
	switch f.kind {
	case protoreflect.GroupKind:
		err = e.message(f.message, v)
		e.out = protowire.AppendTag(e.out, f.number, protowire.EndGroupType)
	case protoreflect.MessageKind:
		start := len(e.out)
		err = e.message(f.message, v)
		e.end(start)
	case protoreflect.StringKind:
		if v.Kind != jsontree.String {
			return expected("a string", v)
		}
		e.out = protowire.AppendString(e.out, v.Text)
	case protoreflect.BytesKind:
		data, ok := decodeBase64(v.Text)
		if v.Kind != jsontree.String || !ok {
			return expected("a base64 string", v)
		}
		e.out = protowire.AppendBytes(e.out, data)
	default:
		err = e.number(f, v)
	}
	return err
}

// number writes a number, a boolean or an enum value without a tag.
func (e *encoder) number(f *field, v *jsontree.Value) *schema.Mismatch {
	bits, ok := wireBits(f, v)
	switch {
	case !ok:
		return expected("a value of type "+f.typeName(), v)
	case f.wireType == protowire.Fixed32Type:
		e.out = protowire.AppendFixed32(e.out, uint32(bits))
	case f.wireType == protowire.Fixed64Type:
		e.out = protowire.AppendFixed64(e.out, bits)
	default:
		e.out = protowire.AppendVarint(e.out, bits)
	}
	return nil
}

func wireBits(f *field, v *jsontree.Value) (bits uint64, ok bool) {
	switch {
	case f.kind == protoreflect.BoolKind:
		return protowire.EncodeBool(v.Text == "true"), v.Kind == jsontree.Boolean
	case v.Kind == jsontree.Null:
		return 0, f.enum != nil && f.enum.isNull
	case f.enum != nil && v.Kind == jsontree.String:
		number, ok := f.enum.numbers[v.Text]
		return uint64(number), ok
	case f.kind == protoreflect.FloatKind:
		number, ok := parseFloat(v.Text, 32)
		return uint64(math.Float32bits(float32(number))), ok
	case f.kind == protoreflect.DoubleKind:
		number, ok := parseFloat(v.Text, 64)
		return math.Float64bits(number), ok
	case f.isUnsigned():
		number, err := strconv.ParseUint(plainInteger(v.Text), 10, f.bits())
		return number, err == nil
	}
	number, err := strconv.ParseInt(plainInteger(v.Text), 10, f.bits())
	if f.kind == protoreflect.Sint32Kind || f.kind == protoreflect.Sint64Kind {
		return protowire.EncodeZigZag(number), err == nil
	}
	return uint64(number), err == nil
}

// parseFloat refuses an integer that would become another one, and a number that would become zero. Any other
// number takes the nearest value, since few decimal fractions have an exact one.
func parseFloat(text string, bits int) (number float64, ok bool) {
	number, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return 0, false
	}
	if number == 0 {
		digits, _, _ := strings.Cut(strings.ToLower(text), "e")
		return number, !strings.ContainsAny(digits, "123456789")
	}
	digits := strings.TrimLeft(text, "+-0")
	if strings.Trim(digits, "0123456789") != "" {
		return number, true
	}
	exact := strconv.FormatFloat(math.Abs(number), 'f', 0, bits)
	asDecoded := strconv.FormatFloat(math.Abs(number), 'f', -1, bits)
	return number, digits == exact || digits == asDecoded
}

// plainInteger respells an integer such as 1e3 or 1.0. It returns any other text unchanged.
func plainInteger(text string) string {
	const maxLength = 100
	isDecimal := strings.ContainsAny(text, ".eE") && strings.Trim(text, "0123456789+-.eE") == ""
	if !isDecimal || len(text) > maxLength || jsontree.HasHugeExponent(text) {
		return text
	}
	if number, ok := new(big.Rat).SetString(text); ok && number.IsInt() {
		return number.RatString()
	}
	return text
}
