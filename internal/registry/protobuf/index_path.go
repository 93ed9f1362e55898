package protobuf

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A payload starts with the index path of its message: a count, and then the message's position at each level
// of nesting, all as zigzag varints. The count 0 is short for the path [0].

var (
	errIndexPath = errors.New("the index path names no message of the schema")
	errNoMessage = errors.New("the schema has no message")
)

// splitPayload returns a payload's message type and its fields. KafkaJS's serializer writes no index path, so
// a payload that starts with a field instead is of the first message.
func (s *parsed) splitPayload(payload []byte) (protoreflect.MessageDescriptor, []byte, error) {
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

func (s *parsed) cutIndexPath(payload []byte) (found protoreflect.MessageDescriptor, rest []byte, err error) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 {
		return nil, nil, errIndexPath
	}
	rest = payload[n:]
	if count == 0 {
		found, err = s.findMessage("")
		return found, rest, err
	}
	candidates := s.file.Messages()
	for range count {
		index, n := binary.Varint(rest)
		if n <= 0 || index < 0 || index >= int64(candidates.Len()) {
			return nil, nil, errIndexPath
		}
		if found = messageAt(candidates, int(index)); found == nil {
			return nil, nil, errIndexPath
		}
		candidates, rest = found.Messages(), rest[n:]
	}
	return found, rest, nil
}

// messageAt returns the message at a position, or nil. Some serializers do not count the entry types of maps,
// which shows when the position is that of such a type.
func messageAt(messages protoreflect.MessageDescriptors, index int) protoreflect.MessageDescriptor {
	if m := messages.Get(index); !m.IsMapEntry() {
		return m
	}
	for i := range messages.Len() {
		if messages.Get(i).IsMapEntry() {
			index++
		} else if i == index {
			return messages.Get(i)
		}
	}
	return nil
}

func appendIndexPath(dst []byte, m protoreflect.Descriptor) []byte {
	var path []int
	for ; m.Parent() != nil; m = m.Parent() {
		path = append(path, m.Index())
	}
	if slices.Equal(path, []int{0}) {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(path)))
	for _, index := range slices.Backward(path) {
		dst = binary.AppendVarint(dst, int64(index))
	}
	return dst
}

// findMessage finds a message of the file by its name, with or without the package. "" means the first one.
func (s *parsed) findMessage(name string) (protoreflect.MessageDescriptor, error) {
	if s.file.Messages().Len() == 0 {
		return nil, errNoMessage
	}
	if name == "" {
		return s.file.Messages().Get(0), nil
	}
	for _, fullName := range []string{strings.TrimPrefix(name, "."), string(s.file.Package()) + "." + name} {
		m, ok := s.file.FindDescriptorByName(protoreflect.FullName(fullName)).(protoreflect.MessageDescriptor)
		if ok && !m.IsMapEntry() {
			return m, nil
		}
	}
	return nil, fmt.Errorf("the schema has no message %.200q", name)
}
