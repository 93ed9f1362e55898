package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/platform"
)

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// checkHostNames resolves every host that the configuration names.
func (x *examination) checkHostNames(ctx context.Context) {
	for _, v := range x.cfg.Voters {
		x.resolve(ctx, "controller.quorum.voters", v.Host)
	}
	for _, b := range x.cfg.BootstrapServers {
		x.resolve(ctx, "controller.quorum.bootstrap.servers", b.Host)
	}
	for _, list := range [][]config.Listener{x.cfg.BrokerListeners, x.cfg.ControllerListeners} {
		for _, l := range list {
			x.resolve(ctx, "listeners", l.Host)
		}
	}
	advertised := slices.Concat(x.cfg.Advertised, x.cfg.AdvertisedControllers)
	for _, l := range advertised {
		if l.Host != "" {
			x.checkAdvertisedHost(ctx, l)
		}
	}
	// A listener without a host advertises this machine's name. The first controller listener of a static voter
	// is an exception: other nodes take its host from controller.quorum.voters.
	unnamed := func(l config.Listener) bool {
		listed := len(x.cfg.Voters) > 0 && slices.Index(x.cfg.ControllerListenerNames, l.Name) == 0
		return hostUnlessWildcard(l.Host) == nil && !listed
	}
	if slices.ContainsFunc(advertised, unnamed) {
		x.checkOwnHostName(ctx)
	}
	x.recordCheck("host names", problemIn("names"))
}

// resolve returns a host's IP addresses, and adds a finding if it has none.
func (x *examination) resolve(ctx context.Context, key, host string) []string {
	if host == "" {
		return nil
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	addrs, err := x.host.LookupHost(ctx, host)
	if err != nil || len(addrs) == 0 {
		x.addFindingOnce(Error, "names", x.keyLocation(key), fmt.Sprintf("the host name %s does not resolve: %v", host, rootCause(err)),
			"Correct the name, or add it to DNS or to /etc/hosts on every machine.")
	}
	return addrs
}

// rootCause returns the system's or the resolver's own error, without the operation and address around it.
func rootCause(err error) error {
	var dns *net.DNSError
	var errno syscall.Errno
	switch {
	case errors.As(err, &dns):
		return errors.New(dns.Err)
	case errors.As(err, &errno):
		return errno
	}
	return err
}

// addFindingOnce adds a finding unless the report already has an identical one.
func (x *examination) addFindingOnce(s Severity, check, where, what, advice string) {
	if f := newFinding(s, check, where, what, advice); !slices.Contains(x.Findings, f) {
		x.Findings = append(x.Findings, f)
	}
}

func (x *examination) checkAdvertisedHost(ctx context.Context, l config.Listener) {
	addrs := x.resolve(ctx, "advertised.listeners", l.Host)
	if len(addrs) == 0 || x.isSingleNode() || slices.ContainsFunc(addrs, isNonLoopback) {
		return
	}
	severity := Warning
	if x.allControllersOnLoopback() {
		severity = Info
	}
	x.addFindingOnce(severity, "names", x.keyLocation("advertised.listeners"),
		fmt.Sprintf("listener %s advertises the loopback host %s, so other machines would connect to themselves",
			l.Name, l.Host),
		"Advertise a name that other machines can reach, unless the cluster and all its clients run on this machine.")
}

// allControllersOnLoopback reports whether the configuration names controllers, and all of them on this
// machine.
func (x *examination) allControllersOnLoopback() bool {
	addrs := x.controllerAddrs()
	return len(addrs) > 0 && !slices.ContainsFunc(addrs, func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return !config.IsLoopback(host)
	})
}

func isNonLoopback(addr string) bool {
	a, err := netip.ParseAddr(addr)
	return err == nil && !a.IsLoopback()
}

// checkOwnHostName checks the machine's host name, which a listener without a host advertises.
func (x *examination) checkOwnHostName(ctx context.Context) {
	name, err := x.host.Hostname()
	if err != nil {
		x.addFinding(Warning, "names", "hostname", "cannot determine this machine's host name: "+err.Error(), "Set a host in advertised.listeners.")
		return
	}
	addrs, err := x.host.LookupHost(ctx, name)
	if err != nil || len(addrs) == 0 {
		x.addFindingOnce(x.lowerToInfoOnSingleNode(Error), "names", "hostname", fmt.Sprintf("advertised.listeners names no host, so the node advertises this machine's name, %s, which does not resolve", name),
			"Set advertised.listeners to an address that clients and other nodes can reach.")
	} else if !slices.ContainsFunc(addrs, isNonLoopback) && !x.isSingleNode() {
		x.addFindingOnce(Warning, "names", "hostname", fmt.Sprintf("advertised.listeners names no host, so the node advertises this machine's name, %s, which resolves only to loopback (%s)", name, strings.Join(addrs, ", ")),
			"Set advertised.listeners to an address that clients and other nodes can reach.")
	}
}

// lowerToInfoOnSingleNode returns s, or Info on a single node. A single node does not depend on its host
// name, because it advertises to each client the address that the client connected to.
func (x *examination) lowerToInfoOnSingleNode(s Severity) Severity {
	if x.isSingleNode() {
		return Info
	}
	return s
}

// checkPorts tries to bind every address that the node listens on.
func (x *examination) checkPorts() {
	for _, list := range [][]config.Listener{x.cfg.BrokerListeners, x.cfg.ControllerListeners} {
		for _, l := range list {
			if l.Port != 0 {
				x.checkBind("listeners", l.Name, hostPort(l.Host, l.Port))
			}
		}
	}
	if h := x.cfg.HTTPListener; h != "" && !strings.HasSuffix(h, ":0") {
		x.checkBind("kalda.http.listener", "HTTP", h)
	}
	if h := x.cfg.SchemaRegistryListener; x.cfg.Broker && h != "" && !strings.HasSuffix(h, ":0") {
		x.checkBind("kalda.schema.registry.listener", "schema registry", h)
	}
	// The check also fails if a listener's host does not resolve, because its port could not be tested.
	x.recordCheck("listener ports", func(f Finding) bool {
		return problemIn("ports")(f) || problemAt("names", x.keyLocation("listeners"))(f)
	})
}

func (x *examination) checkBind(key, name, addr string) {
	err := x.host.TryListen(addr)
	switch {
	case err == nil:
	case errors.Is(err, platform.ErrAddrInUse) && len(x.lockedDirs) > 0:
		// The port presumably belongs to the running node, which checkLocks has reported.
	case errors.Is(err, platform.ErrAddrInUse):
		x.addFinding(Error, "ports", x.keyLocation(key), fmt.Sprintf("listener %s cannot bind %s: the port is already in use", name, addr),
			"Stop the process that uses the port (ss -ltnp shows it), or choose another port.")
	case errors.Is(err, platform.ErrAddrNotAvail):
		x.addFinding(Error, "ports", x.keyLocation(key),
			fmt.Sprintf("listener %s cannot bind %s: no interface of this machine has that address", name, addr),
			"Listen on 0.0.0.0 or on an address of this machine. To give clients a different address, set advertised.listeners.")
	case errors.Is(err, syscall.EACCES):
		x.addFinding(Error, "ports", x.keyLocation(key), fmt.Sprintf("listener %s cannot bind %s: permission denied", name, addr),
			"Choose a port of 1024 or higher, or grant CAP_NET_BIND_SERVICE.")
	default:
		if _, dns := errors.AsType[*net.DNSError](err); !dns { // checkHostNames reports DNS errors.
			x.addFinding(Error, "ports", x.keyLocation(key), fmt.Sprintf("listener %s cannot bind %s: %v", name, addr, rootCause(err)),
				"Correct the listener's address.")
		}
	}
}
