package onbehalf

import (
	"net/netip"
	"testing"

	"github.com/kalda/kalda/internal/format/principal"
)

func FuzzDecodeClient(f *testing.F) {
	for _, host := range []string{"127.0.0.1", "::1", "fe80::1%eth0"} {
		want := Client{principal.User("CN=a,O=b"), netip.MustParseAddr(host)}
		if got, ok := DecodeClient(want.Encode()); !ok || got != want {
			f.Errorf("got %v, want %v", got, want)
		}
		f.Add(want.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, ok := DecodeClient(b); ok {
			if again, _ := DecodeClient(c.Encode()); again != c {
				t.Errorf("%v became %v", c, again)
			}
		}
	})
}
