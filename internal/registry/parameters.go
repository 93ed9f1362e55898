package registry

import (
	"encoding/json"
	"regexp"
	"strconv"
	"sync"

	"github.com/kalda/kalda/internal/core/subjects"
)

// Each parameter and field of Confluent's API takes effect, or is refused here. Names that the API does not
// have are ignored, as Confluent's server ignores them: clients and proxies add their own.

var (
	// inlineTags matches the text of a schema that may have tags, in any of the languages.
	inlineTags = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`"confluent:tags"|_meta\)[^;]*\btags\b`)
	})
	// extensions matches a Protobuf text that may declare an extension, or use one as an option.
	extensions = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\b(extend|extensions)\s|(\boption|[\[,])\s*\(`)
	})
)

func errUnsupported(what string) error {
	return subjects.NotPermitted.Errorf("Kalda does not support %s", what)
}

func (q *request) checkParameters() error {
	for _, name := range []string{"findTags", "resourceType", "associationType", "lifecycle"} {
		if q.query.Get(name) != "" {
			return errUnsupported("the parameter " + name)
		}
	}
	for _, name := range []string{"offset", "limit"} {
		text := q.query.Get(name)
		if text == "" {
			continue
		}
		if _, err := strconv.Atoi(text); err != nil {
			return subjects.BadRequest.Errorf("The parameter %s is not a number", name)
		}
	}
	return nil
}

// checkFormat refuses a format that Kalda cannot print, unless it would leave the version's text as it is.
func checkFormat(format string, v *subjects.Version) error {
	switch {
	case format == "resolved" && v.Type == "" && len(v.References) > 0:
		return errUnsupported("format=resolved for a schema with references")
	case format == "ignore_extensions" && v.Type == "PROTOBUF" && extensions().MatchString(v.Text):
		return errUnsupported("format=ignore_extensions for a schema with extensions")
	}
	return nil
}

// registration is the body of a request to register a schema.
type registration struct {
	subjects.Request
	TagsToAdd     []json.RawMessage `json:"schemaTagsToAdd"`
	TagsToRemove  []json.RawMessage `json:"schemaTagsToRemove"`
	PropagateTags bool              `json:"propagateSchemaTags"`
}

// checkTags refuses a registration that asks the registry to edit the tags in the schema's text.
func (b *registration) checkTags(previous *subjects.Version) error {
	switch {
	case len(b.TagsToAdd) > 0:
		return errUnsupported("the field schemaTagsToAdd")
	case len(b.TagsToRemove) > 0:
		return errUnsupported("the field schemaTagsToRemove")
	case b.PropagateTags && previous != nil && inlineTags().MatchString(previous.Text):
		return errUnsupported("the field propagateSchemaTags after a version with tags")
	}
	return nil
}
