package avro

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	twmb "github.com/twmb/avro"

	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/testing/schemagen"
)

// appendRandom appends a payload in the shortest encoding, which is the one that Encode chooses.
func appendRandom(dst []byte, n *node, r *rand.Rand) []byte {
	if _, ok := n.logical.(decimal); ok {
		if n.kind == kindBytes {
			return append(dst, 2, byte(r.Int()))
		}
		return append(append(dst, make([]byte, n.size-1)...), byte(r.Int()))
	}
	switch n.kind {
	case kindBoolean:
		return append(dst, byte(r.IntN(2)))
	case kindInt, kindLong:
		return binary.AppendVarint(dst, int64(r.Uint64())>>(63-r.IntN(n.kind.bits())))
	case kindFloat:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(r.Float32()/float32(r.IntN(4))))
	case kindDouble:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(r.NormFloat64()/float64(r.IntN(4))))
	case kindString, kindBytes:
		text := []string{"", "A", "NaN", "null", "map", "int", "\x00\"é😀"}[r.IntN(7)]
		return append(binary.AppendVarint(dst, int64(len(text))), text...)
	case kindFixed:
		for range n.size {
			dst = append(dst, byte(r.Int()))
		}
	case kindEnum:
		return binary.AppendVarint(dst, int64(r.IntN(len(n.symbols))))
	case kindRecord:
		for _, f := range n.fields {
			dst = appendRandom(dst, f.typ, r)
		}
	case kindUnion:
		i := r.IntN(len(n.branches))
		if len(dst) > 200 {
			i = 0 // ends a recursion
		}
		return appendRandom(binary.AppendVarint(dst, int64(i)), n.branches[i], r)
	case kindArray:
		return append(appendRandom(appendRandom(append(dst, 4), n.element, r), n.element, r), 0)
	case kindMap:
		dst = appendRandom(append(dst, 2), &node{kind: kindString}, r)
		return append(appendRandom(dst, n.element, r), 0)
	}
	return dst
}

func TestProperty_PayloadsSurviveJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for seed := range uint64(500) {
		s, err := Parse(schema.Source{Text: schemagen.Avro(seed, 0)})
		if err != nil {
			continue
		}
		for range 5 {
			payload := appendRandom(nil, s.(*parsed).root, r)
			value, errDecode := s.Decode(nil, payload)
			again, err := s.Encode(nil, value, "")
			if err := errors.Join(errDecode, err); err != nil || !bytes.Equal(again, payload) {
				t.Fatalf("seed %d: %x became %s and %x: %v", seed, payload, value, again, err)
			}
		}
	}
}

// Another library does the reading. It gets no logical types, since the verdict ignores them.
func TestProperty_CompatibleReaderReadsOldData(t *testing.T) {
	r, checked := rand.New(rand.NewPCG(1, 1)), 0
	parse := func(seed, variant uint64) (schema.Schema, *twmb.Schema, error) {
		ours, err := Parse(schema.Source{Text: schemagen.Avro(seed, variant)})
		if err != nil {
			return nil, nil, err
		}
		text := strings.NewReplacer("logicalType", "ignored", "ö", "o", "ß", "s", "É", "E").Replace(ours.Canonical())
		theirs, err := twmb.Parse(text)
		return ours, theirs, err
	}
	for seed := range uint64(800) {
		writer, theirWriter, errWriter := parse(seed, 0)
		reader, theirReader, errReader := parse(seed, 1)
		if errWriter != nil || errReader != nil {
			continue
		}
		reasons, err := reader.CheckReads(writer)
		if err != nil || len(reasons) > 0 {
			continue
		}
		checked++
		resolved, err := twmb.Resolve(theirWriter, theirReader)
		var rest []byte
		for i := 0; i < 5 && err == nil && len(rest) == 0; i++ {
			rest, err = resolved.Decode(appendRandom(nil, writer.(*parsed).root, r), new(any))
		}
		if err != nil || len(rest) > 0 {
			t.Errorf("seed %d: %d bytes left, %v", seed, len(rest), err)
		}
	}
	if checked < 200 {
		t.Errorf("only %d pairs were checked", checked)
	}
}

func FuzzParse(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(schemagen.Avro(seed, 0), seed%2 == 0)
	}
	f.Fuzz(func(t *testing.T, text string, stored bool) {
		s, err := Parse(schema.Source{Text: text, Stored: stored})
		if err != nil {
			return
		}
		s.CheckReads(s)
		for _, printed := range []string{s.Canonical(), s.Normalized()} {
			if _, err := Parse(schema.Source{Text: printed, Stored: true}); err != nil && !stored {
				t.Fatalf("Parse(%s) = %v; want the printed form of a new schema to parse", printed, err)
			}
		}
	})
}

// FuzzCompare covers what takes two schemas: references, identity and compatibility.
func FuzzCompare(f *testing.F) {
	f.Add(record("A", `"float","default":1`), `["null","A"]`, true)
	for seed := range uint64(20) {
		f.Add(schemagen.Avro(seed, 0), schemagen.Avro(seed, 1), false)
	}
	f.Fuzz(func(t *testing.T, writerText, readerText string, refers bool) {
		source := schema.Source{Text: readerText, Stored: true}
		if refers {
			source.Imports = []schema.Import{{Text: writerText}}
		}
		reader, readerErr := Parse(source)
		writer, writerErr := Parse(schema.Source{Text: writerText, Stored: true})
		if readerErr != nil || writerErr != nil {
			return
		}
		forward, _ := reader.CheckReads(writer)
		backward, _ := writer.CheckReads(reader)
		for _, form := range []form{structuralForm, looseForm} {
			equal := printType(reader.(*parsed).root, form) == printType(writer.(*parsed).root, form)
			if equal && len(forward) != len(backward) {
				t.Fatalf("equal schemas get the verdicts %q and %q", forward, backward)
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	for _, c := range examples {
		payload, _ := hex.DecodeString(c.hex)
		f.Add(c.schema, payload)
	}
	f.Fuzz(func(t *testing.T, text string, payload []byte) {
		s, err := Parse(schema.Source{Text: text, Stored: true})
		if err != nil {
			return
		}
		value, err := s.Decode(nil, payload)
		if err != nil {
			return
		}
		if _, err := s.Encode(nil, value, ""); !json.Valid(value) || err != nil && !errors.Is(err, schema.ErrLimit) {
			t.Fatalf("Encode(%s) = %v; want valid JSON from Decode, and nil or ErrLimit", value, err)
		}
	})
}

func FuzzEncode(f *testing.F) {
	for _, c := range examples {
		f.Add(c.schema, []byte(c.json))
	}
	f.Fuzz(func(t *testing.T, text string, value []byte) {
		s, err := Parse(schema.Source{Text: text, Stored: true})
		if err != nil {
			return
		}
		payload, err := s.Encode(nil, value, "")
		if err != nil {
			return
		}
		if _, err := s.Decode(nil, payload); err != nil && !errors.Is(err, schema.ErrLimit) {
			t.Fatalf("Decode(%x) = %v; want nil or ErrLimit for what Encode wrote", payload, err)
		}
	})
}
