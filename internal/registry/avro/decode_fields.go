package avro

import (
	"slices"

	"github.com/kalda/kalda/internal/registry/schema"
)

// selectedFields writes an object with those fields of the outermost record that are among the names. It
// skips the others, and does not stop after the last wanted one: a payload that was written with another
// schema must be refused, because the wanted fields would mean nothing.
func (d *decoder) selectedFields(root *node, names []string) *schema.Mismatch {
	const depth = 1
	d.out = append(d.out, '{')
	start := len(d.out)
	for _, f := range root.fields {
		var err *schema.Mismatch
		if slices.Contains(names, f.name) {
			if len(d.out) > start {
				d.out = append(d.out, ',')
			}
			d.out = append(d.out, f.jsonKey...)
			err = d.value(f.typ, depth)
		} else {
			d.maxOut -= len(f.jsonKey)
			err = d.skip(f.typ, depth)
		}
		if err != nil {
			return err.Under(f.name)
		}
	}
	d.out = append(d.out, '}')
	return nil
}

// skip checks a value as decoder.value does, but writes nothing.
//
// The limit on the JSON form is all that bounds the work for values that take no bytes of the payload. So
// each skipped field and item lowers that limit, by no more than it would have written.
func (d *decoder) skip(n *node, depth int) (err *schema.Mismatch) {
	if d.exceedsLimit(depth) {
		return limitError(depth)
	}
	if _, ok := n.logical.(decimal); ok { // The only logical type that refuses values of its underlying type.
		return d.discard(n, depth)
	}
	switch n.kind {
	case kindRecord:
		err = d.skipRecord(n, depth+1)
	case kindUnion:
		err = d.skipUnion(n, depth+1)
	case kindArray, kindMap:
		err = d.skipCollection(n, depth+1)
	case kindInt, kindLong:
		_, err = d.integer(n.kind)
	case kindFloat, kindDouble:
		_, err = d.take(int64(n.kind.bits() / 8))
	case kindString, kindBytes, kindFixed:
		_, err = d.bytes(n)
	case kindEnum:
		_, err = d.position(n)
	default: // a null or a boolean
		err = d.discard(n, depth)
	}
	return err
}

// discard decodes a value, and removes its JSON form again.
func (d *decoder) discard(n *node, depth int) *schema.Mismatch {
	start := len(d.out)
	err := d.value(n, depth)
	d.maxOut -= len(d.out) - start
	d.out = d.out[:start]
	return err
}

func (d *decoder) skipRecord(n *node, depth int) *schema.Mismatch {
	for _, f := range n.fields {
		d.maxOut -= len(f.jsonKey)
		if err := d.skip(f.typ, depth); err != nil {
			return err.Under(f.name)
		}
	}
	return nil
}

func (d *decoder) skipUnion(n *node, depth int) *schema.Mismatch {
	i, err := d.position(n)
	if err != nil {
		return err
	}
	return d.skip(n.branches[i], depth)
}

func (d *decoder) skipCollection(n *node, depth int) *schema.Mismatch {
	for i := 0; ; {
		count, err := d.blockCount()
		if err != nil || count == 0 {
			return err
		}
		for range count {
			if err := d.skipItem(n, depth); err != nil {
				return err.Under(indexSegment(i))
			}
			i++
		}
	}
}

func (d *decoder) skipItem(n *node, depth int) *schema.Mismatch {
	d.maxOut-- // A bracket or a comma precedes each item.
	if n.kind == kindMap {
		if _, err := d.bytes(n); err != nil {
			return err
		}
	}
	return d.skip(n.element, depth)
}
