package protobuf

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/descriptorpb"
)

type (
	fileProto    = descriptorpb.FileDescriptorProto
	rawOption    = descriptorpb.UninterpretedOption
	rawName      = descriptorpb.UninterpretedOption_NamePart
	messageProto = descriptorpb.DescriptorProto
	fieldProto   = descriptorpb.FieldDescriptorProto
)

// scope prints the declarations in a message or a file.
//
// Records name their message by its position among the nested types. A map or a group takes such a position
// too, at the place of its field. So fields, extensions and messages are interleaved to keep the positions.
type scope struct {
	*printer
	prefix     string                        // the scope's full name, with a dot at both ends
	typeOf     map[*fieldProto]*messageProto // the type that a map or group declares
	declaredBy map[*messageProto]*fieldProto // the reverse
	types      []*messageProto               // those whose positions are still to be filled
	extensions []*fieldProto                 // those still to be printed
}

func (p *printer) messageBody(fullName string, m *messageProto) {
	p.optionStatements(m.Options)
	highest := int32(protowire.MaxValidNumber)
	if m.GetOptions().GetMessageSetWireFormat() {
		highest = math.MaxInt32 - 1
	}
	reservedStart := (*descriptorpb.DescriptorProto_ReservedRange).GetStart
	for _, r := range sortedIf(p.normalize, m.ReservedRange, reservedStart) {
		p.line("reserved %s;", formatRange(r.GetStart(), r.GetEnd()-1, highest))
	}
	p.reservedNames(m.ReservedName)
	extensionStart := (*descriptorpb.DescriptorProto_ExtensionRange).GetStart
	for _, r := range sortedIf(p.normalize, m.ExtensionRange, extensionStart) {
		numbers := formatRange(r.GetStart(), r.GetEnd()-1, highest)
		p.line("extensions %s%s;", numbers, inBrackets(p.options(r.Options)))
	}
	p.gap()
	p.declarations(fullName, m)
}

func (p *printer) declarations(fullName string, m *messageProto) {
	s := &scope{printer: p, prefix: fullName + ".", types: m.NestedType, extensions: m.Extension}
	s.matchTypes(m)
	// Maps may trade positions, because no record names one. Groups may not.
	maySort := p.normalize && !slices.ContainsFunc(m.Field, p.isGroup)
	fields := sortedIf(maySort, m.Field, (*fieldProto).GetNumber)
	members := map[int32][]*fieldProto{}
	for _, f := range fields {
		if isInOneof(f) {
			members[f.GetOneofIndex()] = append(members[f.GetOneofIndex()], f)
		}
	}
	for _, f := range fields {
		switch i := f.GetOneofIndex(); {
		case !isInOneof(f):
			s.takePosition(f)
			s.field(f)
		case i < 0 || int(i) >= len(m.OneofDecl):
			p.failf("field %q is in a oneof that does not exist", f.GetName())
		case members[i][0] == f:
			s.oneof(m.OneofDecl[i], members[i])
		}
	}
	s.typesBeforeNextField()
	for _, enum := range m.EnumType {
		p.enum(enum)
	}
	s.extend(len(s.extensions))
}

func isInOneof(f *fieldProto) bool { return f.OneofIndex != nil && !f.GetProto3Optional() }

func isRepeated(f *fieldProto) bool {
	return f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED
}

func (p *printer) isGroup(f *fieldProto) bool {
	return p.syntax != editions && isGroupType(f)
}

// matchTypes pairs each map and group with its nested type.
func (s *scope) matchTypes(m *messageProto) {
	s.typeOf, s.declaredBy = map[*fieldProto]*messageProto{}, map[*messageProto]*fieldProto{}
	byName := map[string]*messageProto{}
	for _, nested := range m.NestedType {
		byName[nested.GetName()] = nested
	}
	for _, f := range slices.Concat(m.Field, m.Extension) {
		nested := byName[strings.TrimPrefix(f.GetTypeName(), s.prefix)]
		isFree := nested != nil && s.declaredBy[nested] == nil
		switch {
		case isFree && (s.isGroup(f) || s.isMap(f, nested)):
			s.typeOf[f], s.declaredBy[nested] = nested, f
		case s.isGroup(f):
			s.failf("group %q has no message of its own", f.GetName())
		}
	}
}

// isMap reports whether a field is printed as map<K, V>.
func (p *printer) isMap(f *fieldProto, entry *messageProto) bool {
	if p.spellsEntries && isSpelledOut(entry) {
		return false
	}
	isPair := len(entry.Field) == 2 && entry.Field[0].GetNumber() == 1 && entry.Field[1].GetNumber() == 2
	return isPair && isRepeated(f) && entry.GetOptions().GetMapEntry()
}

// takePosition prints the types that must come before a field, if the field declares one itself.
func (s *scope) takePosition(f *fieldProto) {
	if s.typeOf[f] != nil && f.Extendee == nil {
		s.typesBeforeNextField()
		s.types = s.types[1:]
	}
}

// typesBeforeNextField prints nested types up to the next position that belongs to a field.
func (s *scope) typesBeforeNextField() {
	for ; len(s.types) > 0; s.types = s.types[1:] {
		nested := s.types[0]
		switch f := s.declaredBy[nested]; {
		case f == nil:
			s.open("message " + s.name(nested.GetName()))
			s.messageBody(s.prefix+nested.GetName(), nested)
			s.close()
		case f.Extendee != nil:
			s.extend(slices.Index(s.extensions, f) + 1)
		default:
			return
		}
	}
}

// extend prints the next count extensions.
func (s *scope) extend(count int) {
	for i, f := range s.extensions[:count] {
		if i == 0 || f.GetExtendee() != s.extensions[i-1].GetExtendee() {
			s.open("extend " + s.fullName(f.GetExtendee()))
		}
		s.field(f)
		if i == count-1 || f.GetExtendee() != s.extensions[i+1].GetExtendee() {
			s.close()
		}
	}
	s.extensions = s.extensions[count:]
}

func (s *scope) oneof(oneof *descriptorpb.OneofDescriptorProto, members []*fieldProto) {
	for _, f := range members {
		s.takePosition(f)
	}
	s.open("oneof " + s.name(oneof.GetName()))
	s.optionStatements(oneof.Options)
	for _, f := range members {
		s.field(f)
	}
	s.close()
}

func (s *scope) field(f *fieldProto) {
	tail := fmt.Sprintf("= %d%s", f.GetNumber(), inBrackets(s.fieldOptions(f)))
	switch nested := s.typeOf[f]; {
	case nested == nil:
		s.line("%s%s %s %s;", s.label(f), s.typeName(f), s.name(f.GetName()), tail)
	case s.isGroup(f):
		s.open(fmt.Sprintf("%sgroup %s %s", s.label(f), s.name(nested.GetName()), tail))
		s.messageBody(s.prefix+nested.GetName(), nested)
		s.close()
	default:
		key, value := s.typeName(nested.Field[0]), s.typeName(nested.Field[1])
		s.line("map<%s, %s> %s %s;", key, value, s.name(f.GetName()), tail)
	}
}

func (p *printer) label(f *fieldProto) string {
	switch {
	case isRepeated(f):
		return "repeated "
	case isInOneof(f) || p.syntax == editions:
		return ""
	case f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED:
		return "required "
	case p.syntax == proto2 || f.GetProto3Optional():
		return "optional "
	}
	return ""
}

func (p *printer) typeName(f *fieldProto) string {
	if f.GetTypeName() != "" || f.Type == nil {
		return p.fullName(f.GetTypeName())
	}
	return strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_"))
}
