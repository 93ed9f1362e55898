package protobuf

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A record names its message by position, and each map has an entry type that may or may not take one. A
// descriptor lists that type among the nested messages. Confluent's Java clients count only the messages that
// a text spells out: an entry type with `option map_entry = true` counts, and map<K, V> does not.
//
// These rules keep the positions that the sender of a schema uses:
//
//  1. An entry type that was spelled out stays so.
//  2. The entry type of a descriptor is spelled out if a message follows it.
//  3. Where a position would name one message with map<K, V> counted and another without, the maps' entry
//     types move behind the messages. Both ways of counting then agree.
//
// Kalda 0.4.0 printed every map as map<K, V>, and counted it. Rule 3 therefore spares a text that is exactly
// what it printed. Confluent's printer writes no such text, because it puts no empty line between nested
// messages.

const mapEntryOption = "map_entry"

func isMapEntryOption(option *rawOption) bool {
	name := option.Name[0]
	return !name.GetIsExtension() && name.GetNamePart() == mapEntryOption
}

// isSpelledOut reports whether m has `option map_entry = true` in the text. The option stays uninterpreted.
func isSpelledOut(m *messageProto) bool {
	return slices.ContainsFunc(m.GetOptions().GetUninterpretedOption(), func(option *rawOption) bool {
		return isMapEntryOption(option) && option.GetIdentifierValue() == "true"
	})
}

func isEntry(m *messageProto) bool { return m.GetOptions().GetMapEntry() }

// isImplied reports whether m is the entry type of a map<K, V>.
func isImplied(m *messageProto) bool { return isEntry(m) && !isSpelledOut(m) }

func forEachMessage(file *fileProto, visit func(protoreflect.FullName, *messageProto)) {
	_ = walk.DescriptorProtos(file, func(name protoreflect.FullName, declaration proto.Message) error {
		if m, ok := declaration.(*messageProto); ok {
			visit(name, m)
		}
		return nil
	})
}

func forEachField(file *fileProto, visit func(*fieldProto)) {
	_ = walk.DescriptorProtos(file, func(_ protoreflect.FullName, declaration proto.Message) error {
		if f, ok := declaration.(*fieldProto); ok {
			visit(f)
		}
		return nil
	})
}

// recognizeMaps marks the spelled-out entry types of a linked file that map<K, V> could replace. Any others
// remain ordinary messages.
func recognizeMaps(file *fileProto) {
	uses := map[string]int{}
	forEachField(file, func(f *fieldProto) { uses[f.GetTypeName()]++ })
	forEachMessage(file, func(name protoreflect.FullName, m *messageProto) {
		byName := map[string]*messageProto{}
		for _, nested := range m.NestedType {
			byName[nested.GetName()] = nested
		}
		for _, f := range m.Field {
			entry := byName[strings.TrimPrefix(f.GetTypeName(), "."+string(name)+".")]
			if !isRepeated(f) || isGroupType(f) || uses[f.GetTypeName()] != 1 || !isSpelledOut(entry) {
				continue
			}
			namesake := byName[entryName(f)]
			if isKeyAndValue(entry) && (namesake == nil || namesake == entry) {
				entry.Options.MapEntry = new(true)
			}
		}
	})
}

func entryName(f *fieldProto) string { return camelCase("_"+f.GetName()) + "Entry" }

// nameEntries gives entry types the names on which Google's libraries insist. Java's clients use others, such
// as labelsEntry.
func nameEntries(file *fileProto) {
	forEachMessage(file, func(name protoreflect.FullName, m *messageProto) {
		prefix := "." + string(name) + "."
		byName := map[string]*messageProto{}
		for _, nested := range m.NestedType {
			byName[prefix+nested.GetName()] = nested
		}
		for _, f := range m.Field {
			if entry := byName[f.GetTypeName()]; isEntry(entry) {
				entry.Name = new(entryName(f))
				f.TypeName = new(prefix + entry.GetName())
			}
		}
	})
}

func isKeyAndValue(m *messageProto) bool {
	hasOnlyFields := len(m.NestedType)+len(m.EnumType)+len(m.Extension)+len(m.ExtensionRange) == 0
	if !hasOnlyFields || len(m.Field) != 2 || slices.ContainsFunc(m.Field, isRepeated) {
		return false
	}
	key, value := m.Field[0], m.Field[1]
	switch protoreflect.Kind(key.GetType()) {
	case protoreflect.FloatKind, protoreflect.DoubleKind, protoreflect.BytesKind:
		return false
	}
	return key.GetTypeName() == "" && key.GetNumber() == 1 && value.GetNumber() == 2
}

// spellOutEntries applies rule 2.
func spellOutEntries(file *fileProto) {
	option := &rawOption{
		Name:            []*rawName{{NamePart: new(mapEntryOption), IsExtension: new(false)}},
		IdentifierValue: new("true"),
	}
	forEachMessage(file, func(_ protoreflect.FullName, m *messageProto) {
		messageFollows := false
		for _, nested := range slices.Backward(m.NestedType) {
			if !isEntry(nested) {
				messageFollows = true
			} else if messageFollows {
				nested.Options.UninterpretedOption = []*rawOption{option}
			}
		}
	})
}

// moveEntriesLast applies rule 3 to the entry types that are not counted. A message with a group stays as it
// is, because no text can give a group another position.
func moveEntriesLast(file *fileProto, isUncounted func(*messageProto) bool) {
	forEachMessage(file, func(_ protoreflect.FullName, m *messageProto) {
		if slices.ContainsFunc(slices.Concat(m.Field, m.Extension), isGroupType) {
			return
		}
		if counted, entries := splitTypes(m.NestedType, isUncounted); isAmbiguous(m.NestedType, counted) {
			m.NestedType = slices.Concat(counted, entries)
		}
	})
}

func splitTypes(all []*messageProto, isUncounted func(*messageProto) bool) (counted, others []*messageProto) {
	for _, m := range all {
		if isUncounted(m) {
			others = append(others, m)
		} else {
			counted = append(counted, m)
		}
	}
	return counted, others
}

// isAmbiguous reports whether some position names different messages in the two lists. The position of an
// entry type is not in doubt, because no record is of such a type.
func isAmbiguous(all, counted []*messageProto) bool {
	mixesSpellings := slices.ContainsFunc(counted, isEntry)
	for i, m := range counted {
		if all[i] != m && (!isEntry(all[i]) || mixesSpellings) {
			return true
		}
	}
	return false
}

func isGroupType(f *fieldProto) bool {
	return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}
