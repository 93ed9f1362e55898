// Package client calls a schema registry through Confluent's REST API: the built-in one or any other.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
)

const (
	requestTimeout = 10 * time.Second // for each URL
	maxReplySize   = 16 << 20
)

var retryBackoff = clock.Backoff{First: 50 * time.Millisecond, Max: time.Second}

// Config says where a registry is, and how to log in.
type Config struct {
	URL       string            // one or more, separated by commas; each may hold user:password
	Transport http.RoundTripper // nil for direct connections
	TLS       *tls.Config       // used only if Transport is nil
	UserInfo  string            // user:password; overrides the URL's
	Token     string            // a bearer token; overrides any password
	RetryFor  time.Duration     // how long a call is repeated while the servers are down or starting
	OnRetry   func(error)       // is told why, before a call is first repeated; needed with RetryFor
}

// Client is safe for concurrent use. It follows no redirects, so a login goes only to the configured servers.
type Client struct {
	transport http.RoundTripper
	servers   []server
	retryFor  time.Duration
	onRetry   func(error)
	preferred atomic.Int32 // the index of the server to ask first
}

type server struct {
	url           string // without a login or a final slash
	authorization string
}

// Error is a reply other than 200.
type Error struct {
	Status  int    `json:"-"`          // of HTTP
	Code    int    `json:"error_code"` // Confluent's, or 0
	Message string `json:"message"`
}

func (e *Error) Error() string {
	return fmt.Sprintf("the schema registry answered %d: %.500s", cmp.Or(e.Code, e.Status), e.Message)
}

// New checks the configuration. It opens no connection.
func New(cfg Config) (*Client, error) {
	c := &Client{transport: cfg.Transport, retryFor: cfg.RetryFor, onRetry: cfg.OnRetry}
	if c.transport == nil {
		c.transport = &http.Transport{
			TLSClientConfig: cfg.TLS, TLSHandshakeTimeout: requestTimeout, IdleConnTimeout: time.Minute,
		}
	}
	for text := range strings.SplitSeq(cfg.URL, ",") {
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil || !isBaseURL(u) { // The parser's error would repeat the password.
			return nil, errors.New("a schema registry's URL must have the form http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]")
		}
		authorization := cfg.authorization(u.User)
		u.User = nil
		c.servers = append(c.servers, server{strings.TrimRight(u.String(), "/"), authorization})
	}
	return c, nil
}

// isBaseURL also refuses an @ in the path, which comes from an unescaped slash in a password.
func isBaseURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Hostname() != "" && u.RawQuery == "" && u.Fragment == "" && !strings.Contains(u.Path, "@")
}

func (cfg Config) authorization(inURL *url.Userinfo) string {
	login := cfg.UserInfo
	if login == "" && inURL != nil {
		password, _ := inURL.Password()
		login = inURL.Username() + ":" + password
	}
	switch {
	case cfg.Token != "":
		return "Bearer " + cfg.Token
	case login != "":
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(login))
	}
	return ""
}

// Close closes the idle connections.
func (c *Client) Close() {
	if t, ok := c.transport.(interface{ CloseIdleConnections() }); ok {
		t.CloseIdleConnections()
	}
}

// URLs returns the servers' addresses without their logins, separated by commas.
func (c *Client) URLs() string {
	var urls []string
	for _, s := range c.servers {
		urls = append(urls, s.url)
	}
	return strings.Join(urls, ",")
}

// request is a GET, or a POST of JSON if it has a body. It must be safe to repeat.
type request struct {
	path string
	body any
}

func (r request) to(ctx context.Context, s server) (*http.Request, error) {
	if r.body == nil {
		return http.NewRequestWithContext(ctx, http.MethodGet, s.url+r.path, http.NoBody)
	}
	body, err := json.Marshal(r.body)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url+r.path, bytes.NewReader(body))
	if err == nil {
		req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	}
	return req, err
}

func get[T any](ctx context.Context, c *Client, path string) (T, error) {
	return call[T](ctx, c, request{path: path})
}

func call[T any](ctx context.Context, c *Client, r request) (reply T, err error) {
	began := time.Now()
	attempt := func() error { return c.askInTurn(ctx, r, &reply) }
	isWaiting := false
	mayRetry := func(err error, failures int) bool {
		isWaiting = isOutage(err) && time.Since(began) < c.retryFor && ctx.Err() == nil
		if isWaiting && failures == 1 {
			c.onRetry(err)
		}
		return isWaiting
	}
	err = retryBackoff.Retry(ctx.Done(), attempt, mayRetry)
	if err != nil && isWaiting { // Only the context ends a pause.
		return reply, ctx.Err()
	}
	return reply, err
}

// isOutage reports whether a server's restart can cause an error. A refused certificate or login is final.
func isOutage(err error) bool {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Status >= http.StatusInternalServerError
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Op == "dial" || op.Op == "read" || op.Op == "write" // TLS alerts have other names.
	}
	// A port forwarder accepts a connection and closes it. Package http does not export its error for that.
	closedAtOnce := strings.HasSuffix(err.Error(), "server closed idle connection")
	return closedAtOnce || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// askInTurn asks each server, until one answers with a status below 500.
func (c *Client) askInTurn(ctx context.Context, r request, reply any) (err error) {
	first := int(c.preferred.Load())
	for i := range c.servers {
		index := (first + i) % len(c.servers)
		err = c.ask(ctx, c.servers[index], r, reply)
		refusal, answered := errors.AsType[*Error](err)
		if err == nil || answered && refusal.Status < http.StatusInternalServerError {
			break
		}
		c.preferred.Store(int32((index + 1) % len(c.servers)))
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

func (c *Client) ask(ctx context.Context, s server, r request, reply any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := r.to(ctx, s)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if s.authorization != "" {
		req.Header.Set("Authorization", s.authorization)
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("cannot reach the schema registry at %s: %w", s.url, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxReplySize+1))
	switch {
	case err != nil:
	case len(body) > maxReplySize:
		err = fmt.Errorf("it has more than %d bytes", maxReplySize)
	case resp.StatusCode != http.StatusOK:
		refusal := &Error{Status: resp.StatusCode, Message: http.StatusText(resp.StatusCode)}
		if resp.StatusCode == http.StatusBadRequest && req.URL.Scheme == "http" {
			refusal.Message += "; the URL may need https"
		}
		if resp.Header.Get("Location") != "" {
			refusal.Message += "; redirects are not followed, so give the registry's own URL"
		}
		_ = json.Unmarshal(body, refusal) // A proxy may answer in HTML.
		return refusal
	default:
		err = json.Unmarshal(body, reply)
	}
	if err != nil {
		return fmt.Errorf("cannot read the reply of the schema registry at %s: %w", s.url, err)
	}
	return nil
}
