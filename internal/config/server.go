package config

import "regexp"

// The security protocols, numbered as in the Kafka protocol.
const (
	Plaintext     int16 = 0
	SSL           int16 = 1
	SASLPlaintext int16 = 2
	SASLSSL       int16 = 3
)

// Listener is one endpoint to bind or to advertise.
type Listener struct {
	Name     string // upper case
	Host     string // If empty, all interfaces are bound, or the address that the client dialled is advertised.
	Port     int
	Protocol int16
}

// Voter is one entry of controller.quorum.voters.
type Voter struct {
	ID   int32
	Host string
	Port int
}

// HostPort is an address of controller.quorum.bootstrap.servers.
type HostPort struct {
	Host string
	Port int
}

// Server is one node's static configuration. It is immutable.
type Server struct {
	Scope
	file *loadedFile // nil unless Reread can read it

	Path       string // of the file; empty for BuiltIn
	NodeID     int32
	Broker     bool // process.roles includes broker.
	Controller bool // process.roles includes controller.
	// ZooKeeper is nil in KRaft mode. Otherwise NodeID may be -1; see WithNodeID.
	ZooKeeper *ZooKeeper

	// The patterns of the kalda.topic.rules keys, or nil. They match whole names.
	TopicNames, ProtectedTopics *regexp.Regexp

	BrokerListeners         []Listener // to bind, for clients and brokers
	ControllerListeners     []Listener // to bind, for controllers
	ControllerListenerNames []string   // upper case; the first is the one to connect to
	InterBrokerListener     string     // upper case

	// Advertised lists the endpoints that a broker registers: advertised.listeners, or else BrokerListeners. An
	// empty host means that the operator named none. The broker then registers the machine's name, and a single
	// node gives each client the address that it dialled.
	Advertised            []Listener
	AdvertisedControllers []Listener // what a controller registers
	Protocols             []Protocol // listener.security.protocol.map

	Voters           []Voter
	BootstrapServers []HostPort

	LogDirs        []string // absolute, without duplicates
	MetadataLogDir string   // absolute
	HTTPListener   string   // host:port of the web console, metrics and health checks, or empty

	SchemaRegistryListener string // host:port, or empty; only a broker serves it

	RemoteStore *RemoteStore // nil unless this is a broker with tiered storage
}

// Protocol is one entry of listener.security.protocol.map.
type Protocol struct {
	Listener string // upper case
	Protocol int16
}

// HasAdvertisedHost reports whether the configuration names the host to advertise for a listener. See
// Server.Advertised.
func (s *Server) HasAdvertisedHost(listener string) bool {
	for _, a := range s.Advertised {
		if a.Name == listener {
			return a.Host != ""
		}
	}
	return false
}
