package protobuf

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalda/kalda/internal/registry/mismatch"
)

// item is one occurrence of a field on the wire. The zero item is any field's zero value.
type item struct {
	field    int32 // the index in message.fields
	isPacked bool
	number   uint64
	data     []byte
}

// scan pushes a message's items on d.items, and returns them sorted by field. The caller pops them.
// Like Google's parsers, it skips unknown fields and those with an unexpected wire type.
func (d *decoder) scan(m *message, data []byte) ([]item, *mismatch.Error) {
	const bytesPerStep = 16 // Nested groups and merged messages are passed over once for each level.
	d.steps += 1 + len(m.fields) + len(data)/bytesPerStep
	if d.steps > maxSteps {
		return nil, overLimit(maxSteps, "steps")
	}
	base := len(d.items)
	isSorted, previous, oneofItems := true, int32(0), 0
	for len(data) > 0 {
		number, wireType, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 {
			return nil, mismatch.New("a field's tag is invalid")
		}
		var it item
		size := it.read(number, wireType, data[tagSize:])
		if size < 0 {
			return nil, mismatch.New("field %d is cut off or invalid", number)
		}
		data = data[tagSize+size:]
		f := m.field(number)
		if f == nil {
			continue
		}
		it.field = f.index
		it.isPacked = wireType == protowire.BytesType && f.isRepeated && f.isNumeric()
		if wireType != f.wireType && !it.isPacked {
			continue
		}
		if len(d.items) == maxOpenItems {
			return nil, overLimit(maxOpenItems, "fields and elements")
		}
		d.items = append(d.items, it)
		isSorted, previous = isSorted && previous <= f.index, f.index
		if f.oneof != nil {
			oneofItems++
		}
	}
	d.usedItems = max(d.usedItems, len(d.items))
	items := d.items[base:]
	if oneofItems > 1 {
		items = dropReplaced(m, items)
	}
	if !isSorted {
		slices.SortStableFunc(items, func(a, b item) int { return cmp.Compare(a.field, b.field) })
	}
	return items, nil
}

// read reads the value after a tag. It returns its size, which is negative if it is invalid.
func (it *item) read(number protowire.Number, wireType protowire.Type, data []byte) (size int) {
	switch wireType {
	case protowire.VarintType:
		it.number, size = protowire.ConsumeVarint(data)
	case protowire.Fixed64Type:
		it.number, size = protowire.ConsumeFixed64(data)
	case protowire.Fixed32Type:
		var value uint32
		value, size = protowire.ConsumeFixed32(data)
		it.number = uint64(value)
	case protowire.BytesType:
		it.data, size = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		it.data, size = protowire.ConsumeGroup(number, data)
	default:
		size = -1
	}
	return size
}

// dropReplaced removes each item that is followed by another member of its oneof.
func dropReplaced(m *message, items []item) []item {
	const none = -1
	wanted := map[protoreflect.OneofDescriptor]int32{}
	first := len(items)
	for _, it := range slices.Backward(items) {
		if oneof := m.fields[it.field].oneof; oneof != nil {
			if later, ok := wanted[oneof]; ok && later != it.field {
				wanted[oneof] = none
				continue
			}
			wanted[oneof] = it.field
		}
		first--
		items[first] = it
	}
	return items[first:]
}

// cutField splits the items of a field off the front of a sorted list.
func cutField(items []item, index int32) (own, rest []item) {
	n := 0
	for n < len(items) && items[n].field == index {
		n++
	}
	return items[:n], items[n:]
}

// combine returns the value of a singular field: the last scalar, or all parts of a message merged.
func combine(f *field, items []item) item {
	if len(items) == 0 {
		return item{}
	}
	if len(items) == 1 || f.message == nil {
		return items[len(items)-1]
	}
	var merged item
	for _, it := range items {
		merged.data = append(merged.data, it.data...)
	}
	return merged
}

// pair returns the values of a message with two singular fields.
func pair(m *message, items []item) (first, second item) {
	own, rest := cutField(items, 0)
	return combine(m.fields[0], own), combine(m.fields[1], rest)
}

func overLimit(limit int, what string) *mismatch.Error {
	return mismatch.New("%w", limitError(limit, what))
}
