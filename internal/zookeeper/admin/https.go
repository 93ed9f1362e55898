package admin

import (
	"context"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/zookeeper/security"
)

// unifiedListener accepts HTTP and HTTPS on one port. requireHTTPS then refuses the former where needed.
type unifiedListener struct {
	net.Listener
	tls *security.TLS
	log *slog.Logger
}

func (l *unifiedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	// The first read decides, so that it runs on the connection's goroutine and under its deadline.
	return &unifiedConn{Conn: nc, stream: sync.OnceValues(func() (net.Conn, error) { return l.detect(nc) })}, nil
}

func (l *unifiedListener) detect(nc net.Conn) (net.Conn, error) {
	plain := &security.PeekConn{Conn: nc}
	if first, _ := plain.Peek(4); !tlsinfo.LooksLikeTLS(first) {
		return plain, nil
	}
	secured, err := l.tls.Accept(context.Background(), plain)
	if err != nil {
		l.log.Warn("rejecting an HTTPS connection", "remote", nc.RemoteAddr(), "error", err)
		return nil, err
	}
	return secured, nil
}

type unifiedConn struct {
	net.Conn
	stream func() (net.Conn, error)
}

func (c *unifiedConn) Read(b []byte) (int, error) {
	stream, err := c.stream()
	if err != nil {
		return 0, err
	}
	return stream.Read(b)
}

func (c *unifiedConn) Write(b []byte) (int, error) {
	stream, err := c.stream()
	if err != nil {
		return 0, err
	}
	return stream.Write(b)
}

type connKey struct{}

func withConn(ctx context.Context, nc net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, nc)
}

// tlsState reports whether a request came over TLS, and returns the client's verified certificate, if any.
func tlsState(r *http.Request) (cert *x509.Certificate, secure bool) {
	if c, ok := r.Context().Value(connKey{}).(*unifiedConn); ok {
		stream, _ := c.stream()
		if secured, ok := stream.(*security.TLSConn); ok {
			return secured.PeerCertificate(), true
		}
	}
	return nil, false
}

func requireHTTPS(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, secure := tlsState(r); !secure {
			log.Warn("rejecting plain HTTP on an HTTPS port", "remote", r.RemoteAddr)
			w.Header().Set("Connection", "close")
			http.Error(w, "This port requires HTTPS.", http.StatusBadRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}
