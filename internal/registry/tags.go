package registry

import (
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
	return regexp.MustCompile(`"confluent:tags"|_meta\)[^;]*\btags\b`)
})

// registration is the body of a request to register a schema.
type registration struct {
	subjects.Request
	TagsToAdd     []json.RawMessage `json:"schemaTagsToAdd"`
	TagsToRemove  []json.RawMessage `json:"schemaTagsToRemove"`
	PropagateTags bool              `json:"propagateSchemaTags"`
}

// checkTags checks next, the version that a registration has found or would add. previous may be nil.
func (p parser) checkTags(r *registration, previous, next *subjects.Version) error {
	switch {
	case len(r.TagsToAdd) > 0:
		return errUnsupported("the field schemaTagsToAdd")
	case len(r.TagsToRemove) > 0:
		return errUnsupported("the field schemaTagsToRemove")
	case !r.PropagateTags || previous == nil || previous == next || !inlineTags().MatchString(previous.Text):
		return nil
	}
	if err := p.cache.checks.acquire(p.ctx, p.from); err != nil {
		return err
	}
	defer p.cache.checks.release(p.from)
	if !keepsTags(previous, next) {
		return errUnsupported("the field propagateSchemaTags for a schema that lacks tags of the latest version")
	}
	return nil
}

// keepsTags reports whether next has the tags of previous in the same places.
func keepsTags(previous, next *subjects.Version) bool {
	if previous.Type == "PROTOBUF" {
		return keepsTaggedStatements(previous.Text, next.Text)
	}
	before, err := jsontree.ParseWithComments(previous.Text)
	if err != nil {
		return false
	}
	after, err := jsontree.ParseWithComments(next.Text)
	return err == nil && keepsTaggedValues(before, after)
}

func keepsTaggedStatements(before, after string) bool {
	withoutSpace := strings.NewReplacer(" ", "", "\n", "")
	remaining := map[string]int{}
	for statement := range strings.SplitSeq(withoutSpace.Replace(after), ";") {
		remaining[statement]++
	}
	for statement := range strings.SplitSeq(before, ";") {
		compact := withoutSpace.Replace(statement)
		remaining[compact]--
		if remaining[compact] < 0 && inlineTags().MatchString(statement) {
			return false
		}
	}
	return true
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
