package pages

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
	"unicode"

	"github.com/kalda/kalda/internal/access"
)

// maxLoginBytes bounds the login form like the headers of a Basic login.
const maxLoginBytes = 16 << 10

// loginForm is the model of the login page.
type loginForm struct {
	Name, Failure string // of a failed attempt
	Next          string // the page to return to, relative to the console's root
}

func (c *console) handleLogin(mux *http.ServeMux) {
	if c.Sessions == nil {
		return
	}
	mux.Handle("GET /login", c.publicPage(showLogin))
	mux.Handle("POST /login", c.publicPage(logIn))
	mux.Handle("POST /logout", c.publicPage(logOut))
	mux.Handle("GET /static/login.css", staticFile("text/css; charset=utf-8"))
}

// publicPage serves a route that needs no user, and shows nothing of the cluster. handle returns the form to
// show, or nil after a redirect.
func (c *console) publicPage(handle func(*request) (*loginForm, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, hr *http.Request) {
		defer c.admitted.Add(-1)
		if c.admitted.Add(1) > maxAdmitted {
			http.Error(w, errBusy.Error(), http.StatusServiceUnavailable)
			return
		}
		r := &request{
			Config: &c.Config, http: hr, response: w, templates: c.templates(), Query: hr.URL.Query(),
			Title: "Log in", Now: time.Now(),
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		form, err := handle(r)
		templateName := "login.html"
		switch {
		case err != nil:
			refusal := access.RefusalOf(err)
			templateName, r.Title, r.Model = "error.html", http.StatusText(refusal.Status), oneLine(refusal)
			refusal.WriteHeader(w)
		case form == nil:
			return
		default:
			r.Model = form
		}
		var out bytes.Buffer
		_ = r.templates.ExecuteTemplate(&out, templateName, r) // The model has only strings.
		_, _ = out.WriteTo(w)
	}
}

// showLogin shows the form, or asks for a Basic login, which every node accepts. It shows the form to those
// who have a session too. Otherwise two nodes behind a load balancer could redirect to each other forever.
func showLogin(r *request) (*loginForm, error) {
	next := returnAddress(r.Query.Get("next"))
	if r.Query.Has("basic") {
		if _, refusal := r.Gate.Identify(r.http); refusal != nil {
			return nil, refusal
		}
		r.seeOther(next)
		return nil, nil
	}
	if refusal := r.Sessions.CheckOffered(r.http); refusal != nil {
		return nil, refusal
	}
	return &loginForm{Next: next}, nil
}

// logIn checks the form's origin, or another site could log the browser in as a user of its choice.
func logIn(r *request) (*loginForm, error) {
	if err := r.Kafka.Actions.CheckOrigin(r.http); err != nil {
		return nil, err
	}
	if refusal := r.Sessions.CheckOffered(r.http); refusal != nil {
		return nil, refusal
	}
	r.http.Body = http.MaxBytesReader(r.response, r.http.Body, maxLoginBytes)
	if r.http.ParseForm() != nil {
		return nil, refuse(http.StatusBadRequest, "The form is malformed, or longer than %s.", formatBytes(maxLoginBytes))
	}
	form := &loginForm{Name: r.http.PostForm.Get("user"), Next: returnAddress(r.Query.Get("next"))}
	refusal := r.Sessions.LogIn(r.response, r.http, form.Name, r.http.PostForm.Get("password"))
	if refusal != nil {
		form.Failure = refusal.Reason
		refusal.WriteHeader(r.response)
		return form, nil
	}
	r.seeOther(form.Next)
	return nil, nil
}

func logOut(r *request) (*loginForm, error) {
	if err := r.Kafka.Actions.CheckOrigin(r.http); err != nil {
		return nil, err
	}
	r.Sessions.LogOut(r.response, r.http)
	r.seeOther("login?out=1")
	return nil, nil
}

// returnAddress returns an address if it stays below the console's root, and else "", which is the root.
// Browsers read a backslash as a slash, and drop spaces and control characters.
func returnAddress(text string) string {
	isMisread := func(c rune) bool { return c == '\\' || c <= ' ' || c >= unicode.MaxASCII }
	u, err := url.Parse(text)
	if err != nil || strings.ContainsFunc(text, isMisread) {
		return ""
	}
	isRelative := u.Scheme == "" && !strings.HasPrefix(text, "/")
	if !isRelative || path.Clean("/"+u.Path) != "/"+u.Path {
		return ""
	}
	return text
}

// seeOther redirects to an address that is relative to the console's root.
func (r *request) seeOther(address string) {
	r.response.Header().Set("Location", r.Root()+address)
	r.response.WriteHeader(http.StatusSeeOther)
}

// identify returns the sender of the request.
func (r *request) identify() (*access.User, *access.Refusal) {
	if r.Sessions == nil {
		return r.Gate.Identify(r.http)
	}
	return r.Sessions.Identify(r.http)
}

// redirectToLogin sends a browser without a session to the login page, and reports whether it did. A
// submitted form and a script's request get the refusal, so that the user learns that they had no effect.
func (r *request) redirectToLogin(err error) bool {
	opensPage := r.http.Method == http.MethodGet && r.http.Header.Get("Sec-Fetch-Dest") == "document"
	if !opensPage || !errors.Is(err, access.ErrNoSession) {
		return false
	}
	r.seeOther("login?next=" + url.QueryEscape(strings.TrimPrefix(r.http.URL.RequestURI(), "/")))
	return true
}

// OffersLogin reports whether the page links to the login page.
func (r *request) OffersLogin() bool {
	_, isLoginPage := r.Model.(*loginForm)
	isAnonymous := r.User == nil || r.User.Name == ""
	return r.Sessions != nil && isAnonymous && !isLoginPage && r.Sessions.CheckOffered(r.http) == nil
}
