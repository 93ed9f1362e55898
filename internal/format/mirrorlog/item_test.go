package mirrorlog

import "testing"

func FuzzItemKey(f *testing.F) {
	f.Add("a name\x00")
	f.Fuzz(func(t *testing.T, name string) {
		DecodeItemKey([]byte(name))
		want := Scope{Owner: "cluster", Section: SectionSchemas}
		if scope, got, ok := DecodeItemKey(want.ItemKey(name)); !ok || scope != want || got != name {
			t.Errorf("got %v, %q, %t", scope, got, ok)
		}
	})
}
