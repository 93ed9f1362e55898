package protobuf

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// typeTable holds the messages of a schema and its imports. It copies what each record needs from the
// descriptors, whose methods search lists and resolve the features of editions on every call.
type typeTable map[protoreflect.FullName]*message

type message struct {
	descriptor protoreflect.MessageDescriptor
	form       form
	fields     []*field // sorted by number, including extensions
	byNumber   map[protowire.Number]*field
	byName     map[string]*field // by .proto name and by JSON name
}

type field struct {
	descriptor protoreflect.FieldDescriptor
	name       string // an extension has its full name in brackets
	key        string // "name":
	number     protowire.Number
	index      int32 // in message.fields
	kind       protoreflect.Kind
	wireType   protowire.Type // of one element
	message    *message       // of a message, a group or a map's entry
	enum       *enum
	oneof      protoreflect.OneofDescriptor // nil for the oneof that `optional` implies

	isRepeated, isMap, isPacked, isRequired, hasPresence bool
}

type enum struct {
	names   map[int32]string
	numbers map[string]int32
	isNull  bool // google.protobuf.NullValue
}

func newTypeTable(file protoreflect.FileDescriptor) typeTable {
	types := typeTable{}
	enums := map[protoreflect.FullName]*enum{}
	var fields []protoreflect.FieldDescriptor
	visitDeclarations(file, map[string]bool{}, func(declaration protoreflect.Descriptor) {
		switch d := declaration.(type) {
		case protoreflect.MessageDescriptor:
			types[d.FullName()] = &message{
				descriptor: d, form: formOf(d), byNumber: map[protowire.Number]*field{}, byName: map[string]*field{},
			}
		case protoreflect.EnumDescriptor:
			enums[d.FullName()] = newEnum(d)
		case protoreflect.FieldDescriptor:
			fields = append(fields, d)
		}
	})
	for _, d := range sortedIf(true, fields, protoreflect.FieldDescriptor.Number) {
		f := newField(d)
		if d.Message() != nil {
			f.message = types[d.Message().FullName()]
		}
		if d.Enum() != nil {
			f.enum = enums[d.Enum().FullName()]
		}
		types[d.ContainingMessage().FullName()].add(f)
	}
	return types
}

func newEnum(d protoreflect.EnumDescriptor) *enum {
	e := &enum{names: map[int32]string{}, numbers: map[string]int32{}}
	e.isNull = d.FullName() == "google.protobuf.NullValue"
	for i := d.Values().Len() - 1; i >= 0; i-- { // The first of several aliases names the number.
		value := d.Values().Get(i)
		e.names[int32(value.Number())] = string(value.Name())
		e.numbers[string(value.Name())] = int32(value.Number())
	}
	return e
}

func newField(d protoreflect.FieldDescriptor) *field {
	f := &field{
		descriptor: d, name: string(d.Name()), number: d.Number(), kind: d.Kind(), wireType: wireTypeOf(d.Kind()),
		isRepeated: d.Cardinality() == protoreflect.Repeated, isRequired: d.Cardinality() == protoreflect.Required,
		isMap: d.IsMap(), isPacked: d.IsPacked(), hasPresence: d.HasPresence(),
	}
	if d.IsExtension() {
		f.name = "[" + string(d.FullName()) + "]"
	}
	f.key = `"` + f.name + `":`
	if oneof := d.ContainingOneof(); oneof != nil && !d.HasOptionalKeyword() {
		f.oneof = oneof
	}
	return f
}

func (m *message) add(f *field) {
	f.index = int32(len(m.fields))
	m.fields = append(m.fields, f)
	m.byNumber[f.number] = f
	m.byName[f.name] = f
	if alias := f.descriptor.JSONName(); m.byName[alias] == nil {
		m.byName[alias] = f
	}
}

// field returns the field with a number, or nil. Most messages count from 1 without gaps.
func (m *message) field(number protowire.Number) *field {
	if i := int(number) - 1; i < len(m.fields) && m.fields[i].number == number {
		return m.fields[i]
	}
	return m.byNumber[number]
}

// isNumeric reports whether a list of the field's type can be packed.
func (f *field) isNumeric() bool { return f.wireType != protowire.BytesType && f.message == nil }

func (f *field) isUnsigned() bool {
	return slices.Contains([]protoreflect.Kind{
		protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind,
	}, f.kind)
}

// bits returns the width of a number.
func (f *field) bits() int {
	isLongVarint := f.kind == protoreflect.Int64Kind || f.kind == protoreflect.Uint64Kind ||
		f.kind == protoreflect.Sint64Kind
	if isLongVarint || f.wireType == protowire.Fixed64Type {
		return 64
	}
	return 32
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}
