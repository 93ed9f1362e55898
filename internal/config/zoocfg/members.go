package zoocfg

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/format/textfile"
)

// Server is a server line: a member of an ensemble.
type Server struct {
	ID         int64
	Addrs      []Address // more than one with multiAddress.enabled
	Observer   bool
	ClientAddr string // host:port for clients, or empty if the line has none
	SecureAddr string // the same with TLS
}

// Address is where the other servers reach a member.
type Address struct {
	Host                     string
	QuorumPort, ElectionPort int
}

// Members is the membership of an ensemble.
type Members struct {
	Servers []Server          // in ascending order of id
	Groups  map[int64][]int64 // server ids by group; empty for a majority quorum
	Weights map[int64]int64   // by server id; with groups, every voter has one
	Version int64             // the zxid of the reconfiguration that set it, or 0
}

// Server returns the member with an id.
func (m *Members) Server(id int64) (Server, bool) {
	for _, s := range m.Servers {
		if s.ID == id {
			return s, true
		}
	}
	return Server{}, false
}

// String returns the membership as servers exchange it, and as /zookeeper/config holds it.
func (m *Members) String() string {
	var b strings.Builder
	for _, s := range m.Servers {
		fmt.Fprintf(&b, "server.%d=%s\n", s.ID, s.String())
	}
	for _, id := range slices.Sorted(maps.Keys(m.Groups)) {
		var ids []string
		for _, server := range m.Groups[id] {
			ids = append(ids, strconv.FormatInt(server, 10))
		}
		fmt.Fprintf(&b, "group.%d=%s\n", id, strings.Join(ids, ":"))
	}
	for _, id := range slices.Sorted(maps.Keys(m.Weights)) {
		fmt.Fprintf(&b, "weight.%d=%d\n", id, m.Weights[id])
	}
	fmt.Fprintf(&b, "version=%x", m.Version)
	return b.String()
}

// String returns the value of the server's line, with the role spelled out.
func (s Server) String() string {
	var addrs []string
	for _, a := range s.Addrs {
		addrs = append(addrs, net.JoinHostPort(a.Host, strconv.Itoa(a.QuorumPort))+":"+strconv.Itoa(a.ElectionPort))
	}
	role := ":participant;"
	if s.Observer {
		role = ":observer;"
	}
	return strings.TrimRight(strings.Join(addrs, "|")+role+s.ClientAddr+";"+s.SecureAddr, ";")
}

// ParseMembers parses server, group, weight and version lines. It is the inverse of Members.String.
func ParseMembers(text string) (Members, error) {
	list, err := textfile.ParseProperties([]byte(text))
	if err != nil {
		return Members{}, err
	}
	return newMembers(list)
}

func isMemberKey(name string) bool {
	kind, _, dotted := strings.Cut(name, ".")
	isMemberKind := kind == "server" || kind == "group" || kind == "weight"
	return name == "version" || (dotted && isMemberKind)
}

func newMembers(list []textfile.Property) (Members, error) {
	m := Members{Groups: map[int64][]int64{}, Weights: map[int64]int64{}}
	for _, p := range list {
		if err := m.set(p.Key, strings.TrimSpace(p.Value)); err != nil {
			reason := fmt.Sprintf("Invalid value %s for configuration %s: %v", p.Value, p.Key, err)
			return Members{}, &textfile.Error{Line: p.Line, Reason: reason}
		}
	}
	slices.SortFunc(m.Servers, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
	return m, m.completeGroups()
}

func (m *Members) set(name, value string) (err error) {
	if !isMemberKey(name) {
		return errors.New("only server, group and weight lines are allowed in a membership (a dynamic configuration)")
	}
	if name == "version" {
		m.Version, err = parseNumber(value, 16)
		return err
	}
	kind, number, _ := strings.Cut(name, ".")
	id, err := parseNumber(number, 10)
	if err != nil {
		return err
	}
	switch kind {
	case "weight":
		if m.Weights[id], err = parseNumber(value, 10); m.Weights[id] < 0 {
			return errors.New("a weight cannot be negative")
		}
		return err
	case "group":
		m.Groups[id] = nil
		for field := range strings.SplitSeq(strings.TrimRight(value, ":"), ":") {
			server, err := parseNumber(field, 10)
			if err != nil {
				return err
			}
			m.Groups[id] = append(m.Groups[id], server)
		}
		return nil
	}
	s, err := ParseServer(id, value)
	m.Servers = append(slices.DeleteFunc(m.Servers, func(old Server) bool { return old.ID == id }), s)
	return err
}

// completeGroups checks that each voter of a hierarchical quorum is in one group, and gives it the default
// weight if it has none.
func (m *Members) completeGroups() error {
	if len(m.Groups) == 0 && len(m.Weights) == 0 {
		return nil
	}
	groups := map[int64]int{}
	for _, ids := range m.Groups {
		for _, id := range ids {
			groups[id]++
		}
	}
	for _, s := range m.Servers {
		if s.Observer {
			continue
		}
		if groups[s.ID] != 1 {
			return fmt.Errorf("server %d is in %d groups; with groups or weights, each voter must be in one",
				s.ID, groups[s.ID])
		}
		if _, ok := m.Weights[s.ID]; !ok {
			m.Weights[s.ID] = 1
		}
	}
	return nil
}

func parseNumber(s string, base int) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(s), base, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a number", s)
	}
	return n, nil
}

// ParseServer reads addr[|addr]...[:role][;[client host:]port[;[host:]port]].
func ParseServer(id int64, text string) (Server, error) {
	s := Server{ID: id}
	parts := strings.Split(strings.TrimRight(text, ";"), ";")
	if len(parts) > 3 {
		return s, fmt.Errorf("host:port:port[:role][;client port] is expected")
	}
	for i, to := range []*string{&s.ClientAddr, &s.SecureAddr} {
		if i+1 >= len(parts) || strings.TrimSpace(parts[i+1]) == "" {
			continue
		}
		fields, err := splitAddr(strings.TrimSpace(parts[i+1]))
		if err != nil || len(fields) > 2 {
			return s, fmt.Errorf("%q is not a valid address for clients", parts[i+1])
		}
		host := "0.0.0.0"
		if len(fields) == 2 {
			host = cmp.Or(schema.NormalizeHost(fields[0]), "127.0.0.1") // Java resolves an empty host to loopback.
		}
		port, err := parsePort(fields[len(fields)-1])
		if err != nil {
			return s, err
		}
		*to = net.JoinHostPort(host, strconv.Itoa(port))
	}
	for a := range strings.SplitSeq(parts[0], "|") {
		if err := addAddr(&s, strings.TrimSpace(a)); err != nil {
			return s, err
		}
	}
	return s, nil
}

func addAddr(s *Server, text string) error {
	fields, err := splitAddr(strings.TrimRight(text, ":"))
	if err != nil || len(fields) < 3 || len(fields) > 4 || fields[0] == "" {
		return fmt.Errorf("host:port:port[:role] is expected, not %q", text)
	}
	if len(fields) == 4 {
		switch strings.ToLower(fields[3]) {
		case "observer":
			s.Observer = true
		case "participant":
		default:
			return fmt.Errorf("%q is not a valid role: use participant or observer", fields[3])
		}
	}
	a := Address{Host: schema.NormalizeHost(fields[0])}
	if a.QuorumPort, err = parsePort(fields[1]); err != nil {
		return err
	}
	if a.ElectionPort, err = parsePort(fields[2]); err != nil {
		return err
	}
	if a.QuorumPort == a.ElectionPort {
		return fmt.Errorf("the quorum and election ports must be different")
	}
	s.Addrs = append(s.Addrs, a)
	return nil
}

// splitAddr splits an address at its colons, except for those of a host in brackets.
func splitAddr(s string) ([]string, error) {
	if !strings.HasPrefix(s, "[") {
		return strings.Split(s, ":"), nil
	}
	host, rest, ok := strings.Cut(s[1:], "]")
	if !ok || rest != "" && rest[0] != ':' {
		return nil, fmt.Errorf("%q lacks a closing bracket", s)
	}
	return append([]string{host}, strings.Split(rest, ":")[1:]...), nil
}

func parsePort(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > 65535 {
		return 0, fmt.Errorf("%q is not a valid port", s)
	}
	return n, nil
}
