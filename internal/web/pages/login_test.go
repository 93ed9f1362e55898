package pages

import (
	"net/url"
	"strings"
	"testing"
)

var returnAddresses = map[string]bool{ // whether each is kept
	"topics/orders/records?key=a%20b&from=2025-03-01T14:30:00Z": true,
	"group?name=../..":       true,
	"https://other.test/":    false,
	"//other.test":           false,
	"/topics":                false,
	`\other.test`:            false,
	"\t//other.test":         false,
	"javascript:alert(1)":    false,
	"../other-application":   false,
	"topics/%2e%2e/%2E%2E/x": false,
	"a\r\nSet-Cookie: a=b":   false,
}

func TestReturnAddress(t *testing.T) {
	for text, isKept := range returnAddresses {
		want := ""
		if isKept {
			want = text
		}
		if got := returnAddress(text); got != want {
			t.Errorf("returnAddress(%q) = %q; want %q", text, got, want)
		}
	}
}

func FuzzReturnAddress(f *testing.F) {
	for text := range returnAddresses {
		f.Add(text)
	}
	login := &url.URL{Scheme: "https", Host: "console.test", Path: "/kafka/login"}
	f.Fuzz(func(t *testing.T, text string) {
		target, err := login.Parse("./" + returnAddress(text))
		if err != nil || !strings.HasPrefix(target.String(), "https://console.test/kafka/") {
			t.Errorf("%q leads to %v, %v; want an address below the console's root", text, target, err)
		}
	})
}
