//go:build processes && unix

package console

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/transport/porttest"
	"github.com/kalda/kalda/test/suite"
)

var chromium = flag.String("chromium", "chromium", "the browser; chromedriver must be on the PATH")

type object = map[string]any

// browser is a headless Chromium, driven by the W3C WebDriver protocol.
type browser struct {
	t         *testing.T
	session   string
	downloads string // a directory
}

func startBrowser(t *testing.T) *browser {
	binary, err := exec.LookPath(*chromium)
	suite.Must(t, err)
	args := []string{
		"--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir=" + t.TempDir(),
	}
	if os.Geteuid() == 0 { // Chromium refuses to run its sandbox as root.
		args = append(args, "--no-sandbox")
	}
	addr := porttest.Addr(t)
	spawn(t, "chromedriver", "--port="+strings.TrimPrefix(addr, "127.0.0.1:"))
	eventually(t, func() error { _, err := get("http://" + addr + "/status"); return err })
	b := &browser{t, "http://" + addr + "/session", t.TempDir()}
	var created struct{ SessionID string }
	b.call(http.MethodPost, "", object{"capabilities": object{"alwaysMatch": object{
		"goog:chromeOptions": object{
			"binary": binary, "args": args, "prefs": object{"download.default_directory": b.downloads},
		},
		"goog:loggingPrefs": object{"browser": "ALL"},
	}}}, &created)
	b.session += "/" + created.SessionID
	t.Cleanup(func() { b.call(http.MethodDelete, "", nil, nil) })
	b.emulate(1280, "light")
	b.setTimeZone("UTC")
	return b
}

func (b *browser) call(method, path string, in object, out any) {
	b.t.Helper()
	var body bytes.Buffer
	if in != nil {
		suite.Must(b.t, json.NewEncoder(&body).Encode(in))
	}
	req, err := http.NewRequest(method, b.session+path, &body)
	suite.Must(b.t, err)
	resp, err := http.DefaultClient.Do(req)
	suite.Must(b.t, err)
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		b.t.Fatalf("%s %v: %.400s", path, in, answer)
	}
	suite.Must(b.t, json.Unmarshal(answer, &struct{ Value any }{out}))
}

func (b *browser) emulate(width int, scheme string) {
	for command, params := range map[string]object{
		"setDeviceMetricsOverride": {"width": width, "height": 860, "deviceScaleFactor": 1, "mobile": false},
		"setEmulatedMedia":         {"features": []object{{"name": "prefers-color-scheme", "value": scheme}}},
	} {
		b.call(http.MethodPost, "/goog/cdp/execute", object{"cmd": "Emulation." + command, "params": params}, nil)
	}
}

func (b *browser) setTimeZone(name string) {
	b.call(http.MethodPost, "/goog/cdp/execute",
		object{"cmd": "Emulation.setTimezoneOverride", "params": object{"timezoneId": name}}, nil)
}

func (b *browser) eval(script string, out any) {
	b.t.Helper()
	b.call(http.MethodPost, "/execute/sync", object{"script": script, "args": []any{}}, out)
}

func (b *browser) open(url string) { b.call(http.MethodPost, "/url", object{"url": url}, nil) }

func (b *browser) element(using, value string) string {
	b.t.Helper()
	var found map[string]string
	b.call(http.MethodPost, "/element", object{"using": using, "value": value}, &found)
	return "/element/" + found["element-6066-11e4-a52e-4f735466cecf"]
}

// navigate acts on an element and waits for the page that this leads to.
func (b *browser) navigate(action string, in object) {
	b.t.Helper()
	b.eval("window.previous = true", nil)
	b.call(http.MethodPost, action, in, nil)
	eventually(b.t, func() error {
		var loaded bool
		if b.eval("return !window.previous && document.readyState == 'complete'", &loaded); !loaded {
			return fmt.Errorf("%s loads no page", action)
		}
		return nil
	})
}

func (b *browser) click(link string) {
	b.t.Helper()
	b.expect("body", regexp.QuoteMeta(link)) // A page leaves out what a slow node did not report in time.
	b.navigate(b.element("link text", link)+"/click", object{})
}

// submit types into a field and presses Enter.
func (b *browser) submit(field, text string) {
	b.t.Helper()
	b.navigate(b.element("css selector", "input[name="+field+"]")+"/value", object{"text": text + "\ue007"})
}

// fill types at the end of a field.
func (b *browser) fill(selector, text string) {
	b.t.Helper()
	b.call(http.MethodPost, b.element("css selector", selector)+"/value", object{"text": text}, nil)
}

// choose clicks an option or a checkbox.
func (b *browser) choose(selector string) {
	b.t.Helper()
	b.call(http.MethodPost, b.element("css selector", selector)+"/click", object{}, nil)
}

// press clicks the button of a form.
func (b *browser) press(selector string) {
	b.t.Helper()
	b.navigate(b.element("css selector", selector)+"/click", object{})
}

// match checks the visible text of an element, with single spaces, against a pattern.
func (b *browser) match(selector, pattern string) error {
	var text string
	b.eval(fmt.Sprintf("return document.querySelector(%q)?.innerText", selector), &text)
	if text = strings.Join(strings.Fields(text), " "); !regexp.MustCompile(pattern).MatchString(text) {
		return fmt.Errorf("%s shows %.2000q, want %s", selector, text, pattern)
	}
	return nil
}

// expect reloads the page until an element matches.
func (b *browser) expect(selector, pattern string) {
	b.t.Helper()
	eventually(b.t, func() error {
		err := b.match(selector, pattern)
		if err != nil {
			b.call(http.MethodPost, "/refresh", object{}, nil)
		}
		return err
	})
}

// await is expect without reloading.
func (b *browser) await(selector, pattern string) {
	b.t.Helper()
	eventually(b.t, func() error { return b.match(selector, pattern) })
}

// download clicks a link and returns the file that the browser saves.
func (b *browser) download(link, name string) (data []byte) {
	b.t.Helper()
	b.call(http.MethodPost, b.element("link text", link)+"/click", object{}, nil)
	eventually(b.t, func() (err error) {
		if data, err = os.ReadFile(filepath.Join(b.downloads, name)); err == nil && len(data) == 0 {
			err = fmt.Errorf("%s is empty", name) // Chromium reserves the name first.
		}
		return err
	})
	return data
}

// inspect checks what must hold on every page, and takes a screenshot.
func (b *browser) inspect(name string) {
	b.t.Helper()
	var faults map[string]bool
	b.eval(`return {
		"has elements from users' markup": !!document.querySelector("script:not([src^='static/']), main img, marquee"),
		"loads from elsewhere": performance.getEntriesByType("resource").some(r => !r.name.startsWith(origin)),
		"has no style": getComputedStyle(document.body).margin != "0px",
		"is wider than the window": document.documentElement.scrollWidth > innerWidth,
	}`, &faults)
	var log []struct{ Source, Message string }
	b.call(http.MethodPost, "/se/log", object{"type": "browser"}, &log)
	for _, entry := range log {
		faults["breaks its policy: "+entry.Message] = entry.Source == "security"
	}
	for fault, found := range faults {
		if found {
			b.t.Errorf("page %s %s", name, fault)
		}
	}
	if *suite.Shots != "" {
		var png []byte
		b.call(http.MethodGet, "/screenshot", nil, &png)
		suite.Must(b.t, os.MkdirAll(*suite.Shots, 0o755))
		suite.Must(b.t, os.WriteFile(filepath.Join(*suite.Shots, name+".png"), png, 0o644))
	}
}
