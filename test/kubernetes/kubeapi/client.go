// Package kubeapi is a small client of Kubernetes' API. It goes through `kubectl proxy`, which handles every
// kind of kubeconfig.
package kubeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// Fields is a JSON object to send.
type Fields = map[string]any

// Client calls one API server.
type Client struct {
	ctx  context.Context
	http *http.Client
}

// Connect waits until the API server of a kubeconfig is ready.
func Connect(e *launch.Env, kubeconfig string) (*Client, error) {
	proxy := e.NewProcess("proxy")
	socket := filepath.Join(proxy.Dir, "socket")
	if err := proxy.Spawn(nil, "kubectl", "--kubeconfig", kubeconfig, "proxy", "--unix-socket", socket); err != nil {
		return nil, err
	}
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	c := &Client{ctx: e.Ctx, http: &http.Client{Transport: &http.Transport{DialContext: dial}}}
	return c, Await(e.Ctx, func() error { return c.Get("/readyz", nil) })
}

// Get reads an object.
func (c *Client) Get(path string, reply any) error { return c.Call(http.MethodGet, path, nil, reply) }

// Create adds an object to a collection.
func (c *Client) Create(path string, object Fields) error {
	return c.Call(http.MethodPost, path, object, nil)
}

// Patch merges fields into an object.
func (c *Client) Patch(path string, patch Fields) error {
	return c.Call(http.MethodPatch, path, patch, nil)
}

// Delete deletes an object or a collection.
func (c *Client) Delete(path string) error { return c.Call(http.MethodDelete, path, nil, nil) }

// Call sends a request. The reply may be nil, a *string for the text, or what its JSON is decoded into.
func (c *Client) Call(method, path string, request Fields, reply any) error {
	body, err := c.open(method, path, request)
	if err != nil {
		return err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	if err != nil || reply == nil {
		return err
	}
	if text, ok := reply.(*string); ok {
		*text = string(data)
		return nil
	}
	return json.Unmarshal(data, reply)
}

func (c *Client) open(method, path string, request Fields) (io.ReadCloser, error) {
	var body bytes.Buffer
	if request != nil {
		if err := json.NewEncoder(&body).Encode(request); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(c.ctx, method, "http://localhost"+path, &body)
	if err != nil {
		return nil, err
	}
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= http.StatusMultipleChoices {
		defer resp.Body.Close()
		message, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, message)
	}
	return resp.Body, nil
}

// Watch reports the objects of a collection, and then each change, until it fails.
func Watch[T any](c *Client, path string, changed func(object *T, deleted bool)) error {
	body, err := c.open(http.MethodGet, path+"?watch=true&resourceVersion=0&timeoutSeconds=86400", nil)
	if err != nil {
		return err
	}
	defer body.Close()
	for events := json.NewDecoder(body); ; {
		var event struct {
			Type   string
			Object T
		}
		if err := events.Decode(&event); err != nil {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		changed(&event.Object, event.Type == "DELETED")
	}
}

// Await calls try until it succeeds, for at most five minutes.
func Await(ctx context.Context, try func() error) error {
	return launch.Poll(ctx, 5*time.Minute, 300*time.Millisecond, try)
}
