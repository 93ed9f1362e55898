package config

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
)

// deriveListeners parses listeners and advertised.listeners, and divides them into broker and controller
// listeners.
func (l *loader) deriveListeners() {
	if len(l.ControllerListenerNames) == 0 && !l.zooKeeper {
		l.fail("controller.listener.names",
			`Missing required configuration "controller.listener.names" which has no default value.`)
		return
	}
	bound, ok := l.parseEndpoints("listeners", l.List(setting.Listeners), true)
	if !ok {
		return
	}
	for _, e := range bound {
		if l.isControllerListener(e.Name) {
			l.ControllerListeners = append(l.ControllerListeners, e)
		} else {
			l.BrokerListeners = append(l.BrokerListeners, e)
		}
	}
	if !l.checkListenersFitRoles() {
		return
	}
	l.Advertised, l.AdvertisedControllers = slices.Clone(l.BrokerListeners), slices.Clone(l.ControllerListeners)
	for i := range l.Advertised {
		if isUnspecified(l.Advertised[i].Host) {
			l.Advertised[i].Host = ""
		}
	}
	if l.IsSet(setting.AdvertisedListeners) {
		l.deriveAdvertised()
	}
}

func (l *loader) isControllerListener(name string) bool {
	return slices.Contains(l.ControllerListenerNames, name)
}

// checkListenersFitRoles checks that the listeners fit process.roles, and reports whether they do.
func (l *loader) checkListenersFitRoles() bool {
	n := len(l.errs)
	switch {
	case !l.Controller && len(l.ControllerListeners) > 0:
		l.fail("listeners", "controller.listener.names must not contain a value appearing in the 'listeners' configuration when running KRaft with just the broker role")
	case l.Controller && len(l.ControllerListeners) == 0:
		l.fail("listeners", "controller.listener.names must contain at least one value appearing in the 'listeners' configuration when running the KRaft controller role, as in listeners="+l.suggestListeners())
	case l.Controller && !l.Broker && len(l.BrokerListeners) > 0:
		l.fail("listeners", "The listeners config must only contain KRaft controller listeners from controller.listener.names when process.roles=controller")
	case l.Controller && len(l.ControllerListeners) < len(l.ControllerListenerNames):
		l.fail("controller.listener.names", "controller.listener.names must only contain values appearing in the 'listeners' configuration when running the KRaft controller role")
	case l.Broker && len(l.BrokerListeners) == 0:
		l.fail("listeners", "There must be at least one broker listener. Perhaps all listeners appear in controller.listener.names?")
	}
	return len(l.errs) == n
}

// suggestListeners returns a value of listeners to suggest in an error: the configured listeners, and a
// controller listener at this node's address in controller.quorum.voters.
func (l *loader) suggestListeners() string {
	address := ":9093"
	for _, v := range l.Voters {
		if v.ID == l.NodeID {
			address = net.JoinHostPort(v.Host, strconv.Itoa(v.Port))
		}
	}
	return strings.Join(l.List(setting.Listeners), ",") + "," + l.ControllerListenerNames[0] + "://" + address
}

func (l *loader) deriveAdvertised() {
	key := setting.AdvertisedListeners
	all, ok := l.parseEndpoints(key.Name(), l.List(key), false)
	if !ok {
		return
	}
	l.Advertised = nil
	for _, e := range all {
		if isUnspecified(e.Host) && strings.Contains(e.Host, ":") { // Apache Kafka refuses only 0.0.0.0
			l.warn(key.Name(), key.Name()+": other machines cannot connect to "+e.Host)
		} else if isUnspecified(e.Host) {
			l.fail(key.Name(), key.Name()+" cannot use the nonroutable meta-address "+e.Host+". Use a routable IP address.")
			return
		}
		if !l.isControllerListener(e.Name) {
			l.Advertised = append(l.Advertised, e)
			continue
		}
		for i := range l.AdvertisedControllers {
			if l.AdvertisedControllers[i].Name == e.Name {
				l.AdvertisedControllers[i] = e
			}
		}
	}
	if !l.Broker {
		l.Advertised = nil
		return
	}
	if len(l.Advertised) == 0 {
		l.fail(key.Name(), "There must be at least one broker advertised listener. Perhaps all listeners appear in controller.listener.names?")
		return
	}
	for _, e := range l.Advertised {
		if !slices.ContainsFunc(l.BrokerListeners, func(b Listener) bool { return b.Name == e.Name }) {
			l.fail(key.Name(), "advertised.listeners may only name listeners that are in listeners, and "+e.Name+" is not. "+
				"The valid options based on currently configured listeners are "+joinListenerNames(l.BrokerListeners))
			return
		}
	}
}

// parseEndpoints parses NAME://host:port entries. If they are to be bound, no two may share a port, unless
// one is IPv4 and the other IPv6.
func (l *loader) parseEndpoints(key string, entries []string, toBind bool) ([]Listener, bool) {
	var list []Listener
	for _, e := range entries {
		name, addr, _ := strings.Cut(e, "://")
		host, port, ok := splitHostPort(addr)
		if name == "" || !ok {
			l.fail(key, "Unable to parse "+e+" to a broker endpoint")
			return nil, false
		}
		name = strings.ToUpper(name)
		protocol, ok := l.protocolOf(name)
		if !ok {
			l.fail(key, "No security protocol defined for listener "+name)
			return nil, false
		}
		for _, o := range list {
			switch {
			case o.Name == name:
				l.fail(key, "Each listener must have a different name, listeners: "+strings.Join(entries, ","))
				return nil, false
			case toBind && o.Port == port && port != 0 && !differInIPVersion(o.Host, host):
				l.fail(key, "Each listener must have a different port, listeners: "+strings.Join(entries, ","))
				return nil, false
			}
		}
		list = append(list, Listener{name, host, port, protocol})
	}
	return list, true
}

func differInIPVersion(a, b string) bool {
	x, err1 := netip.ParseAddr(a)
	y, err2 := netip.ParseAddr(b)
	return err1 == nil && err2 == nil && x.Is4() != y.Is4()
}

func isUnspecified(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsUnspecified()
}

func (l *loader) deriveInterBrokerListener() {
	byName, byProtocol := setting.InterBrokerListenerName, setting.SecurityInterBrokerProtocol
	if l.IsSet(byName) && l.IsSet(byProtocol) {
		l.fail(byName.Name(), "Only one of inter.broker.listener.name and security.inter.broker.protocol should be set.")
		return
	}
	key := byProtocol
	l.InterBrokerListener = l.String(byProtocol)
	if l.IsSet(byName) {
		key = byName
		l.InterBrokerListener = strings.ToUpper(l.String(byName))
		if _, ok := l.protocolOf(l.InterBrokerListener); !ok {
			l.fail(byName.Name(), "Listener with name "+l.InterBrokerListener+" defined in inter.broker.listener.name not found in listener.security.protocol.map.")
			return
		}
	}
	if !l.Broker {
		return
	}
	if !slices.ContainsFunc(l.Advertised, func(e Listener) bool { return e.Name == l.InterBrokerListener }) {
		if !l.IsSet(key) && len(l.Advertised) == 1 {
			l.InterBrokerListener = l.Advertised[0].Name // It is the only candidate.
			return
		}
		l.fail(key.Name(), "inter.broker.listener.name must be a listener name defined in advertised.listeners. "+
			"The valid options based on currently configured listeners are "+joinListenerNames(l.Advertised))
	}
}

func joinListenerNames(list []Listener) string {
	all := make([]string, len(list))
	for i, e := range list {
		all[i] = e.Name
	}
	return strings.Join(all, ",")
}
