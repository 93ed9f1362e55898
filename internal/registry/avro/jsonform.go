package avro

import (
	"github.com/kalda/kalda/internal/registry/jsontree"
)

// jsonKind returns the kind of JSON value that stands for a type other than a union.
func (k kind) jsonKind() jsontree.Kind {
	switch k {
	case kindNull:
		return jsontree.Null
	case kindBoolean:
		return jsontree.Boolean
	case kindInt, kindLong, kindFloat, kindDouble:
		return jsontree.Number
	case kindArray:
		return jsontree.Array
	case kindRecord, kindMap:
		return jsontree.Object
	}
	return jsontree.String
}

func (k kind) isFloating() bool { return k == kindFloat || k == kindDouble }

// bits returns the width of a numeric type.
func (k kind) bits() int {
	if k == kindInt || k == kindFloat {
		return 32
	}
	return 64
}

// jsonKind returns the usual kind of the type's values, given its logical type. There are two exceptions: NaN
// and the infinities are strings, and a time that has no ISO 8601 form is a number.
func (n *node) jsonKind() jsontree.Kind {
	switch n.logical.(type) {
	case nil:
		return n.kind.jsonKind()
	case decimal:
		return jsontree.Number
	case duration:
		return jsontree.Object
	}
	return jsontree.String
}

// ambiguousBranches marks the branches of a union that a bare JSON value would not identify: those that share
// their kind of value with another, and records that look like a wrapper.
func ambiguousBranches(union *node) []bool {
	var counts [jsontree.Object + 1]int
	for _, branch := range union.branches {
		counts[branch.jsonKind()]++
	}
	ambiguous := make([]bool, len(union.branches))
	for i, branch := range union.branches {
		looksWrapped := false
		if len(branch.fields) == 1 {
			_, looksWrapped = union.index[branch.fields[0].name]
		}
		ambiguous[i] = looksWrapped || counts[branch.jsonKind()] > 1
	}
	return ambiguous
}

// isOptional reports whether a union is of null and one other type.
func (n *node) isOptional() bool {
	return len(n.branches) == 2 && (n.branches[0].kind == kindNull || n.branches[1].kind == kindNull)
}
