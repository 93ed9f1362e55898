package serve

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/tool/startscript"
	"github.com/kalda/kalda/internal/web"
)

const (
	// healthListenerVariable replaces defaultHealthListener. If it is empty, no port is opened.
	healthListenerVariable = "KALDA_HEALTH_LISTENER"
	defaultHealthListener  = ":9404"
)

// HealthSocket returns the abstract Unix socket at which this container's server answers health checks.
// Unlike a port, it needs no TLS and never leads to another container's server. Unlike a file, it needs no
// writable folder. Containers can share a network, and with it these names, so the name is that of their file
// system.
func HealthSocket() string {
	fileSystem := os.Getenv("KALDA_ROOT")
	if fileSystem == "" {
		fileSystem, _ = os.Readlink("/proc/self/ns/mnt")
	}
	return fmt.Sprintf("@kalda-health-%.8x", sha256.Sum256([]byte(fileSystem)))
}

// containerHealth serves /health/live and /health/ready for a server that `kalda container` has started. The
// operator has not asked for these listeners, so they serve nothing else, and their failure stops nothing.
type containerHealth struct {
	readiness atomic.Pointer[func() error] // nil while the server starts
	listeners []*web.Server
	port      defaultPort
}

// open must be called after the server has bound its own ports, which may include the default one.
func (h *containerHealth) open(hasHTTPListener bool, log *slog.Logger) {
	if os.Getenv(startscript.ContainerVariable) == "" || runtime.GOOS != "linux" {
		return
	}
	listen := func(network, addr string, ready func() error) {
		l, err := web.Start(web.Config{Network: network, Addr: addr, Ready: ready, Metrics: http.NotFoundHandler()})
		if err != nil {
			log.Warn("continuing without the health checks at "+addr, "error", errors.Unwrap(err))
			return
		}
		h.listeners = append(h.listeners, l)
	}
	listen("unix", HealthSocket(), h.ready)
	addr, given := os.LookupEnv(healthListenerVariable)
	openDefault := func() { h.port.open(defaultHealthListener, h.readyWithoutReason, log) }
	switch {
	case addr != "":
		h.port.claimIfConfigured(addr)
		listen("tcp", addr, h.readyWithoutReason)
	case given || hasHTTPListener || isHostNetwork():
	case expectsJMXExporter(os.Getenv):
		time.AfterFunc(exporterHeadStart, openDefault)
	default:
		openDefault()
	}
}

func (h *containerHealth) started(ready func() error) { h.readiness.Store(&ready) }

func (h *containerHealth) ready() error {
	if ready := h.readiness.Load(); ready != nil {
		return (*ready)()
	}
	return errors.New("starting")
}

// readyWithoutReason withholds the reason, which can name topics and hosts.
func (h *containerHealth) readyWithoutReason() error {
	if h.ready() != nil {
		return errors.New("not ready; `kalda container health ready` in the container says why")
	}
	return nil
}

func (h *containerHealth) close() {
	h.port.close()
	for _, l := range h.listeners {
		_ = l.Close(context.Background()) // Its connections are closed in any case.
	}
}

// isHostNetwork reports whether the container uses the host's network. There, the default port may be the one
// that another server is configured for, which would then fail to start. Linux has the file below only in its
// first network namespace, and Docker's bridge identifies a host that is itself a container.
func isHostNetwork() bool {
	_, err := net.InterfaceByName("docker0")
	return err == nil || exists("/proc/sys/net/core/netdev_max_backlog")
}
