package subjects

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// An import stores the client's bytes, and another registry has its own printer. So a stored text may spell a
// schema otherwise than Kalda prints it.

// wordSum returns a hash of a text's words that ignores their order, spacing and punctuation. It selects the
// few stored texts that are worth parsing. A spelling with other words is missed, and gets an id of its own.
func wordSum(text string) string {
	const prime = 1099511628211 // as in FNV
	var sum, word uint64
	for i := range len(text) {
		c := text[i]
		if isAlphanumeric(c) {
			word = (word ^ uint64(c)) * prime
		} else {
			sum, word = sum+word*word, 0 // Without the square, words could swap letters unnoticed.
		}
	}
	return string(binary.BigEndian.AppendUint64(nil, sum+word*word))
}

// isAlphanumeric reports whether c is an ASCII letter or digit.
func isAlphanumeric(c byte) bool {
	isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	isDigit := '0' <= c && c <= '9'
	return isLetter || isDigit
}

// respelledInContext is sameInContext for a version that spells the candidate's schema otherwise.
func (s *State) respelledInContext(p Parser, c *candidate) (*Version, error) {
	var similar []*Version
	for _, sum := range slices.Compact([]string{wordSum(c.source.Text), wordSum(c.Text)}) {
		for v := range withPrefix(&s.byWords, sum) {
			if contextOf(v.Subject) == contextOf(c.Subject) {
				similar = append(similar, v)
			}
		}
	}
	return s.findRespelled(p, c, slices.CompactFunc(similar, func(a, b *Version) bool { return a.ID == b.ID }))
}

// findRespelled returns the first version that differs from the candidate only in its spelling, or nil.
func (s *State) findRespelled(p Parser, c *candidate, versions []*Version) (*Version, error) {
	references := sortedReferences(c.References)
	versions = slices.DeleteFunc(versions, func(v *Version) bool {
		return v.Type != c.Type || !bytes.Equal(v.Metadata, c.Metadata) || !bytes.Equal(v.RuleSet, c.RuleSet) ||
			!slices.Equal(sortedReferences(v.References), references)
	})
	if len(versions) == 0 {
		return nil, nil
	}
	structureOf := func(source Source) (string, error) { return p.Structure(source, false) }
	printed := c.source
	printed.Text = c.Text
	structure, err := structureOf(printed)
	if err != nil {
		return nil, err
	}
	return s.findByForm(versions, structureOf, structure)
}

// importedBody returns the body that an import stores. An id has one text, so if the request spells that
// schema otherwise, it is the id's body. In every other case it is the request's.
func (s *State) importedBody(p Parser, r Request) (schemalog.Body, error) {
	known := first(s.WithID(r.ID, r.Subject))
	retired, isRetired := s.retired.Get(indexKey(contextOf(r.Subject), r.ID))
	isSameText := known != nil && known.Equal(&r.Body)
	isFreeForText := known == nil && (!isRetired || retired.Matches(&r.Body))
	if isSameText || isFreeForText {
		return r.Body, nil
	}
	c, err := s.parse(p, r)
	if err == nil {
		err = c.unparsed
	}
	switch {
	case isTimeout(err):
		return r.Body, err
	case err == nil && known != nil:
		same, err := s.findRespelled(p, c, []*Version{known})
		if same != nil {
			return same.Body, nil
		}
		return r.Body, err
	case err == nil && retired.Matches(&c.Body): // Only the digest is left of it.
		return c.Body, nil
	}
	return r.Body, nil
}
