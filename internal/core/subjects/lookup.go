package subjects

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// Request is a schema that a client sends for a subject.
type Request struct {
	schemalog.Body
	ID        int32  `json:"id"`      // for an import; none unless positive
	Version   int32  `json:"version"` // likewise
	Subject   string `json:"-"`
	Normalize bool   `json:"-"`
}

// candidate is a Request that has been parsed. Its Body is in the form in which it would be stored.
type candidate struct {
	Request
	source Source // with the text as it was sent
}

// validate checks what needs no parser.
func (r *Request) validate() error {
	r.Canonicalize()
	notObject := func(raw []byte) bool { return raw != nil && raw[0] != '{' }
	switch {
	case r.Type != "" && r.Type != "JSON" && r.Type != "PROTOBUF":
		return InvalidSchema.Errorf("Invalid schema type %.100q", r.Type)
	case r.Text == "":
		return InvalidSchema.Errorf("Empty schema")
	case notObject(r.Metadata) || notObject(r.RuleSet):
		return InvalidSchema.Errorf("Invalid schema: metadata and ruleSet must be objects")
	case len(r.Text)+len(r.Metadata)+len(r.RuleSet) > maxSchemaBytes || len(r.References) > maxImports:
		return TooLarge.Errorf("The schema has more than %d bytes or %d references", maxSchemaBytes, maxImports)
	}
	return nil
}

// parse is lenient, because a client must still find a schema that an older registry has accepted.
func (s *State) parse(p Parser, r Request) (c *candidate, err error) {
	if err := r.validate(); err != nil {
		return nil, err
	}
	r.Normalize = r.Normalize || s.Config(r.Subject).Text("normalize") == "true"
	r.References = slices.Clone(r.References)
	for i, ref := range r.References {
		v, err := s.referenced(r.Subject, ref, true)
		if err != nil {
			return nil, err
		}
		r.References[i].Version = v.Version // It may have been Latest.
	}
	c = &candidate{Request: r}
	if c.source, err = s.source(r.Subject, &r.Body, true); err != nil {
		return nil, err
	}
	if r.Normalize {
		c.References = sortedReferences(c.References)
	}
	c.Text, err = p.Print(c.source, r.Normalize)
	return c, err
}

// checkNew applies the rules that hold only for a schema that is not stored yet.
func (s *State) checkNew(p Parser, c *candidate) error {
	for _, ref := range c.References {
		if _, err := s.referenced(c.Subject, ref, false); err != nil {
			return err
		}
	}
	strict := c.source
	strict.Stored = false
	_, err := p.Print(strict, false)
	return err
}

func sortedReferences(references []schemalog.Reference) []schemalog.Reference {
	return slices.SortedFunc(slices.Values(references), func(a, b schemalog.Reference) int {
		return cmp.Or(
			cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Name, b.Name))
	})
}

// Lookup returns the subject's version that has the request's schema.
func (s *State) Lookup(p Parser, r Request, withDeleted bool) (*Version, error) {
	versions, err := s.Versions(r.Subject, withDeleted)
	if err != nil {
		return nil, err
	}
	c, err := s.parse(p, r)
	if err != nil {
		return nil, err
	}
	v, err := s.find(p, c, versions)
	if v == nil && err == nil {
		err = SchemaNotFound.Errorf("Schema not found")
	}
	return v, err
}

// find returns the newest of the versions that has the candidate's schema, or nil. If no stored text is the
// same, it prints them again, because they may come from another registry's printer.
func (s *State) find(p Parser, c *candidate, versions []*Version) (*Version, error) {
	var others []*Version
	for _, v := range slices.Backward(versions) {
		if !c.matchesApartFromText(v) {
			continue
		}
		if v.Text == c.Text || v.Text == c.source.Text {
			return v, nil
		}
		others = append(others, v)
	}
	for _, v := range others {
		source := c.source // The references are the same.
		source.Text = v.Text
		text, err := p.Print(source, c.Normalize)
		if refusal, ok := errors.AsType[*Error](err); ok && refusal.Code == Timeout {
			return nil, err
		}
		if err == nil && text == c.Text {
			return v, nil
		}
	}
	return nil, nil
}

// matchesApartFromText ignores the metadata or the rule set if the request has none, as a serializer's has.
func (c *candidate) matchesApartFromText(v *Version) bool {
	matches := func(sent, stored []byte) bool { return sent == nil || bytes.Equal(sent, stored) }
	references := v.References
	if c.Normalize {
		references = sortedReferences(references)
	}
	return c.Type == v.Type && slices.Equal(c.References, references) &&
		matches(c.Metadata, v.Metadata) && matches(c.RuleSet, v.RuleSet)
}
