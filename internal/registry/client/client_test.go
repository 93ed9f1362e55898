package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCalls(t *testing.T) {
	replies := map[string]string{
		"/schemas/ids/7?subject=a%26b":            `{"schema":"s","references":[{"name":"n","subject":"r","version":2}]}`,
		"/schemas/guids/g":                        `{"schema":"s","schemaType":"JSON"}`,
		"/subjects/a%2Fb/versions/3?deleted=true": `{"subject":"a/b","version":3,"id":7,"schema":"s"}`,
		"/subjects/%2E%2E/versions":               `[1,3]`,
		"/config":                                 `{"compatibilityLevel":"FULL"}`,
		"/subjects":                               strings.Repeat(" ", maxReplySize) + "[]",
	}
	c := InProcess(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply, ok := replies[r.URL.RequestURI()]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			reply = `{"error_code":40401,"message":"none"}`
		}
		io.WriteString(w, reply)
	}))
	ctx := t.Context()
	for _, pair := range [][2]string{
		{fmt.Sprint(c.ByID(ctx, 7, "a&b")), "{ 0 7  AVRO s [{n r 2}]} <nil>"},
		{fmt.Sprint(c.ByGUID(ctx, "g", "")), "g JSON s []} <nil>"},
		{fmt.Sprint(c.Version(ctx, "a/b", 3)), "{a/b 3 7  AVRO s []} <nil>"},
		{fmt.Sprint(c.Version(ctx, "a", Latest)), "answered 40401: none"},
		{fmt.Sprint(c.Versions(ctx, "..")), "[1 3] <nil>"},
		{fmt.Sprint(c.Compatibility(ctx, "a")), "FULL<nil>"},
		{fmt.Sprint(c.Subjects(ctx)), "more than 16777216 bytes"},
	} {
		if !strings.HasSuffix(pair[0], pair[1]) {
			t.Errorf("got %s, want %s", pair[0], pair[1])
		}
	}
}

func TestPlainRequestToATLSPort(t *testing.T) {
	c := InProcess(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
	}))
	if _, err := c.Subjects(t.Context()); !strings.Contains(fmt.Sprint(err), "may need https") {
		t.Errorf("got %v", err)
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestSilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked []string
		transport := transportFunc(func(r *http.Request) (*http.Response, error) {
			_, password, _ := r.BasicAuth()
			asked = append(asked, r.URL.Host+r.URL.Path+":"+password)
			if r.URL.Host == "silent" {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("[]"))}, nil
		})
		c, _ := New(Config{URL: "http://u:secret@silent, http://good/base/", Transport: transport})
		_, err := c.Subjects(t.Context())
		c.Subjects(t.Context())
		if err != nil || fmt.Sprint(asked) != "[silent/subjects:secret good/base/subjects: good/base/subjects:]" {
			t.Errorf("asked %v: %v", asked, err)
		}
		c, _ = New(Config{URL: "http://u:secret@silent", Transport: transport})
		_, err = c.Subjects(t.Context())
		if !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v", err)
		}
	})
}

func TestRetriesOnlyDuringAnOutage(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	alert := &net.OpError{Op: "remote error", Err: errors.New("bad certificate")}
	for name, tc := range map[string]struct {
		err            error
		status         int
		lasts          time.Duration
		succeeds, once bool
	}{
		"restart":     {err: refused, lasts: 9 * time.Second, succeeds: true},
		"closed":      {err: io.EOF, lasts: time.Second, succeeds: true},
		"starting":    {status: http.StatusInternalServerError, lasts: time.Second, succeeds: true},
		"down":        {err: refused, lasts: 12 * time.Second},
		"certificate": {err: alert, lasts: time.Second, once: true},
		"login":       {status: http.StatusUnauthorized, lasts: time.Second, once: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, calls, reports := time.Now(), 0, 0
			transport := transportFunc(func(*http.Request) (*http.Response, error) {
				calls++
				status := tc.status
				if time.Since(began) >= tc.lasts {
					status = http.StatusOK
				} else if tc.err != nil {
					return nil, tc.err
				}
				return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader("[]"))}, nil
			})
			c, _ := New(Config{
				URL: "http://registry", Transport: transport,
				RetryFor: 10 * time.Second, OnRetry: func(error) { reports++ },
			})
			_, err := c.Subjects(t.Context())
			if (err == nil) != tc.succeeds || (calls == 1) != tc.once || reports != min(calls-1, 1) {
				t.Errorf("%s: %v after %d calls and %d reports", name, err, calls, reports)
			}
		})
	}
}

func TestAnInterruptedWaitIsNoOutage(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	transport := transportFunc(func(*http.Request) (*http.Response, error) { return nil, io.EOF })
	c, _ := New(Config{
		URL: "http://registry", Transport: transport, RetryFor: time.Hour, OnRetry: func(error) { cancel() },
	})
	if _, err := c.Subjects(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestAConnectionThatIsClosedAtOnceIsAnOutage(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()
	c, _ := New(Config{URL: "http://" + listener.Addr().String()})
	for range 300 {
		if _, err := c.Subjects(t.Context()); !isOutage(err) {
			t.Fatalf("%v counts as final", err)
		}
	}
}

func TestNew_RefusesURLsWithoutRepeatingThem(t *testing.T) {
	for _, url := range []string{"", "u:secret@h", "http://u:secret%@h", "http://u:1/secret@h", "file:///secret"} {
		if _, err := New(Config{URL: url}); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}
