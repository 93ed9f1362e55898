package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	maxReasons = 20
	pairSteps  = 100 // for a pair of messages, which stays in memory
)

// CheckReads pairs messages by name and fields by number. It covers each message of the writer's file and the
// imported messages that these use. Those may move to another package.
func (s *parsed) CheckReads(writer schema.Schema) ([]string, error) {
	w, ok := writer.(*parsed)
	if !ok {
		return []string{"the reader's schema is Protobuf, but the writer's is not"}, nil
	}
	c := comparison{isQueued: map[messagePair]bool{}}
	readerFile, writerFile := wrappedFile(s.file), wrappedFile(w.file)
	if readerFile.Package() != writerFile.Package() {
		c.addf("the reader's package is %q, but the writer's is %q", readerFile.Package(), writerFile.Package())
		return c.reasons, nil
	}
	c.enqueueAll(writerFile.Messages())
	ownMessages, steps := len(c.queue), 0
	for i := 0; i < len(c.queue); i++ {
		name := c.queue[i].reader
		reader, writer := s.types()[name], w.types()[c.queue[i].writer]
		// An index path cannot name a message that has moved to an import.
		if reader == nil || i < ownMessages && readerFile.FindDescriptorByName(name) == nil {
			c.addf("%s: the reader lacks this message", name)
			continue
		}
		steps += len(reader.fields) + len(writer.fields)
		if steps+pairSteps*len(c.queue) > maxSteps {
			return nil, limitError(maxSteps, "steps")
		}
		c.compareFields(reader, writer)
		c.compareOneofs(reader, writer)
	}
	return c.reasons, nil
}

type messagePair struct{ reader, writer protoreflect.FullName }

type comparison struct {
	queue    []messagePair
	isQueued map[messagePair]bool
	reasons  []string
}

func (c *comparison) addf(format string, args ...any) {
	if len(c.reasons) < maxReasons {
		c.reasons = append(c.reasons, fmt.Sprintf(format, args...))
	}
}

func (c *comparison) enqueue(reader, writer protoreflect.MessageDescriptor) {
	pair := messagePair{reader.FullName(), writer.FullName()}
	if !c.isQueued[pair] && !writer.IsMapEntry() {
		c.isQueued[pair] = true
		c.queue = append(c.queue, pair)
	}
}

func (c *comparison) enqueueAll(messages protoreflect.MessageDescriptors) {
	for i := range messages.Len() {
		c.enqueue(messages.Get(i), messages.Get(i))
		c.enqueueAll(messages.Get(i).Messages())
	}
}

func (c *comparison) compareFields(reader, writer *message) {
	for _, r := range reader.fields {
		if r.isRequired && writer.byNumber[r.number] == nil {
			c.addf("%v: the reader requires it, but the writer lacks it", r)
		}
	}
	for _, w := range writer.fields {
		switch r := reader.byNumber[w.number]; {
		case r == nil && w.isRequired:
			c.addf("%v: the writer requires it, but the reader lacks it", w)
		case r == nil:
		case !c.haveSameType(r, w):
			c.addf("%v: the reader's type %s cannot read the writer's type %s", r, r.typeName(), w.typeName())
		case r.isNumeric() && r.label() != "" && w.label() != "" && r.label() != w.label():
			c.addf("%v: it is %s for the reader, but %s for the writer", r, r.label(), w.label())
		}
	}
}

// haveSameType compares messages by name, and queues them to compare their fields.
func (c *comparison) haveSameType(r, w *field) bool {
	switch {
	case r.isMap != w.isMap || encodingOf(r.kind) != encodingOf(w.kind):
		return false
	case r.message == nil:
		return true
	case r.isMap:
		return c.haveSameType(r.message.fields[0], w.message.fields[0]) &&
			c.haveSameType(r.message.fields[1], w.message.fields[1])
	case r.message.descriptor.FullName() != w.message.descriptor.FullName() &&
		r.message.nameInPackage() != w.message.nameInPackage():
		return false
	}
	c.enqueue(r.message.descriptor, w.message.descriptor)
	return true
}

func (m *message) nameInPackage() string {
	return strings.TrimPrefix(string(m.descriptor.FullName()), string(m.descriptor.ParentFile().Package())+".")
}

// encodingOf returns one kind for all those that can read each other.
func encodingOf(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind,
		protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	}
	return kind
}

func (c *comparison) compareOneofs(reader, writer *message) {
	// For each of the reader's oneofs, the writer's side of the first member that both have, or nil.
	firstShared := map[protoreflect.Name]*field{}
	for _, r := range reader.fields {
		if r.oneof == nil {
			continue
		}
		w, first := writer.byNumber[r.number], firstShared[r.oneof.Name()]
		if first == nil {
			firstShared[r.oneof.Name()] = w
		} else if w != nil && (w.oneof == nil || w.oneof != first.oneof) {
			c.addf("%v: the writer can set it together with %s, but the reader has both in the oneof %s",
				r, first.name, r.oneof.Name())
		}
	}
	keepsMember := map[protoreflect.OneofDescriptor]bool{} // The oneof lives on, perhaps under another name.
	for _, w := range writer.fields {
		if r := reader.byNumber[w.number]; r != nil && r.oneof != nil {
			keepsMember[w.oneof] = true
		}
	}
	for _, w := range writer.fields {
		if w.oneof == nil {
			continue
		}
		r := reader.byNumber[w.number]
		_, keepsName := firstShared[w.oneof.Name()]
		if r == nil && (keepsName || keepsMember[w.oneof]) {
			c.addf("%v: it is in the writer's oneof %s, but not in the reader's", w, w.oneof.Name())
		}
	}
}

func (f *field) String() string {
	return fmt.Sprintf("%s (field %d)", f.descriptor.FullName(), f.number)
}

// label returns the keyword before the field's type, or "".
func (f *field) label() string {
	if f.isRepeated || f.isRequired || f.descriptor.HasOptionalKeyword() {
		return f.descriptor.Cardinality().String()
	}
	return ""
}

func (f *field) typeName() string {
	switch {
	case f.isMap:
		return fmt.Sprintf("map<%s, %s>", f.message.fields[0].typeName(), f.message.fields[1].typeName())
	case f.kind == protoreflect.GroupKind:
		return "group " + string(f.message.descriptor.FullName())
	case f.message != nil:
		return string(f.message.descriptor.FullName())
	case f.enum != nil:
		return string(f.descriptor.Enum().FullName())
	}
	return f.kind.String()
}
