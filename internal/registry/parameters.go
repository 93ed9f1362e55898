package registry

import (
	"regexp"
	"slices"
	"sync"

	"github.com/kalda/kalda/internal/core/subjects"
)

// A parameter of Confluent's API that Kalda cannot follow is refused, but only where it would change the
// answer. Serializers send some routinely, even to routes that Kalda lacks, and then need the status 404.
// Names that the API does not have are ignored, as by Confluent's server: clients and proxies add their own.

// extensions matches a Protobuf text that may declare an extension, or use one as an option.
var extensions = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\b(extend|extensions)\s|(\boption|[\[,])\s*\(`)
})

func errUnsupported(what string) error {
	return subjects.NotPermitted.Errorf("Kalda does not support %s", what)
}

// checkShowable refuses a request for a view of a version that Kalda cannot give.
func (q *request) checkShowable(v *subjects.Version) error {
	dropsExtensions := q.query.Get("format") == "ignore_extensions" && v.Type == "PROTOBUF"
	switch {
	case q.query.Get("findTags") != "" && inlineTags().MatchString(v.Text):
		return errUnsupported("the parameter findTags for a schema with tags")
	case dropsExtensions && extensions().MatchString(v.Text):
		return errUnsupported("format=ignore_extensions for a schema with extensions")
	}
	return nil
}

// checkNoAssociationFilter refuses a listing that selects schemas by their associations.
func (q *request) checkNoAssociationFilter() error {
	if slices.Contains(q.query["lifecycle"], "NONE") { // This selects those without any, which is all of them.
		return nil
	}
	for _, name := range []string{"resourceType", "associationType", "lifecycle"} {
		if q.query.Get(name) != "" {
			return errUnsupported("the parameter " + name)
		}
	}
	return nil
}
