package mirrorlog

import "github.com/twmb/franz-go/pkg/kbin"

// Section says what the items of a Scope hold.
type Section int32

// The sections. SectionOwners gives the owner of the first three. Those and SectionWritten are in
// PrivateTopic.
const (
	SectionSettings Section = iota // an appstate.Setting, as JSON
	SectionNotes                   // an appstate.Note, as JSON
	SectionSchemas                 // the value of a record of _schemas, named by its key
	// SectionRegistry has the id of the destination's _schemas, once a switch has filled it. The source's
	// cluster id owns it.
	SectionRegistry
	// SectionShareOffsets has the Position of each share group. A topic's name owns it.
	SectionShareOffsets
	// SectionOwners has an owner for the id of each of the source's topics. The source's cluster id owns it.
	SectionOwners
	// SectionWritten has each appstate.Setting that a switch has written. The source's cluster id owns it.
	SectionWritten
)

// Scope names a set of items. Items are the records of KindItem, which release 0.4.0 passes over. They keep
// what a failover cannot ask the source for.
type Scope struct {
	Owner   string
	Section Section
}

// ItemKey returns the key of an item.
func (s Scope) ItemKey(name string) []byte {
	key := Key{Kind: KindItem, Topic: s.Owner, Partition: int32(s.Section)}
	return append(key.Encode(), name...)
}

// DecodeItemKey returns false for any other key.
func DecodeItemKey(key []byte) (s Scope, name string, ok bool) {
	r := &kbin.Reader{Src: key}
	kind := Kind(r.Int8())
	s = Scope{Owner: readText(r), Section: Section(r.Varint())}
	return s, string(r.Src), r.Ok() && kind == KindItem
}
