package subjects

import (
	"bytes"
	"cmp"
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
	// sentVersion is the confluent:version that the client has sent, as opposed to an inherited one.
	sentVersion string
	// unparsed is the parser's error, if any. Such a candidate can still be found by its bytes.
	unparsed error
	isLookup bool // as opposed to a registration or a check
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
	c = &candidate{Request: r, sentVersion: Property(&r.Body, schemalog.VersionProperty)}
	if c.source, err = s.source(r.Subject, &r.Body, true); err != nil {
		return nil, err
	}
	if r.Normalize {
		c.References = sortedReferences(c.References)
	}
	c.Text, c.unparsed = p.Print(c.source, r.Normalize)
	return c, nil
}

func sortedReferences(references []schemalog.Reference) []schemalog.Reference {
	return slices.SortedFunc(slices.Values(references), func(a, b schemalog.Reference) int {
		return cmp.Or(
			cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Name, b.Name))
	})
}

// referenceTargets returns references of the candidate's subject in a form that ignores their order. A
// look-up also ignores a context that they spell out, which the client may have got with an id's schema.
func (c *candidate) referenceTargets(references []schemalog.Reference) []schemalog.Reference {
	if c.isLookup {
		references = slices.Clone(references)
		for i, ref := range references {
			references[i].Subject = Sibling(c.Subject, ref.Subject)
		}
	}
	return sortedReferences(references)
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
	c.isLookup = true
	v, err := s.find(p, c, versions)
	hasAttributes := c.Metadata != nil || c.RuleSet != nil
	if v == nil && err == nil && hasAttributes && s.applyConfig(c) == nil {
		v, err = s.find(p, c, versions) // Its registration has merged them with the config's.
	}
	if v == nil && err == nil {
		err = SchemaNotFound.Errorf("Schema not found")
	}
	return v, err
}

// find returns the version that has the candidate's schema, metadata and rules, or nil. It prefers a version
// that spells the last two as the candidate does.
func (s *State) find(p Parser, c *candidate, versions []*Version) (*Version, error) {
	v, err := s.findAmong(p, c, versions, c.matchesAttributes)
	if v != nil || err != nil || c.Metadata == nil && c.RuleSet == nil {
		return v, err
	}
	metadata, rules := schemalog.PlainMetadata(c.Metadata), schemalog.PlainRuleSet(c.RuleSet)
	return s.findAmong(p, c, versions, func(v *Version) bool {
		sameVersion := c.sentVersion == "" || c.sentVersion == Property(&v.Body, schemalog.VersionProperty)
		sameMetadata := metadata == nil || bytes.Equal(metadata, schemalog.PlainMetadata(v.Metadata))
		sameRules := rules == nil || bytes.Equal(rules, schemalog.PlainRuleSet(v.RuleSet))
		return c.Type == v.Type && sameVersion && sameMetadata && sameRules
	})
}

// findAmong returns the related version with the candidate's schema. A subject may hold equal schemas under
// several ids, and a client must keep the id that it has. So the closest match wins, and then the newest:
//
//  1. the bytes that were sent, which needs no parser;
//  2. the text that would be stored, which comes first if the client asks for normalization;
//  3. that text after printing the stored one again, since it may come from another registry's printer;
//  4. the text that Kalda 0.4.0 stored;
//  5. the parsed structure.
func (s *State) findAmong(
	p Parser, c *candidate, versions []*Version, isRelated func(*Version) bool,
) (*Version, error) {
	var related, sameReferences []*Version
	for _, v := range slices.Backward(versions) {
		if !isRelated(v) {
			continue
		}
		related = append(related, v)
		if c.matchesReferences(v) {
			sameReferences = append(sameReferences, v)
		}
	}
	for _, text := range c.texts() {
		if i := slices.IndexFunc(sameReferences, func(v *Version) bool { return v.Text == text }); i >= 0 {
			return sameReferences[i], nil
		}
	}
	if c.unparsed != nil {
		return nil, c.unparsed
	}
	reprint := func(source Source) (string, error) { return p.Print(source, c.Normalize) }
	if v, err := s.findByForm(sameReferences, reprint, c.Text); v != nil || err != nil {
		return v, err
	}
	former, err := p.FormerText(c.source)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(sameReferences, func(v *Version) bool { return v.Text == former }); i >= 0 {
		return sameReferences[i], nil
	}
	return s.findByStructure(p, c, related)
}

// texts returns the candidate's texts in the order in which find tries them.
func (c *candidate) texts() []string {
	switch {
	case c.unparsed != nil:
		return []string{c.source.Text}
	case c.Normalize:
		return []string{c.Text, c.source.Text}
	}
	return []string{c.source.Text, c.Text}
}

// findByStructure wants the same references in any order, because a client that names other ones means to
// change them. An Avro schema may also come without any: a generated class has them written out.
func (s *State) findByStructure(p Parser, c *candidate, versions []*Version) (*Version, error) {
	if writtenOut := c.Type == "" && len(c.References) == 0; !writtenOut {
		references := c.referenceTargets(c.References)
		versions = slices.DeleteFunc(versions, func(v *Version) bool {
			return !slices.Equal(c.referenceTargets(v.References), references)
		})
	}
	if len(versions) == 0 {
		return nil, nil
	}
	structureOf := func(source Source) (string, error) { return p.Structure(source, c.Normalize) }
	structure, err := structureOf(c.source)
	if err != nil {
		return nil, err
	}
	return s.findByForm(versions, structureOf, structure)
}

// findByForm returns the first version whose form is the wanted one. It skips those that cannot be parsed.
func (s *State) findByForm(
	versions []*Version, form func(Source) (string, error), want string,
) (*Version, error) {
	for _, v := range versions {
		source, err := s.SourceOf(v)
		if err != nil {
			continue
		}
		text, err := form(source)
		if isTimeout(err) {
			return nil, err
		}
		if err == nil && text == want {
			return v, nil
		}
	}
	return nil, nil
}

// sameInContext returns a version of any subject in the candidate's context that has its body, or nil.
func (s *State) sameInContext(c *candidate) *Version {
	body := c.Body
	for _, text := range c.texts() {
		body.Text = text
		for v := range s.WithGUID(body.Digest()) {
			if contextOf(v.Subject) == contextOf(c.Subject) && v.Equal(&body) {
				return v
			}
		}
	}
	return nil
}

// matchesAttributes ignores the metadata or the rule set if the request has none, as a serializer's has.
func (c *candidate) matchesAttributes(v *Version) bool {
	matches := func(sent, stored []byte) bool { return sent == nil || bytes.Equal(sent, stored) }
	return c.Type == v.Type && matches(c.Metadata, v.Metadata) && matches(c.RuleSet, v.RuleSet)
}

func (c *candidate) matchesReferences(v *Version) bool {
	if c.Normalize {
		return slices.Equal(c.References, sortedReferences(v.References))
	}
	return slices.Equal(c.References, v.References)
}
