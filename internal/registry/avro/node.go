package avro

import (
	"slices"
	"strings"
	"unicode"

	"github.com/kalda/kalda/internal/registry/jsontree"
)

type kind uint8

// The primitive types come first. Each of the four numeric types can be read as any later one.
const (
	kindNull kind = iota
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString
	kindRecord
	kindEnum
	kindFixed
	kindArray
	kindMap
	kindUnion
	kindUnresolved // a name whose definition has not ended yet; only while parsing
)

var kindNames = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"record", "enum", "fixed", "array", "map", "union",
}

func primitive(typeName string) (kind, bool) {
	i := slices.Index(kindNames[:kindRecord], typeName)
	return kind(i), i >= 0
}

// node is a type. All uses of a named type share one node, so a recursive schema is a cyclic graph.
type node struct {
	kind    kind
	logical logicalType
	source  *jsontree.Value // the definition, for its position, documentation and properties

	name     name
	aliases  []name
	imported bool

	fields   []*field       // of a record
	symbols  []string       // of an enum
	branches []*node        // of a union
	index    map[string]int // the position of each field, symbol or branch
	element  *node          // of an array or a map
	size     int            // of a fixed
	wrapped  []bool         // for each branch, whether its JSON form is always {"label": value}
}

type field struct {
	name         string
	typ          *node
	defaultValue *jsontree.Value
	order        string // empty for ascending
	aliases      []string
	source       *jsontree.Value
	jsonKey      []byte // the name in quotes, and a colon
}

func (n *node) isNamed() bool {
	return n.kind == kindRecord || n.kind == kindEnum || n.kind == kindFixed || n.kind == kindUnresolved
}

// label returns what identifies the type among the branches of a union.
func (n *node) label() string {
	if n.isNamed() {
		return n.name.full
	}
	return kindNames[n.kind]
}

// String describes the type in a message.
func (n *node) String() string {
	switch {
	case n.isNamed():
		return kindNames[n.kind] + " " + n.name.full
	case n.kind == kindUnion:
		var labels []string
		for _, branch := range n.branches {
			labels = append(labels, branch.label())
		}
		return "union [" + strings.Join(labels, ", ") + "]"
	}
	return kindNames[n.kind]
}

type name struct{ namespace, short, full string }

// qualify puts a name into a namespace, unless it has a dot and thus its own.
func qualify(text, namespace string) name {
	if dot := strings.LastIndexByte(text, '.'); dot >= 0 {
		namespace, text = text[:dot], text[dot+1:]
	}
	if namespace == "" {
		return name{short: text, full: text}
	}
	return name{namespace: namespace, short: text, full: namespace + "." + text}
}

// relativeTo returns how the name is written inside a namespace.
func (n name) relativeTo(namespace string) string {
	if n.namespace == namespace && !slices.Contains(kindNames[:], n.short) {
		return n.short
	}
	return n.full
}

// isIdentifier follows Java, which also allows letters and digits beyond ASCII if they fit in 16 bits.
func isIdentifier(text string) bool {
	for i, r := range text {
		allowed := r == '_' || unicode.IsLetter(r) || i > 0 && unicode.IsDigit(r)
		if !allowed || r > 0xFFFF {
			return false
		}
	}
	return text != ""
}
