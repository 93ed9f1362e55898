package standin

import (
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/test/kubernetes/kubeapi"
)

type service struct {
	Metadata kubeapi.Metadata
	Spec     struct {
		ClusterIP string
		Ports     []struct{ Port, TargetPort, NodePort int }
	}
	listeners []net.Listener
}

type endpointSlice struct {
	Metadata  kubeapi.Metadata
	Endpoints []struct {
		Addresses  []string
		Hostname   string
		Conditions struct{ Ready bool }
	}
}

// services knows the addresses behind names, and forwards the connections to Services as kube-proxy does.
type services struct {
	mu     sync.Mutex
	byName map[string]*service       // by their names in DNS
	slices map[string]*endpointSlice // by UID
}

func newServices() *services {
	return &services{byName: map[string]*service{}, slices: map[string]*endpointSlice{}}
}

func dnsName(service, namespace string) string {
	return service + "." + namespace + ".svc.cluster.local"
}

func (s *services) sliceChanged(slice *endpointSlice, deleted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slices[slice.Metadata.UID] = slice
	if deleted {
		delete(s.slices, slice.Metadata.UID)
	}
}

func (s *services) serviceChanged(changed *service, deleted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := dnsName(changed.Metadata.Name, changed.Metadata.Namespace)
	if old := s.byName[name]; old != nil {
		for _, listener := range old.listeners {
			listener.Close()
		}
		delete(s.byName, name)
	}
	if deleted || changed.Spec.ClusterIP == "None" {
		return
	}
	s.byName[name] = changed
	listen := func(host string, port, targetPort int) {
		listener, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		report(err)
		if err == nil {
			changed.listeners = append(changed.listeners, listener)
			go s.accept(listener, name, targetPort)
		}
	}
	for _, port := range changed.Spec.Ports {
		listen(changed.Spec.ClusterIP, port.Port, port.TargetPort)
		if port.NodePort != 0 {
			listen("", port.NodePort, port.TargetPort)
		}
	}
}

func (s *services) accept(listener net.Listener, name string, port int) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go forward(client, s.endpoints(name, ""), port)
	}
}

func forward(client net.Conn, hosts []string, port int) {
	defer client.Close()
	if len(hosts) == 0 {
		return
	}
	address := net.JoinHostPort(hosts[rand.N(len(hosts))], strconv.Itoa(port))
	server, err := net.DialTimeout("tcp", address, 10*time.Second)
	if err != nil {
		return
	}
	go func() {
		io.Copy(server, client)
		server.Close()
	}()
	io.Copy(client, server)
}

// endpoints returns the addresses of a Service's pod with that host name, or with "" of all its pods.
func (s *services) endpoints(service, hostname string) (addresses []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, slice := range s.slices {
		if dnsName(slice.Metadata.Labels["kubernetes.io/service-name"], slice.Metadata.Namespace) != service {
			continue
		}
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready && (hostname == "" || hostname == e.Hostname) {
				addresses = append(addresses, e.Addresses...)
			}
		}
	}
	return addresses
}

// lookUp resolves the name of a Service that has an address, or of a pod.
func (s *services) lookUp(name string) []string {
	s.mu.Lock()
	found := s.byName[name]
	s.mu.Unlock()
	if found != nil {
		return []string{found.Spec.ClusterIP}
	}
	hostname, service, _ := strings.Cut(name, ".")
	return s.endpoints(service, hostname)
}
