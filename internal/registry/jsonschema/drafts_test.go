package jsonschema

import (
	"fmt"
	"sync"
	"testing"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The schemas arrive at the same time, and each needs the metaschema that its draft names.
func TestParse_ChecksEachDraftAgainstItsMetaschema(t *testing.T) {
	var parsing sync.WaitGroup
	for _, draft := range []string{"draft-04", "draft-06", "draft-07", "draft/2019-09", "draft/2020-12"} {
		parsing.Go(func() {
			for minLength, wantValid := range map[string]bool{`1`: true, `"one"`: false} {
				const form = `{"$schema":"https://json-schema.org/%s/schema","type":"string","minLength":%s}`
				text := fmt.Sprintf(form, draft, minLength)
				if _, err := Parse(schema.Source{Text: text}); (err == nil) != wantValid {
					t.Errorf("%s: the error is %v", text, err)
				}
			}
		})
	}
	parsing.Wait()
}
