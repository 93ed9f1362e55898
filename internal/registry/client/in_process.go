package client

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
)

// InProcess returns a client that calls a registry's handler directly.
func InProcess(h http.Handler) *Client {
	return &Client{transport: handlerTransport{h}, servers: []server{{url: "http://localhost"}}}
}

type handlerTransport struct{ handler http.Handler }

func (t handlerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	w := &replyBuffer{header: http.Header{}}
	t.handler.ServeHTTP(w, req)
	return &http.Response{StatusCode: cmp.Or(w.status, http.StatusOK), Body: io.NopCloser(&w.body)}, nil
}

// replyBuffer keeps one byte more than a client accepts, so that the client notices the excess.
type replyBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *replyBuffer) Header() http.Header { return w.header }

func (w *replyBuffer) WriteHeader(status int) { w.status = cmp.Or(w.status, status) }

func (w *replyBuffer) Write(p []byte) (int, error) {
	n := min(len(p), maxReplySize+1-w.body.Len())
	w.body.Write(p[:n])
	if n < len(p) {
		return n, io.ErrShortWrite
	}
	return n, nil
}
