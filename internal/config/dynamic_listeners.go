package config

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
)

// ListenerKeys are the keys that say what a broker binds and advertises. They can be set at run time.
func ListenerKeys() []string {
	return []string{"listeners", "advertised.listeners", "listener.security.protocol.map"}
}

// String returns the listener as it is written in a list of listeners.
func (l Listener) String() string { return l.Name + "://" + l.Address() }

// Address returns host:port.
func (l Listener) Address() string { return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)) }

// FindListener returns the listener of that name.
func FindListener(listeners []Listener, name string) (l Listener, ok bool) {
	if i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == name }); i >= 0 {
		return listeners[i], true
	}
	return l, false
}

// WithListeners returns s with the BrokerListeners, Advertised and Protocols that now, a scope with dynamic
// values, asks for (KIP-226). The controller listeners are always the file's: the node needs them before it
// can read any dynamic value.
func (s *Server) WithListeners(now Scope) (*Server, error) {
	if !s.Broker {
		return s, nil
	}
	l := s.listenerLoader(now)
	entries := slices.DeleteFunc(l.List(setting.Listeners), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "://")
		return l.isController(strings.ToUpper(name))
	})
	for _, own := range s.ControllerListeners {
		entries = append(entries, own.String())
	}
	l.values["listeners"] = strings.Join(entries, ",")
	for _, name := range s.ControllerListenerNames {
		l.Protocols = append(l.Protocols, Protocol{name, s.ProtocolOf(name)})
	}
	for _, step := range []func(){l.listeners, l.checkListenerValues, l.failClosed} {
		if len(l.errs) == 0 {
			step()
		}
	}
	if len(l.errs) > 0 {
		return nil, errors.Join(l.errs...)
	}
	for _, name := range s.linkListeners() {
		if _, ok := FindListener(l.Advertised, name); !ok {
			return nil, fmt.Errorf("the listener %s must be advertised, because other nodes connect to it", name)
		}
	}
	next := *s
	next.BrokerListeners, next.Advertised, next.Protocols = l.BrokerListeners, l.Advertised, l.Protocols
	return &next, nil
}

// checkListenerValues fails for an invalid value under a listener's prefix. The start only warns of one if
// the file lacks that listener, and a listener with an invalid ssl.client.auth would ask for no certificate.
func (l *loader) checkListenerValues() {
	listeners := l.listenerNames()
	for _, name := range l.keys() {
		if k := l.Key(name); k != nil && k.Mode != DynamicOnly && listenerOf(name, listeners) != "" {
			if err := k.Check(l.values[name]); err != nil {
				l.fail(name, err.Error())
			}
		}
	}
}

// listenerLoader returns a loader for the values of now that has read the protocol map.
func (s *Server) listenerLoader(now Scope) *loader {
	l := &loader{Server: &Server{Scope: now, Broker: s.Broker, Controller: s.Controller}}
	l.values = maps.Clone(now.values)
	l.protocols()
	return l
}

// IsLinkListener reports whether other brokers or the controller dial the broker listener of that name.
func (s *Server) IsLinkListener(name string) bool {
	return name == s.InterBrokerListener || s.ZooKeeper != nil && name == s.ZooKeeper.ControlListener
}

// linkListeners are the broker listeners that other brokers and the controller dial.
func (s *Server) linkListeners() []string {
	if s.ZooKeeper != nil {
		return []string{s.InterBrokerListener, s.ZooKeeper.ControlListener}
	}
	return []string{s.InterBrokerListener}
}

// CheckListenerChange is WithListeners for a request to a running broker, whose listeners are those of s. It
// also refuses what would not take effect, or would lock a listener's clients out.
func (s *Server) CheckListenerChange(now Scope) (*Server, error) {
	next, err := s.WithListeners(now)
	if err != nil {
		return nil, err
	}
	for _, e := range next.BrokerListeners {
		if old, ok := FindListener(s.BrokerListeners, e.Name); ok && old.Protocol != e.Protocol {
			return nil, fmt.Errorf("the security protocol of listener %s cannot change; add a listener with another name, and then remove this one", e.Name)
		}
	}
	return next, s.checkControllerListeners(now)
}

// CheckListenersStayValid refuses a change of this broker's stored values after which WithListeners would
// fail, such as deleting one that corrects the file's. Listeners that are invalid already block no change.
func (s *Server) CheckListenersStayValid(before, after map[string]string) error {
	if !s.hasValidListeners(before) {
		return nil
	}
	_, err := s.WithListeners(s.With(Dynamic{Broker: after}))
	return err
}

func (s *Server) hasValidListeners(stored map[string]string) bool {
	_, err := s.WithListeners(s.With(Dynamic{Broker: stored}))
	return err == nil
}

// checkControllerListeners refuses dynamic listeners that drop or change a controller listener of this node.
func (s *Server) checkControllerListeners(now Scope) error {
	l := s.listenerLoader(now)
	asked, _ := l.endpoints("listeners", l.List(setting.Listeners), true)
	for _, own := range s.ControllerListeners {
		if len(l.errs) == 0 && !slices.Contains(asked, own) {
			return fmt.Errorf("listeners must keep %s: a controller listener can change only in the file", own)
		}
	}
	return errors.Join(l.errs...)
}
