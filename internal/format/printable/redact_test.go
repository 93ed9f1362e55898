package printable

import (
	"cmp"
	"testing"
)

func TestRedactURLs(t *testing.T) {
	for text, want := range map[string]string{
		"s3://id:pw@b/p":                         "s3://[hidden]@b/p",
		"s3://id:12/a+b@b":                       "s3://[hidden]@b",
		"https://me@corp:p@s/s#?@[::1]:8/k":      "https://[hidden]@[::1]:8/k",
		"https://:two words@h":                   "https://[hidden]@h",
		"http://a:1234@h,http://b:y@i":           "http://[hidden]@h,http://[hidden]@i",
		`Get "http://a:x@h": ask me@corp`:        `Get "http://[hidden]@h": ask me@corp`,
		"https://h:1/t?a=1&client_secret=x@&b=2": "https://h:1/t?a=1&client_secret=[hidden]&b=2",
		"https://id:7/pw@h/t":                    "https://[hidden]@h/t",
		"https://id:7?pw@h":                      "https://[hidden]@h",
		"https://h:8443/users/me@corp":           "https://[hidden]@corp",
		"https://h:8443/users/me%40corp":         "",
		"https://h/users/me@corp":                "",
		"https://me@h:8443":                      "",
		"file:///C:/a@b":                         "",
		"1@C://a:1,2@C://[::1]:1,3@C://c:1":      "",
		"PLAINTEXT://:9092, SSL://h:9093":        "",
	} {
		got := RedactURLs(text)
		if got != cmp.Or(want, text) || RedactURLs(got) != got || IsRedactedURL(got) != (want != "") {
			t.Errorf("%s became %s", text, got)
		}
	}
}
