package serve

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/web"
)

const (
	// exporterHeadStart is how long the default port stays free for a JMX exporter in the same pod, whose
	// customary port it is. A liveness probe with Kubernetes' defaults tolerates 20 s.
	exporterHeadStart = 15 * time.Second
	// handoverTimeout bounds the wait for another server to close the default port.
	handoverTimeout = 2 * time.Second
)

// defaultPort is a container's default health port. The containers of a pod share their ports, and one that
// nobody has asked for must not stop a neighbour that is configured for it.
//
// Whichever server uses the port also listens on a lock, an abstract Unix socket that has the same scope as
// the port. A server that has the port only by default gives up both when another one connects to the lock.
type defaultPort struct {
	mu     sync.Mutex
	lock   net.Listener
	server *web.Server
	closed bool
}

func lockOfPort(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return "@kalda-port-" + port
}

// open serves the health checks at addr, unless another program has that port.
func (p *defaultPort) open(addr string, ready func() error, log *slog.Logger) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	err := p.takeLock(addr, func() {
		log.Warn("closing the health checks at " + addr + ", because another server is configured for that port")
		p.close()
	})
	if err == nil {
		p.server, err = web.Start(web.Config{Addr: addr, Ready: ready, Metrics: http.NotFoundHandler()})
	}
	if err != nil {
		log.Warn("continuing without the health checks at "+addr, "error", err)
	}
}

// claim frees the port of addr for this server, and keeps others from taking it by default. If that fails,
// the server's own attempt to bind the port reports it.
func (p *defaultPort) claim(addr string) {
	dialer := net.Dialer{Timeout: handoverTimeout}
	if conn, err := dialer.DialContext(context.Background(), "unix", lockOfPort(addr)); err == nil {
		_ = conn.SetDeadline(time.Now().Add(handoverTimeout))
		_, _ = io.CopyN(io.Discard, conn, 1) // The holder hangs up once it has answered the claim.
		_ = conn.Close()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.takeLock(addr, func() {})
}

// takeLock listens on the lock, and calls onClaim for each connection. The caller holds mu.
func (p *defaultPort) takeLock(addr string, onClaim func()) error {
	lock, err := new(net.ListenConfig).Listen(context.Background(), "unix", lockOfPort(addr))
	if err != nil {
		return err
	}
	p.lock = lock
	go func() {
		for {
			conn, err := lock.Accept()
			if err != nil {
				return
			}
			onClaim()
			_ = conn.Close()
		}
	}()
	return nil
}

func (p *defaultPort) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.server != nil {
		_ = p.server.Close(context.Background()) // Its connections are closed in any case.
	}
	if p.lock != nil {
		_ = p.lock.Close()
	}
	p.lock, p.server, p.closed = nil, nil, true
}

// claimIfConfigured claims the default port if it is among the addresses that the server is about to bind.
func (p *defaultPort) claimIfConfigured(addrs ...string) {
	for _, addr := range addrs {
		if runtime.GOOS == "linux" && lockOfPort(addr) == lockOfPort(defaultHealthListener) {
			p.claim(addr)
		}
	}
}

// expectsJMXExporter reports whether the variables open JMX to other processes, as an exporter in another
// container needs it.
func expectsJMXExporter(getenv func(string) string) bool {
	for _, name := range []string{"JMX_PORT", "KAFKA_JMX_PORT", "JMXPORT", "KAFKA_JMX_OPTS"} {
		if getenv(name) != "" {
			return true
		}
	}
	return false
}
