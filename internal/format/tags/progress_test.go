package tags

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzProgress(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{8, 1, 0xff, 0xff, 3, 2, 4})
	f.Fuzz(func(t *testing.T, field []byte) {
		var in, out kmsg.Tags
		in.Set(CompactionProgress, field)
		p, ok := GetProgress(&in)
		if values, _ := decode(field); ok != (len(values) >= 3) {
			t.Fatalf("%v: accepted is %t", values, ok)
		}
		SetProgress(&out, p)
		if again, _ := GetProgress(&out); !reflect.DeepEqual(p, again) {
			t.Errorf("%v became %v", p, again)
		}
	})
}
