package subjects

import "github.com/kalda/kalda/internal/format/schemalog"

// The limits on a schema, and on all that it refers to, directly or not.
const (
	maxSchemaBytes = 1 << 20
	maxImports     = 1000
	maxImportBytes = 8 << 20
)

// Source is a schema's text, with the texts that it refers to.
type Source struct {
	Type, Text string
	Imports    []Import // each after those that it refers to itself
	Stored     bool     // a registry has accepted it, so it is parsed leniently
	// ReadsLeniently selects compatibilityPolicy=LENIENT when the schema is a comparison's reader.
	ReadsLeniently bool
}

// Import is a text that a schema refers to.
type Import struct{ Name, Text string }

// Parser knows the schema languages. Its errors are of type *Error, with InvalidSchema for a bad text.
type Parser interface {
	// Print returns a schema's canonical or normalized text.
	Print(schema Source, normalize bool) (string, error)
	// Structure returns a text that equal schemas share, even if only one has its references written out.
	Structure(schema Source, normalize bool) (string, error)
	// FormerText returns the text that Kalda 0.4.0 stored for a schema.
	FormerText(schema Source) (string, error)
	// Violations returns the rules for new schemas that a schema breaks.
	Violations(schema Source) ([]Violation, error)
	// CheckReads returns the reasons, if any, why reader cannot read what was written with writer.
	CheckReads(reader, writer Source) ([]string, error)
}

// SourceOf resolves the references of a stored version.
func (s *State) SourceOf(v *Version) (Source, error) { return s.source(v.Subject, &v.Body, true) }

func (s *State) source(subject string, body *schemalog.Body, stored bool) (Source, error) {
	r := resolver{state: s, seen: map[string]bool{}}
	err := r.resolve(subject, body.References)
	return Source{Type: body.Type, Text: body.Text, Imports: r.imports, Stored: stored}, err
}

type resolver struct {
	state   *State
	seen    map[string]bool // by name; the first version of a name counts
	imports []Import
	bytes   int
}

func (r *resolver) resolve(from string, references []schemalog.Reference) error {
	for _, ref := range references {
		if r.seen[ref.Name] {
			continue
		}
		r.seen[ref.Name] = true
		v, err := r.state.referenced(from, ref, true)
		if err != nil {
			return err
		}
		r.bytes += len(v.Text)
		if len(r.seen) > maxImports || r.bytes > maxImportBytes {
			return InvalidSchema.Errorf("Invalid schema: it refers to more than %d schemas or %d bytes", maxImports, maxImportBytes)
		}
		if err := r.resolve(v.Subject, v.References); err != nil {
			return err
		}
		r.imports = append(r.imports, Import{ref.Name, v.Text})
	}
	return nil
}

func (s *State) referenced(from string, ref schemalog.Reference, withDeleted bool) (*Version, error) {
	subject := Sibling(from, ref.Subject)
	if v, err := s.Version(subject, ref.Version, withDeleted && ref.Version != Latest); err == nil {
		return v, nil
	}
	why := "does not exist"
	if _, err := s.Version(subject, ref.Version, true); err == nil {
		why = "is deleted"
	}
	return nil, InvalidSchema.Errorf("Invalid schema: the reference %q names version %d of subject '%s', which %s",
		ref.Name, ref.Version, ref.Subject, why)
}
