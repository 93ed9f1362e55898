package mirrortag

import (
	"strings"
	"testing"
)

const stored = "sealed:restore:orders:AQAAAAAAAAAAAAAAAAAAAA:a:b"

func TestParse(t *testing.T) {
	want := Setting{Sealed, Source{Restore: true, Cluster: "a:b", Topic: "orders", TopicID: [16]byte{1}}}
	if got := Parse(stored); got != want {
		t.Errorf("got %+v", got)
	}
	for _, edit := range [][2]string{
		{"sealed", "none"}, {"sealed", "paused"}, {"restore", "link"}, {"AQ", "A"}, {"AQ", "AQAAAA"}, {":a:b", ""}, {stored, " "},
	} {
		if value := strings.Replace(stored, edit[0], edit[1], 1); Parse(value).State != Invalid {
			t.Errorf("%q was understood", value)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(stored)
	f.Fuzz(func(t *testing.T, value string) {
		if s := Parse(value); s.State != Invalid && s.String() != value {
			t.Errorf("%q became %q", value, s)
		}
	})
}
