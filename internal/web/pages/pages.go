// Package pages is the web console. Each page is a function that gathers a model within the user's
// ACLs, and an html/template that shows it. The only scripts are those in static, and nothing is loaded from
// elsewhere. A GET changes nothing; forms.go passes submitted forms to package actions.
//
// Whatever a client of the cluster wrote passes through displayName or preview, which bound its length and
// make control characters visible, and then through the templates' escaping. A download has the whole text,
// as JSON strings.
package pages

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/query/schemaquery"
	"github.com/kalda/kalda/internal/query/zkquery"
	"github.com/kalda/kalda/internal/web/actions"
	"github.com/kalda/kalda/internal/web/laghistory"
)

//go:embed templates static
var files embed.FS

const (
	maxRendering = 4  // pages that are being built
	maxScanning  = 2  // searches and downloads, which do not count as pages being built
	maxActing    = 2  // submitted forms, which do not count either
	maxAdmitted  = 24 // requests in progress; the listener's other connections stay free for health checks
	pageTimeout  = 8 * time.Second
	writeTimeout = 20 * time.Second // for a client to take the page, once it is built

	securityPolicy = "default-src 'none'; style-src 'self'; img-src 'self'; script-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'self'; frame-ancestors 'none'"
)

// Config says what a console shows.
type Config struct {
	Node     string // this node's name, such as "node 1"
	Health   *healthquery.Cache
	Gate     *access.Gate
	Sessions *access.Sessions // nil without a login page
	Contents access.Audience

	Kafka *Kafka // nil on a ZooKeeper server
	// ZooKeeper returns the ensemble that belongs to this node, or nil.
	ZooKeeper func() zkquery.Source
}

// Kafka is the cluster of a Kafka node.
type Kafka struct {
	*kafkaquery.Pool
	ClusterID string
	MinISR    func(topic string) int
	// DescribeTopic returns a topic's settings as this node would report them, without secrets.
	DescribeTopic func(overrides map[string]string) []config.Entry
	// Controller returns the broker that is the controller. It is nil unless in ZooKeeper mode.
	Controller func() meta.NodeID
	Actions    *actions.Guard
	Schemas    *schemaquery.Source // nil without a schema registry
	Lag        *laghistory.Recorder
	Policy     *acl.Policy // nil if this node has no authorizer
}

type console struct {
	Config
	templates                   func() *template.Template
	admitted                    atomic.Int32
	rendering, scanning, acting *slots
}

// New returns the console's handler. It parses the templates at the first request.
func New(cfg Config) http.Handler {
	c := &console{
		Config: cfg, rendering: newSlots(maxRendering), scanning: newSlots(maxScanning),
		acting: newSlots(maxActing),
	}
	c.templates = sync.OnceValue(func() *template.Template {
		return template.Must(template.New("").Funcs(templateFuncs()).ParseFS(files, "templates/*.html"))
	})
	mux := http.NewServeMux()
	if cfg.Kafka != nil {
		mux.Handle("GET /{$}", c.healthPage("Overview", "overview", overviewPage))
		mux.Handle("GET /topics", c.page("Topics", "topics", topicsPage))
		mux.Handle("GET /topics/{topic}", c.page("Topics", "topic", topicPage))
		c.handleRecords(mux)
		c.handleLogin(mux)
		mux.Handle("GET /brokers", c.healthPage("Brokers", "brokers", brokersPage))
		mux.Handle("GET /brokers/{broker}", c.page("Brokers", "broker", brokerPage))
		mux.Handle("GET /moves", c.page("Moves", "moves", movesPage))
		mux.Handle("GET /acls", c.page("ACLs", "acls", aclsPage))
		mux.Handle("GET /clients", c.page("Clients", "clients", clientsPage))
		mux.Handle("GET /users", c.page("Users", "users", usersPage))
		mux.Handle("GET /quotas", c.page("Quotas", "quotas", quotasPage))
		mux.Handle("GET /transactions", c.page("Transactions", "transactions", transactionsPage))
		mux.Handle("GET /groups", c.page("Groups", "groups", groupsPage))
		mux.Handle("GET /group", c.page("Groups", "group", groupPage)) // A name such as ".." fits no path.
		mux.Handle("GET /schemas", c.page("Schemas", "subjects", subjectsPage))
		mux.Handle("GET /schema", c.page("Schemas", "schema", schemaPage))
		c.handleForms(mux)
	} else {
		mux.Handle("GET /{$}", c.page("Ensemble", "ensemble", ensemblePage))
	}
	mux.Handle("GET /ensemble", c.healthPage("Ensemble", "ensemble", ensemblePage))
	mux.Handle("GET /znodes", c.page("Znodes", "znode", znodePage))
	mux.Handle("GET /static/console.css", staticFile("text/css; charset=utf-8"))
	mux.Handle("GET /static/console.js", staticFile("text/javascript; charset=utf-8"))
	mux.Handle("GET /static/icon.svg", staticFile("image/svg+xml"))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", securityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-store")
		h.Set("Connection", "close") // Browsers' idle connections would use up the listener's.
		mux.ServeHTTP(w, r)
	})
}

func staticFile(contentType string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", contentType)
		w.Header().Set("Cache-Control", "max-age=300")
		http.ServeFileFS(w, r, files, r.URL.Path)
	}
}

// request is one page in the making. The templates see its exported fields and methods.
type request struct {
	*Config
	http      *http.Request
	response  http.ResponseWriter
	templates *template.Template
	cluster   *kafkaquery.Cluster   // acts for User; nil on a ZooKeeper server
	schemas   *schemaquery.Registry // likewise; nil without a schema registry
	attempt   *actions.Attempt      // nil unless a form is submitted

	Query   url.Values
	Form    url.Values   // as submitted; empty for a GET
	Failure string       // of the submitted form
	User    *access.User // nil if the request is refused

	Section, Title string
	Refreshable    bool // false for a form, and for a page that may read many records
	Now            time.Time
	Model          any

	mu       sync.Mutex
	Warnings []string
}

// builder gathers a page's model. It returns none after a redirect.
type builder func(context.Context, *request) (model any, err error)

// route is how one path is served.
type route struct {
	section  string
	template string // empty if build writes the whole response
	build    builder
	slots    *slots        // one is held while build runs
	timeout  time.Duration // of build
	health   bool          // served even while the node's ACLs may be outdated
	action   string        // for the log; empty unless the page is a form
}

func (c *console) page(section, templateName string, build builder) http.HandlerFunc {
	return c.serve(route{section, templateName, build, c.rendering, pageTimeout, false, ""})
}

// healthPage serves a route that an operator needs when the node has lost its source of metadata. The page
// then lacks what other brokers would answer.
func (c *console) healthPage(section, templateName string, build builder) http.HandlerFunc {
	return c.serve(route{section, templateName, build, c.rendering, pageTimeout, true, ""})
}

// scan serves a route that may read many records.
func (c *console) scan(templateName string, build builder) http.HandlerFunc {
	return c.serve(route{"Topics", templateName, build, c.scanning, scanTimeout, false, ""})
}

func (c *console) serve(route route) http.HandlerFunc {
	return func(w http.ResponseWriter, hr *http.Request) {
		r := &request{
			Config: &c.Config, http: hr, response: w, templates: c.templates(), Query: hr.URL.Query(),
			Section: route.section, Title: route.section, Now: time.Now(),
			Refreshable: route.slots == c.rendering && route.action == "",
		}
		var err error
		if hr.Method == http.MethodPost {
			r.attempt = &actions.Attempt{Action: route.action}
			defer func() { r.logAttempt(err) }()
		}
		defer c.admitted.Add(-1)
		if c.admitted.Add(1) > maxAdmitted {
			err = errBusy
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		var out bytes.Buffer
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		if err = c.render(&out, r, route); err != nil && !r.redirectToLogin(err) {
			refusal := access.RefusalOf(err)
			r.Title, r.Model = http.StatusText(refusal.Status), oneLine(refusal)
			refusal.WriteHeader(w)
			out.Reset()
			_ = c.templates().ExecuteTemplate(&out, "error.html", r) // The status tells of the failure.
		}
		_, _ = out.WriteTo(w)
	}
}

var errBusy = errors.New("the console is busy; try again")

func (c *console) render(out *bytes.Buffer, r *request, route route) (err error) {
	var refusal *access.Refusal
	r.User, refusal = r.identify()
	if refusal != nil {
		return refusal
	}
	if r.attempt != nil {
		if err := c.Kafka.Actions.Admit(r.http); err != nil {
			return err
		}
	}
	if err := route.slots.acquire(r.http.Context()); err != nil {
		return err
	}
	defer route.slots.release()
	if c.Kafka != nil && !route.health {
		if err := c.Kafka.CheckACLs(); err != nil {
			return err
		}
	}
	if c.Kafka != nil {
		cluster, release := c.Kafka.As(*r.User.Kafka)
		defer release()
		r.cluster, r.schemas = cluster, c.Kafka.Schemas.As(*r.User.Kafka)
	}
	ctx, cancel := context.WithTimeout(r.http.Context(), route.timeout)
	defer cancel()
	ctx = kafkaquery.WithPreemption(ctx, route.slots.preempt)
	// The listener's deadline began before the wait for a slot. A test's recorder has none.
	_ = http.NewResponseController(r.response).SetWriteDeadline(time.Now().Add(route.timeout + writeTimeout))
	r.Model, err = route.build(ctx, r)
	if err != nil || r.Model == nil || route.template == "" {
		return err
	}
	return c.templates().ExecuteTemplate(out, route.template+".html", r)
}

// send writes a part of the page at once. After that, the builder must not fail.
func (r *request) send(templateName string, data any) {
	r.response.Header().Set("X-Accel-Buffering", "no") // for nginx
	// If the client is gone, the request's context ends.
	_ = r.templates.ExecuteTemplate(r.response, templateName, data)
	_ = http.NewResponseController(r.response).Flush()
}

func refuse(status int, format string, args ...any) error {
	return &access.Refusal{Status: status, Reason: fmt.Sprintf(format, args...)}
}

// require refuses a whole page, and logs the denial, unless the node's authorizer allows an operation. Pages
// need it because they begin with the node's own metadata, for which no broker is asked.
func (r *request) require(op acl.Operation, resource acl.ResourceType, name string) error {
	if r.User.Kafka.Authorize(op, resource, name) {
		return nil
	}
	what := strings.ToLower(resource.String()) + " " + name
	if resource == acl.Cluster {
		what = "the cluster"
	}
	return refuse(http.StatusForbidden, "You lack the %v permission on %s.", op, what)
}

// oneLine returns the distinct lines of a joined error, separated by semicolons.
func oneLine(err error) string {
	var lines []string
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "; ")
}

const maxWarnings = 5

// warn notes why a part of the page is missing.
func (r *request) warn(err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if len(r.Warnings) < maxWarnings && !slices.Contains(r.Warnings, line) {
			r.Warnings = append(r.Warnings, line)
		}
	}
}

// whyNoContents returns the reason why this request gets no records or znode data, or "".
func (r *request) whyNoContents() string {
	switch {
	case r.Contents.Includes(r.http):
		return ""
	case r.Contents == access.Loopback:
		return "Contents (records and znode data) are shown only at localhost on the node's own machine. kalda.console.contents=all shows them to other clients too."
	}
	return "Contents (records and znode data) are hidden. Set kalda.console.contents to loopback or all to show them."
}

// With returns a link to this page with one parameter changed, or removed if the value is empty.
func (r *request) With(name string, value any) string {
	query := r.http.URL.Query()
	query.Set(name, fmt.Sprint(value))
	query.Del(receiptParameter)
	if value == "" {
		query.Del(name)
	}
	return r.Self() + "?" + query.Encode()
}

// Root is the console's root, relative to this page. It is the base of all links, so that they also work
// below a proxy's sub-path.
func (r *request) Root() string {
	return "./" + strings.Repeat("../", strings.Count(r.http.URL.EscapedPath(), "/")-1)
}

// Self is this page's path, relative to Root.
func (r *request) Self() string { return "." + r.http.URL.EscapedPath() }

// SeesCluster reports whether the user may open the pages about clients, brokers, moves, users and ACLs.
func (r *request) SeesCluster() bool { return r.User.MayOnCluster(acl.Describe) }

// HasZooKeeper reports whether there are ZooKeeper pages.
func (r *request) HasZooKeeper() bool { return r.ZooKeeper != nil && r.ZooKeeper() != nil }

// matches reports whether a name passes the page's search field.
func (r *request) matches(name string) bool {
	search := r.Query.Get("q")
	return search == "" || strings.Contains(strings.ToLower(name), strings.ToLower(search))
}
