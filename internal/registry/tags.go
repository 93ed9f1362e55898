package registry

import (
	"crypto/sha256"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/registry/jsontree"
)

// Tags in a schema's text select the fields that a rule applies to, such as those to encrypt. Confluent's
// registry can edit them. Kalda cannot, so it refuses a registration that would need an edit.

const tagsProperty = "confluent:tags"

// inlineTags matches the text of a schema that may have tags, in any of the languages.
var inlineTags = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`"confluent:tags"|_meta\)([^;"]|"([^"\\]|\\.)*")*\btags\b`)
})

// registration is the body of a request to register a schema.
type registration struct {
	subjects.Request
	TagsToAdd     []json.RawMessage `json:"schemaTagsToAdd"`
	TagsToRemove  []json.RawMessage `json:"schemaTagsToRemove"`
	PropagateTags bool              `json:"propagateSchemaTags"`
}

// checkTags checks next, the version that a registration has found or would add.
func (p parser) checkTags(s *subjects.State, r *registration, next *subjects.Version) error {
	previous := s.Newest(r.Subject, false)
	switch {
	case len(r.TagsToAdd) > 0:
		return errUnsupported("the field schemaTagsToAdd")
	case len(r.TagsToRemove) > 0:
		return errUnsupported("the field schemaTagsToRemove")
	case !r.PropagateTags || previous == nil || previous == next || !inlineTags().MatchString(previous.Text):
		return nil
	}
	var kept bool
	var err error
	if previous.Type == "PROTOBUF" {
		kept, err = p.keepsProtobufTags(s, previous, next)
	} else {
		kept, err = p.keepsJSONTags(previous, next)
	}
	if err == nil && !kept {
		return errUnsupported("the field propagateSchemaTags for a schema that lacks tags of the latest version")
	}
	return err
}

// keepsProtobufTags prints both versions again, because another registry may have printed the stored one.
func (p parser) keepsProtobufTags(s *subjects.State, previous, next *subjects.Version) (bool, error) {
	var tagged [2]map[statement]int
	for i, v := range []*subjects.Version{previous, next} {
		source, err := s.SourceOf(v)
		if err != nil {
			return false, err
		}
		text, err := p.Print(source, false)
		if err != nil {
			return false, err
		}
		tagged[i] = taggedStatements(text)
	}
	for wanted, count := range tagged[0] {
		if tagged[1][wanted] < count {
			return false, nil
		}
	}
	return true, nil
}

// statement is a line of a Protobuf text, and its place.
type statement struct {
	scope [sha256.Size]byte // a digest of the headings of all blocks around it, since their names may be long
	line  string
}

// taggedStatements counts the statements that have tags. A canonical text has one statement on each line.
func taggedStatements(canonical string) map[statement]int {
	tagged := map[statement]int{}
	scopes := [][sha256.Size]byte{{}}
	for line := range strings.Lines(canonical) {
		line = strings.TrimSpace(line)
		scope := scopes[len(scopes)-1]
		if inlineTags().MatchString(line) {
			tagged[statement{scope, line}]++
		}
		switch {
		case strings.HasSuffix(line, "{"):
			if !strings.HasPrefix(line, "oneof ") { // Its fields belong to the message.
				scope = sha256.Sum256(append(scope[:], line...))
			}
			scopes = append(scopes, scope)
		case line == "}" && len(scopes) > 1:
			scopes = scopes[:len(scopes)-1]
		}
	}
	return tagged
}

// keepsJSONTags serves both Avro and JSON Schema.
func (p parser) keepsJSONTags(previous, next *subjects.Version) (bool, error) {
	if err := p.cache.checks.acquire(p.ctx, p.from); err != nil {
		return false, err
	}
	defer p.cache.checks.release(p.from)
	before, beforeErr := jsontree.ParseWithComments(previous.Text)
	after, afterErr := jsontree.ParseWithComments(next.Text)
	return beforeErr == nil && afterErr == nil && keepsTaggedValues(before, after), nil
}

// keepsTaggedValues compares two values at the same place. after is nil if its schema has no such place.
func keepsTaggedValues(before, after *jsontree.Value) bool {
	counterparts := map[string]*jsontree.Value{}
	if after != nil {
		for i, child := range after.Children {
			counterparts[placeOf(child, i)] = child
		}
	}
	for i, child := range before.Children {
		counterpart := counterparts[placeOf(child, i)]
		isLostTag := before.Key == tagsProperty && counterpart == nil
		if isLostTag || !keepsTaggedValues(child, counterpart) {
			return false
		}
	}
	return true
}

// placeOf identifies a value among its siblings, if possible so that a new sibling does not change that.
func placeOf(v *jsontree.Value, index int) string {
	switch name := v.Get("name"); {
	case v.Key != "":
		return v.Key
	case v.Is(jsontree.String):
		return v.Text
	case name.Is(jsontree.String):
		return name.Text
	}
	return strconv.Itoa(index)
}
