package protobuf

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A payload starts with the index path of its message: a count, and then the message's position at each level
// of nesting, all as zigzag varints. The count 0 is short for the path [0]. A group takes a position, as in a
// descriptor, although Java's clients do not count it.

var (
	errIndexPath = errors.New("the index path names no message of the schema")
	errNoMessage = errors.New("the schema has no message")
)

// position is a message that records can name, or the file around them.
type position struct {
	descriptor protoreflect.MessageDescriptor // nil for the file
	path       []int                          // the one that Encode writes
	nested     []*position                    // by index; nil where an index names no message
}

func newPositions(file *fileProto, types typeTable) *position {
	root := &position{}
	root.addNested(protoreflect.FullName(file.GetPackage()), file.MessageType, types)
	return root
}

// addNested gives each message its index in all. Some serializers do not count entry types, which shows when
// they name the position of one. So that position leads to the message that they mean.
func (p *position) addNested(scope protoreflect.FullName, all []*messageProto, types typeTable) {
	written, _ := splitTypes(all, isImplied)
	if isAmbiguous(all, written) {
		written = all
	}
	var messages []*position
	byType := map[*messageProto]*position{}
	for i, m := range written {
		if isEntry(m) {
			continue
		}
		name := scope.Append(protoreflect.Name(m.GetName()))
		child := &position{descriptor: types[name].descriptor, path: slices.Concat(p.path, []int{i})}
		child.addNested(name, m.NestedType, types)
		byType[m], messages = child, append(messages, child)
	}
	for i, m := range all {
		child := byType[m]
		if child == nil && i < len(messages) {
			child = messages[i]
		}
		p.nested = append(p.nested, child)
	}
}

// find returns the message with a full name, or nil.
func (p *position) find(name string) *position {
	for _, child := range p.nested {
		if child == nil {
			continue
		}
		switch rest, ok := strings.CutPrefix(name, string(child.descriptor.FullName())); {
		case ok && rest == "":
			return child
		case ok && rest[0] == '.':
			return child.find(name)
		}
	}
	return nil
}

// wrappedFile returns the file whose messages records name. A file with no types and one public import stands
// for that import.
func wrappedFile(file linker.Result) linker.Result {
	d := file.FileDescriptorProto()
	if len(d.MessageType)+len(d.EnumType) > 0 || len(d.PublicDependency) != 1 {
		return file
	}
	if imported, ok := file.FindImportByPath(d.Dependency[d.PublicDependency[0]]).(linker.Result); ok {
		return wrappedFile(imported)
	}
	return file
}

// splitPayload returns a payload's message type and its fields. KafkaJS's serializer writes no index path, so
// a payload that starts with a field instead is of the first message.
func (s *parsed) splitPayload(payload []byte) (*position, []byte, error) {
	found, fields, err := s.cutIndexPath(payload)
	if err == nil {
		return found, fields, nil
	}
	if _, _, size := protowire.ConsumeField(payload); size < 0 {
		return nil, nil, err
	}
	found, err = s.findMessage("")
	return found, payload, err
}

func (s *parsed) cutIndexPath(payload []byte) (found *position, rest []byte, err error) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 {
		return nil, nil, errIndexPath
	}
	rest = payload[n:]
	if count == 0 {
		found, err = s.findMessage("")
		return found, rest, err
	}
	found = s.records()
	for range count {
		index, n := binary.Varint(rest)
		if n <= 0 || index < 0 || index >= int64(len(found.nested)) || found.nested[index] == nil {
			return nil, nil, errIndexPath
		}
		found, rest = found.nested[index], rest[n:]
	}
	return found, rest, nil
}

func appendIndexPath(dst []byte, path []int) []byte {
	if slices.Equal(path, []int{0}) {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(path)))
	for _, index := range path {
		dst = binary.AppendVarint(dst, int64(index))
	}
	return dst
}

// findMessage finds a message of the file by its name, with or without the package. "" means the first one.
func (s *parsed) findMessage(name string) (*position, error) {
	file := s.records()
	if len(file.nested) == 0 {
		return nil, errNoMessage
	}
	first := file.nested[0]
	if name == "" {
		return first, nil
	}
	inPackage := string(first.descriptor.ParentFile().Package()) + "." + name
	if found := cmp.Or(file.find(strings.TrimPrefix(name, ".")), file.find(inPackage)); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("the schema has no message %.200q", name)
}
