//go:build processes && unix

package console

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// initNode is the only node of a cluster that kalda init has made. Only its ports differ from the defaults.
type initNode struct {
	*launch.Kafka
	t          *testing.T
	url, admin string
}

func startInitNode(t *testing.T) initNode {
	const defaultControllerPort = 9093
	e := suite.New(t)
	k, folder := e.NewKafka("node1", launch.Kalda, 1), filepath.Join(e.Work, "cluster")
	listeners := fmt.Sprintf("listeners=CLIENT://%s,INTERNAL://127.0.0.1:%d,CONTROLLER://%s",
		k.Address(), e.Port(), k.ControllerAddress())
	run(t, e.Kalda, "init", folder, "--nodes", "127.0.0.1",
		"--port-offset", fmt.Sprint(k.ControllerPort-defaultControllerPort), "--override", listeners,
		"--override", "advertised."+listeners, "--override", "kalda.http.listener="+k.HTTPAddress())
	k.ConfigFile = filepath.Join(folder, "127.0.0.1", "server.properties")
	run(t, e.Kalda, "storage", "format", "-c", k.ConfigFile)
	suite.Must(t, k.Launch())
	n := initNode{k, t, "https://" + k.HTTPAddress(), filepath.Join(folder, "admin.properties")}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	eventually(t, func() error {
		resp, err := client.Get(n.url + "/health/ready")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("the node answers %s; want it to be ready", resp.Status)
		}
		return nil
	})
	return n
}

// administer runs a tool with the administrator's login.
func (n initNode) administer(line string) {
	n.t.Helper()
	line += " --bootstrap-server " + n.Address()
	run(n.t, append(append([]string{n.Env.Kalda}, strings.Fields(line)...), "--command-config", n.admin)...)
}

func (n initNode) setPassword(user, password string) {
	n.administer("configs --alter --entity-type users --entity-name " + user +
		" --add-config SCRAM-SHA-512=[password=" + password + "]")
}

func (b *browser) useLoginPage(user, password string) {
	b.t.Helper()
	b.await("h1", "^Log in$")
	b.eval(`document.querySelector("input[name=user]").value = ""`, nil)
	b.fill("input[name=user]", user)
	b.submit("password", password)
}

func TestBrowser_LoginOnANewCluster(t *testing.T) {
	node := startInitNode(t)
	node.setPassword("shop", "first")
	node.administer("acls --add --allow-principal User:shop --operation All --topic shop- --resource-pattern-type prefixed")
	node.administer("topics --create --topic payroll-events")
	node.administer("topics --create --topic shop-events")
	b := startBrowser(t)
	b.call(http.MethodPost, "/goog/cdp/execute",
		object{"cmd": "Security.setIgnoreCertificateErrors", "params": object{"ignore": true}}, nil)

	b.open(node.url + "/topics/shop-events/records?partition=0")
	b.inspectBothWidths("login")
	b.useLoginPage(markup, "wrong")
	b.await("#error", "password is wrong")
	b.inspectBothWidths("login-refused")
	b.useLoginPage("shop", "first")
	b.expect("h1", "^shop-events / records$")
	b.click("Produce")
	b.fill("textarea[name=value]", `{"sent":"by shop"}`)
	b.press("#submit")
	b.click("records")
	b.expect("#records tbody", `{"sent":"by shop"}`)
	b.inspectBothWidths("records-logged-in")
	for _, path := range []string{"/", "/topics", "/groups", "/users", "/topics/shop-events/records", "/login"} {
		b.open(node.url + path)
		var source string
		b.call(http.MethodGet, "/source", nil, &source)
		if strings.Contains(source, "payroll") {
			t.Errorf("%s names another team's topic:\n%s", path, source)
		}
	}
	submitFromAnotherSite(b, node)

	b.open(node.url + "/topics/shop-events/tail")
	node.setPassword("shop", "second")
	b.await("#outcome", "^Stopped: .* session has ended")
	b.open(node.url + "/login?next=" + url.QueryEscape("https://other.test/"))
	b.useLoginPage("shop", "second")
	b.await("#logout", "Log out") // The overview, not the other site.
	b.press("#logout")
	b.await("#done", "logged out")
	b.open(node.url + "/topics")
	b.useLoginPage("shop", "second")
	b.expect("#topics", "shop-events")
	node.administer("configs --alter --entity-type users --entity-name shop --delete-config SCRAM-SHA-512")
	b.expect("h1", "^Log in$")
}

// submitFromAnotherSite serves the other site on the console's host, so the browser does send the cookie.
func submitFromAnotherSite(b *browser, node initNode) {
	other := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `<!doctype html><form method="post" action="%s%s"><input name="user" value="shop">
			<input name="password" value="first"><input name="nonce" value="1"><input name="value" value="forged">
			<button>Send</button></form>`, node.url, r.URL.Path)
	}))
	defer other.Close()
	for _, path := range []string{"/logout", "/login", "/topics/shop-events/produce"} {
		b.open(other.URL + path)
		b.press("button")
		b.await("#error", "another site")
	}
	b.open(node.url + "/topics/shop-events/records")
	b.await("#outcome", "^1 record found")
}

func TestBrowser_Sessions(t *testing.T) {
	const enable = "kalda.console.sessions.enable=true"
	brief, lasting := startWithLogins(t, enable, "kalda.console.sessions.lifetime.ms=3000"), startWithLogins(t, enable)
	_, err := kadm.NewClient(newClient(t, lasting)).CreateTopic(t.Context(), 1, 1, nil, "orders")
	suite.Must(t, err)
	b := startBrowser(t)
	b.open(startProxy(t, lasting) + "topics")
	b.useLoginPage("admin", "admin")
	b.expect("#topics", "orders")

	b.open(brief.url + "/topics")
	b.useLoginPage("admin", "admin")
	b.expect("h1", "^Log in$") // The reloads do not prolong the session.
	var cookies []object
	b.call(http.MethodGet, "/cookie", nil, &cookies)
	if len(cookies) != 2 {
		t.Errorf("the browser has the cookies %v; want one of each node on this host", cookies)
	}
	b.open(lasting.url + "/topics")
	b.expect("#topics", "orders")

	b.open(strings.Replace(brief.url, "//", "//alice:alice@", 1) + "/login?basic=1")
	b.open(brief.url + "/topics")
	b.await("header", "alice")
}
