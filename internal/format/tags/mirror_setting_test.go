package tags

import (
	"strings"
	"testing"
)

const stored = "sealed:restore:orders:AQAAAAAAAAAAAAAAAAAAAA:a:b"

func TestParseMirror(t *testing.T) {
	want := MirrorSetting{MirrorSealed, MirrorSource{Restore: true, Cluster: "a:b", Topic: "orders", TopicID: [16]byte{1}}}
	if got := ParseMirror(stored); got != want {
		t.Errorf("got %+v", got)
	}
	for _, edit := range [][2]string{
		{"sealed", "none"}, {"sealed", "paused"}, {"restore", "link"}, {"AQ", "A"}, {"AQ", "AQAAAA"}, {":a:b", ""}, {stored, " "},
	} {
		if value := strings.Replace(stored, edit[0], edit[1], 1); ParseMirror(value).State != MirrorInvalid {
			t.Errorf("%q was understood", value)
		}
	}
}

func FuzzParseMirror(f *testing.F) {
	f.Add(stored)
	f.Fuzz(func(t *testing.T, value string) {
		if s := ParseMirror(value); s.State != MirrorInvalid && s.String() != value {
			t.Errorf("%q became %q", value, s)
		}
	})
}
