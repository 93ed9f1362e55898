package protobuf

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalda/kalda/internal/registry/schema"
)

// moreBytes is the continuation bit of a varint. Most tags and lengths lack it, and are read inline.
const moreBytes = 0x80

// item is one occurrence of a field on the wire.
type item struct {
	field    int32 // the index in message.fields
	isPacked bool
	isCopy   bool // data is not part of the payload
	number   uint64
	data     []byte
}

// zeroItem is any field's zero value.
var zeroItem item

// scan pushes a message's items on d.items, and returns them sorted by field. The caller pops them.
// Like Google's parsers, it skips unknown fields and those with an unexpected wire type.
func (d *decoder) scan(m *message, data []byte) ([]item, *schema.Mismatch) {
	const bytesPerStep = 16 // Nested groups and merged messages are passed over once for each level.
	d.steps += 1 + len(m.fields) + len(data)/bytesPerStep
	if d.steps > maxSteps {
		return nil, overLimit(maxSteps, "steps")
	}
	base := len(d.items)
	isSorted, previous, oneofItems := true, int32(0), 0
	for len(data) > 0 {
		number, wireType := protowire.DecodeTag(uint64(data[0]))
		tagSize := 1
		if data[0] >= moreBytes {
			number, wireType, tagSize = protowire.ConsumeTag(data)
		}
		if number < protowire.MinValidNumber {
			return nil, schema.Mismatchf("a field's tag is invalid")
		}
		d.items = append(d.items, item{})
		it := &d.items[len(d.items)-1]
		size := it.read(number, wireType, data[tagSize:])
		if size < 0 {
			return nil, schema.Mismatchf("field %d is cut off or invalid", number)
		}
		data = data[tagSize+size:]
		f := m.field(number)
		it.isPacked = f != nil && f.isRepeated && wireType == protowire.BytesType && f.isNumeric()
		if f == nil || wireType != f.wireType && !it.isPacked {
			d.items = slices.Delete(d.items, len(d.items)-1, len(d.items))
			continue
		}
		if len(d.items) > maxOpenItems {
			return nil, overLimit(maxOpenItems, "fields and elements")
		}
		it.field = f.index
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
		if len(data) > 0 && data[0] < moreBytes && int(data[0]) < len(data) {
			it.data = data[1 : 1+data[0]]
			return 1 + len(it.data)
		}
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
func combine(f *field, items []item) *item {
	if len(items) == 0 {
		return &zeroItem
	}
	if len(items) == 1 || f.message == nil {
		return &items[len(items)-1]
	}
	merged := &item{isCopy: true}
	for _, it := range items {
		merged.data = append(merged.data, it.data...)
	}
	return merged
}

// pair returns the values of a message with two singular fields.
func pair(m *message, items []item) (first, second *item) {
	own, rest := cutField(items, 0)
	return combine(m.fields[0], own), combine(m.fields[1], rest)
}

func overLimit(limit int, what string) *schema.Mismatch {
	return schema.Mismatchf("%w", limitError(limit, what))
}
