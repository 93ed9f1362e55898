package web_test

import (
	"crypto/tls"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// visitor requests pages of one console.
type visitor struct {
	t              *testing.T
	url            string
	user, password string
	tls            *tls.Config
	header         http.Header
}

var htmlTags = regexp.MustCompile(`<[^>]*>`)

// fetch returns a response with its body, or nil with the text of the error.
func (v visitor) fetch(path string) (*http.Response, string) {
	return v.send(http.MethodGet, path, "")
}

func (v visitor) send(method, path, content string) (*http.Response, string) {
	req, err := http.NewRequest(method, v.url+path[1:], strings.NewReader(content))
	check(v.t, err)
	if v.user != "" {
		req.SetBasicAuth(v.user, v.password)
	}
	maps.Copy(req.Header, v.header)
	resp, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: v.tls}).RoundTrip(req)
	if err != nil {
		return nil, err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp, string(body)
}

// get returns the status and the text of a page, with single spaces.
func (v visitor) get(path string) string { return textOf(v.fetch(path)) }

func textOf(resp *http.Response, body string) string {
	if resp == nil {
		return body
	}
	text := html.UnescapeString(htmlTags.ReplaceAllString(body, " "))
	return fmt.Sprint(resp.StatusCode, " ", strings.Join(strings.Fields(text), " "), " ")
}

// expect waits until a page matches a pattern, and checks that it then has none of the hidden strings.
func (v visitor) expect(path, pattern string, hidden ...string) {
	v.t.Helper()
	text := v.get(path)
	for deadline := time.Now().Add(time.Minute); !regexp.MustCompile(pattern).MatchString(text); text = v.get(path) {
		if time.Now().After(deadline) {
			v.t.Fatalf("%s does not match %s: %.4s%s", path, pattern, text, text[max(4, len(text)-2000):])
		}
		time.Sleep(50 * time.Millisecond)
	}
	for _, s := range hidden {
		if strings.Contains(text, s) {
			v.t.Errorf("%s shows %s", path, s)
		}
	}
}

func znodeFor(path, data, scheme, id string) zkclient.Node {
	acl := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: scheme, ID: id}}}
	return zkclient.Node{Path: path, Data: []byte(data), ACL: acl}
}

func (v visitor) as(user, password string) visitor {
	v.user, v.password = user, password
	return v
}
