package principal

import "testing"

func TestEncode(t *testing.T) {
	p := Principal{Type: "User", Name: "a:b", TokenAuthenticated: true}
	if got, want := string(p.Encode()), "\x00\x00\x05User\x04a:b\x01\x00"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if parsed, ok := Parse(p.String()); !ok || !parsed.Is(p) || parsed.Is(Anonymous()) {
		t.Errorf("parsed %v", parsed)
	}
	for n := range len(p.Encode()) {
		if _, ok := Decode(p.Encode()[:n]); ok {
			t.Errorf("accepted the first %d bytes", n)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Anonymous().Encode())
	f.Add([]byte("\x00\x00\x01\x01\x01\xff\xff\xff\xff\x0f\x00\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, ok := Decode(b); ok {
			if again, ok := Decode(p.Encode()); !ok || again != p {
				t.Errorf("%v became %v", p, again)
			}
		}
	})
}
