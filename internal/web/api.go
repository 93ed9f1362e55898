package web

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// The bounds of a listener for applications, which are many and send bodies.
const (
	maxAPIConns    = 1024
	apiReadTimeout = 30 * time.Second
)

// ServeAPI serves applications on a listener of their own until ctx ends. tlsConfig may be nil.
func ServeAPI(
	ctx context.Context, l net.Listener, tlsConfig *tls.Config, api http.Handler, log *slog.Logger,
) {
	bounded := newLimited(l, maxAPIConns)
	l = bounded
	if tlsConfig != nil {
		l = tls.NewListener(l, tlsConfig)
	}
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if len(bounded.slots) > maxAPIConns*3/4 { // Idle connections must not keep new clients out.
				w.Header().Set("Connection", "close")
			}
			api.ServeHTTP(w, r)
		}),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: headerTimeout, ReadTimeout: apiReadTimeout, WriteTimeout: apiReadTimeout + writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	stop := context.AfterFunc(ctx, func() { _ = bounded.Close() })
	defer stop()
	if err := server.Serve(l); ctx.Err() == nil {
		log.Error("an HTTP listener has stopped", "address", l.Addr(), "error", err)
	}
	_ = server.Close()
}
