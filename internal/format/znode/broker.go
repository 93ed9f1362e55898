package znode

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

// securityProtocols are indexed by their numbers on the wire.
var securityProtocols = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// Broker is the body of BrokerPath.
type Broker struct {
	Endpoints []record.EndPoint
	Rack      string // empty: none
	Timestamp int64  // ms
}

type brokerJSON struct {
	Version   int               `json:"version"`
	Host      *string           `json:"host"`
	Port      int               `json:"port"`
	JMXPort   int               `json:"jmx_port"`
	Timestamp string            `json:"timestamp"`
	Endpoints []string          `json:"endpoints"`
	Protocols map[string]string `json:"listener_security_protocol_map"`
	Rack      string            `json:"rack,omitempty"`
	Features  struct{}          `json:"features"` // ZooKeeper mode never had a feature
}

// Encode writes version 5. The host and port keys name the first PLAINTEXT endpoint, for old clients.
func (b Broker) Encode() []byte {
	j := brokerJSON{
		Version: 5, Port: -1, JMXPort: -1, Timestamp: strconv.FormatInt(b.Timestamp, 10), Rack: b.Rack,
		Endpoints: []string{}, Protocols: map[string]string{},
	}
	for _, e := range b.Endpoints {
		host := e.Host
		if strings.Contains(host, ":") {
			host = "[" + host + "]"
		}
		j.Endpoints = append(j.Endpoints, e.Name+"://"+host+":"+strconv.Itoa(int(e.Port)))
		j.Protocols[e.Name] = securityProtocols[e.Protocol]
		if e.Protocol == 0 && j.Host == nil {
			j.Host, j.Port = &e.Host, int(e.Port)
		}
	}
	return encodeJSON(j)
}

// DecodeBroker reads versions 1 to 5.
func DecodeBroker(data []byte) (Broker, error) {
	var j brokerJSON
	if err := decodeJSON(data, &j); err != nil {
		return Broker{}, err
	}
	if j.Version == 1 && j.Host != nil {
		j.Endpoints = []string{"PLAINTEXT://" + *j.Host + ":" + strconv.Itoa(j.Port)}
	}
	if len(j.Endpoints) == 0 {
		return Broker{}, malformed("the broker has no endpoints")
	}
	b := Broker{Rack: j.Rack, Timestamp: parseTimestamp(j.Timestamp)}
	for _, text := range j.Endpoints {
		e, err := parseEndpoint(text, j.Protocols)
		if err != nil {
			return Broker{}, err
		}
		b.Endpoints = append(b.Endpoints, e)
	}
	return b, nil
}

func parseEndpoint(text string, protocols map[string]string) (record.EndPoint, error) {
	name, address, _ := strings.Cut(text, "://")
	colon := strings.LastIndexByte(address, ':')
	port, err := strconv.ParseUint(address[colon+1:], 10, 16)
	if name == "" || colon < 0 || err != nil {
		return record.EndPoint{}, malformed("endpoint %q is not NAME://host:port", text)
	}
	// Before version 4 a listener was named after its protocol.
	name = strings.ToUpper(name)
	protocol := slices.Index(securityProtocols[:], cmp.Or(protocols[name], name))
	if protocol < 0 {
		return record.EndPoint{}, malformed("listener %s has no known security protocol", name)
	}
	host := strings.Trim(address[:colon], "[]")
	return record.EndPoint{Name: name, Host: host, Port: uint16(port), Protocol: int16(protocol)}, nil
}

// parseTimestamp returns 0 for anything but a number, because no decision depends on these timestamps.
func parseTimestamp(text string) int64 {
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return ms
}

type logDirEventJSON struct {
	Version int    `json:"version"`
	Broker  NodeID `json:"broker"`
	Event   int    `json:"event"`
}

// EncodeLogDirEvent returns the notification that a log directory of the broker has failed.
func EncodeLogDirEvent(broker NodeID) []byte {
	return encodeJSON(logDirEventJSON{Version: 1, Broker: broker, Event: 1})
}

// DecodeLogDirEvent returns the broker that a child of LogDirEventsPath names.
func DecodeLogDirEvent(data []byte) (NodeID, error) {
	j := logDirEventJSON{Broker: -1}
	if err := decodeJSON(data, &j); err != nil {
		return -1, err
	}
	if j.Broker < 0 {
		return -1, malformed("the event names no broker")
	}
	return j.Broker, nil
}
