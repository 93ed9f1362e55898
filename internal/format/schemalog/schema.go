package schemalog

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Reference names a version that a schema imports.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Body is what an id names.
type Body struct {
	Type       string          `json:"schemaType,omitempty"` // empty for Avro
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
}

// Canonicalize gives everything but the text one spelling, so that bodies can be compared.
func (b *Body) Canonicalize() {
	if b.Type == "AVRO" {
		b.Type = ""
	}
	b.Metadata, b.RuleSet = canonicalJSON(b.Metadata), canonicalJSON(b.RuleSet)
}

// Equal reports whether two canonicalized bodies are the same.
func (b *Body) Equal(other *Body) bool {
	return b.Type == other.Type && b.Text == other.Text && slices.Equal(b.References, other.References) &&
		bytes.Equal(b.Metadata, other.Metadata) && bytes.Equal(b.RuleSet, other.RuleSet)
}

// Digest returns the guid that a new schema with this body gets.
func (b *Body) Digest() GUID {
	data := append(make([]byte, 0, 4096), b.Text...) // Most fit on the stack.
	for _, r := range b.References {
		data = append(append(data, r.Name...), r.Subject...)
		data = binary.BigEndian.AppendUint32(data, uint32(r.Version))
	}
	for _, part := range [][]byte{b.Metadata, b.RuleSet} {
		if part != nil {
			data = append(append(data, 1), part...)
		}
	}
	return md5.Sum(data)
}

// GUID names a schema in every context.
type GUID [md5.Size]byte

func (g GUID) String() string {
	h := hex.EncodeToString(g[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// ParseGUID reads what GUID.String writes.
func ParseGUID(text string) (g GUID, ok bool) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != len(g) {
		return g, false
	}
	return GUID(b), true
}

// Schema is the value of a SCHEMA record: one version of a subject.
type Schema struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	Body
	Deleted bool `json:"deleted"`
	// StoredGUID is the guid that another registry has recorded, or zero.
	StoredGUID GUID `json:"-"`

	otherFields string // as they were stored, each after a comma
	digest      GUID   // of Body, if DecodeSchema has computed it
}

// Digest returns the digest of the body, which must not have changed since DecodeSchema.
func (s *Schema) Digest() GUID {
	if s.digest != (GUID{}) {
		return s.digest
	}
	return s.Body.Digest()
}

// GUID returns the schema's guid.
func (s *Schema) GUID() GUID {
	if s.StoredGUID != (GUID{}) {
		return s.StoredGUID
	}
	return s.Digest()
}

// Key returns the key of the schema's record.
func (s *Schema) Key() Key { return Key{Type: TypeSchema, Subject: s.Subject, Version: s.Version} }

// Record returns the schema's record, with any fields that DecodeSchema did not know.
func (s *Schema) Record() Record {
	value := Marshal(s)
	value = append(value[:len(value)-1], s.otherFields...)
	return Record{s.Key().Encode(), append(value, '}')}
}

// DecodeSchema reads the value of a SCHEMA record. The result shares no memory with it.
func DecodeSchema(value []byte) (*Schema, error) {
	s := new(Schema)
	var others []byte
	err := eachField(value, func(name, raw []byte) error {
		if string(name) == "schema" {
			return decodeString(raw, &s.Text)
		}
		if !json.Valid(raw) {
			return errNoObject
		}
		known, err := s.decodeField(string(name), raw)
		if !known {
			others = fmt.Appendf(others, `,"%s":%s`, name, raw)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if s.ID < 0 || s.Version < 1 {
		return nil, errors.New("the id or the version is out of range")
	}
	s.otherFields = string(others)
	s.Canonicalize()
	s.digest = s.Body.Digest()
	return s, nil
}

// decodeField reads any field but the text, and reports whether Marshal writes it again.
func (s *Schema) decodeField(name string, raw []byte) (known bool, err error) {
	switch name {
	case "subject":
		return true, decodeString(raw, &s.Subject)
	case "version":
		return true, decodeInt(raw, &s.Version)
	case "id":
		return true, decodeInt(raw, &s.ID)
	case "schemaType":
		return true, decodeString(raw, &s.Type)
	case "references":
		return true, json.Unmarshal(raw, &s.References)
	case "metadata":
		return true, s.Metadata.UnmarshalJSON(raw)
	case "ruleSet":
		return true, s.RuleSet.UnmarshalJSON(raw)
	case "deleted":
		s.Deleted = string(raw) == "true"
		return true, nil
	case "guid", "md5":
		var digest []byte // in base64
		if guid, ok := ParseGUID(strings.Trim(string(raw), `"`)); ok {
			s.StoredGUID = guid
		} else if json.Unmarshal(raw, &digest) == nil && len(digest) == len(guid) {
			s.StoredGUID = GUID(digest)
		}
	}
	return false, nil
}
