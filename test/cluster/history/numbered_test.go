package history

import (
	"slices"
	"strings"
	"testing"
)

func TestCheckNumbered(t *testing.T) {
	for name, c := range map[string]struct {
		ackedAt int64  // the offset of the only acknowledged value, which is 9
		final   string // a value for each offset
		want    []Kind
	}{
		"clean":                 {1, "8 9 10", nil},
		"lost":                  {1, "8", []Kind{Lost}},
		"overwritten":           {1, "8 10", []Kind{Lost, Conflict}},
		"moved":                 {1, "9", []Kind{Duplicated}},
		"unacknowledged, twice": {0, "9 10 10", []Kind{Duplicated}},
		"out of order":          {1, "10 9", []Kind{Reordered}},
		"no number":             {1, "x 9", []Kind{Phantom}},
		"no offset":             {-1, "9", []Kind{Conflict}},
	} {
		var final []Record
		for offset, value := range strings.Fields(c.final) {
			final = append(final, Record{Position{"t-0", int64(offset)}, value})
		}
		found := CheckNumbered([]Record{{Position{"t-0", c.ackedAt}, "9"}}, final)
		got := slices.DeleteFunc(Kinds(), func(k Kind) bool { return found[k] == nil })
		if !slices.Equal(got, c.want) || (found.Err() == nil) != (c.want == nil) {
			t.Errorf("%s: %v, want %q", name, found.Err(), c.want)
		}
	}
}
