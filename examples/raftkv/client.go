package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kalda/kalda/raft"
)

var errNotFound = errors.New("no such key")

// client makes one call at a time, and tries the members in turn until one answers.
type client struct {
	members        []raft.Peer
	attemptTimeout time.Duration
	next           int // the member to try first
	transport      http.Transport

	session  string
	sequence uint64
}

func (c *client) get(ctx context.Context, key string) (string, error) {
	return c.call(ctx, http.MethodGet, "/kv?key="+url.QueryEscape(key), "")
}

// set sends the same session and sequence number with every attempt, so the store applies only one of them.
func (c *client) set(ctx context.Context, key, value string) (err error) {
	if c.session == "" {
		if c.session, err = c.call(ctx, http.MethodPost, "/sessions", ""); err != nil {
			return err
		}
	}
	c.sequence++
	path := fmt.Sprintf("/kv?key=%s&session=%s&sequence=%d", url.QueryEscape(key), c.session, c.sequence)
	if _, err = c.call(ctx, http.MethodPut, path, value); err != nil && ctx.Err() != nil {
		return fmt.Errorf("the key may or may not be set: %w", err)
	}
	return err
}

func (c *client) call(ctx context.Context, method, path, body string) (string, error) {
	var lastErr error
	for ; ; c.next++ {
		status, text, err := c.attempt(ctx, method, path, body)
		switch {
		case err != nil:
			if lastErr == nil {
				lastErr = err // A server's own explanation takes precedence.
			}
		case status == http.StatusOK:
			return text, nil
		case status == http.StatusNotFound:
			return "", errNotFound
		case status == http.StatusServiceUnavailable:
			lastErr = errors.New(text)
		default:
			return "", errors.New(text)
		}
		select {
		case <-ctx.Done():
			return "", fmt.Errorf("giving up: %w", lastErr)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// attempt returns the status and the body of one response.
func (c *client) attempt(ctx context.Context, method, path, body string) (int, string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.attemptTimeout)
	defer cancel()
	target := "http://" + c.members[c.next%len(c.members)].Addr + path
	req, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, raft.MaxCommandSize))
	return resp.StatusCode, string(data), err
}
