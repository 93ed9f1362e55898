package main

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// symbols maps the ids that one node has chosen to names that are the same for both nodes: the order of
// their first appearance. Ids that the generator has chosen stand for themselves.
type symbols struct {
	members   bijection[string]
	producers bijection[int64]
	topics    bijection[[16]byte]
	created   map[string]int // how many ids each topic name has had
}

const (
	// minChosenMemberID is the length of a UUID in base64. The generator's member ids are shorter.
	minChosenMemberID = 22
	// unknownProducer is an id that neither node has given out.
	unknownProducer = 1 << 40
)

// unknownTopicID is an id that no topic has.
var unknownTopicID = [16]byte{'u', 'n', 'k', 'n', 'o', 'w', 'n'}

type bijection[T comparable] struct{ toSymbol, toID map[T]T }

func (b *bijection[T]) id(symbol T) T {
	if id, ok := b.toID[symbol]; ok {
		return id
	}
	return symbol
}

// symbol returns the id's symbol. A new id gets the result of next, which is told how many there are.
func (b *bijection[T]) symbol(id T, next func(count int) T) T {
	if b.toID == nil {
		b.toSymbol, b.toID = map[T]T{}, map[T]T{}
	}
	if _, ok := b.toSymbol[id]; !ok {
		symbol := next(len(b.toID))
		b.toSymbol[id], b.toID[symbol] = symbol, id
	}
	return b.toSymbol[id]
}

// visitFields calls visit with a pointer to every field of every struct in v.
func visitFields(v reflect.Value, visit func(parent reflect.Value, name string, field any)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Struct {
			for i := range v.Len() {
				visitFields(v.Index(i), visit)
			}
		}
	case reflect.Struct:
		for i, name := range fieldNames(v.Type()) {
			if name != "UnknownTags" {
				visit(v, name, v.Field(i).Addr().Interface())
				visitFields(v.Field(i), visit)
			}
		}
	}
}

// reencode returns a copy of the request with only the fields that its version has.
func reencode(req kmsg.Request) kmsg.Request {
	out := kmsg.RequestForKey(req.Key())
	out.SetVersion(req.GetVersion())
	if err := out.ReadFrom(req.AppendTo(nil)); err != nil {
		panic(err)
	}
	return out
}

// toNode returns a copy of the request with the node's ids in place of the symbols.
func (s *symbols) toNode(req kmsg.Request) kmsg.Request {
	req = reencode(req)
	visitFields(reflect.ValueOf(req), func(_ reflect.Value, name string, field any) {
		switch name {
		case "MemberID":
			if id := stringField(field); id != nil {
				*id = s.members.id(*id)
			}
		case "ProducerID":
			*field.(*int64) = s.producers.id(*field.(*int64))
		case "ProducerIDFilters":
			for i, id := range *field.(*[]int64) {
				(*field.(*[]int64))[i] = s.producers.id(id)
			}
		case "TopicID":
			*field.(*[16]byte) = s.topics.id(*field.(*[16]byte))
		case "Records":
			b := decodeBatches(*field.(*[]byte))[0]
			b.ProducerID = s.producers.id(b.ProducerID)
			*field.(*[]byte) = encodeBatch(b)
		}
	})
	return req
}

// fromNode replaces the node's ids in a reply by symbols.
func (s *symbols) fromNode(resp kmsg.Response) {
	visitFields(reflect.ValueOf(resp), func(parent reflect.Value, name string, field any) {
		switch name {
		case "MemberID", "LeaderID":
			if id := stringField(field); id != nil && len(*id) >= minChosenMemberID {
				*id = s.members.symbol(*id, func(n int) string { return fmt.Sprint("s", n) })
			}
		case "ProducerID":
			if code := parent.FieldByName("ErrorCode"); !code.IsValid() || code.IsZero() { // else 0 is no id
				*field.(*int64) = s.producer(*field.(*int64))
			}
		case "TopicID":
			*field.(*[16]byte) = s.topic(*field.(*[16]byte), parent)
		case "RecordBatches":
			var summary []byte
			for _, b := range decodeBatches(*field.(*[]byte)) {
				b.ProducerID = s.producer(b.ProducerID)
				summary = append(summary, summarizeBatch(b)...)
			}
			*field.(*[]byte) = summary
		}
	})
}

func (s *symbols) producer(id int64) int64 {
	if id < 0 || id >= unknownProducer {
		return id
	}
	return s.producers.symbol(id, func(n int) int64 { return int64(n) })
}

// topic names a new id after its topic, because one reply may bring several, in any order.
func (s *symbols) topic(id [16]byte, parent reflect.Value) [16]byte {
	if id == [16]byte{} || id == unknownTopicID {
		return id
	}
	return s.topics.symbol(id, func(int) (symbol [16]byte) {
		var name string
		if field := parent.FieldByName("Topic"); field.IsValid() {
			name = text(stringField(field.Addr().Interface()))
		}
		if s.created == nil {
			s.created = map[string]int{}
		}
		s.created[name]++
		copy(symbol[:], fmt.Sprint(name[strings.LastIndex(name, "-")+1:], "#", s.created[name]))
		return symbol
	})
}

// stringField returns the string in a nullable or plain string field, and nil for any other field.
func stringField(field any) *string {
	switch field := field.(type) {
	case *string:
		return field
	case **string:
		return *field
	}
	return nil
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
