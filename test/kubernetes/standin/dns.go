package standin

import (
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// serveDNS keeps every answer for cacheTime, also "no such name". Like two replicas of CoreDNS it has two
// caches, so that pods can disagree about an address.
func serveDNS(lookUp func(name string) []string, cacheTime time.Duration) error {
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(gateway), Port: 53})
	if err != nil {
		return err
	}
	type entry struct {
		addresses []string
		expires   time.Time
	}
	caches := [2]map[string]entry{{}, {}}
	buffer := make([]byte, 1500)
	for {
		size, client, err := conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return err
		}
		var query dnsmessage.Message
		if query.Unpack(buffer[:size]) != nil || len(query.Questions) != 1 {
			continue
		}
		name := strings.TrimSuffix(query.Questions[0].Name.String(), ".")
		cache := caches[client.Addr().As4()[3]%2]
		if time.Now().After(cache[name].expires) {
			cache[name] = entry{lookUp(name), time.Now().Add(cacheTime)}
		}
		packet, err := answer(&query, cache[name].addresses).Pack()
		report(err)
		conn.WriteToUDPAddrPort(packet, client)
	}
}

func answer(query *dnsmessage.Message, addresses []string) *dnsmessage.Message {
	question := query.Questions[0]
	reply := &dnsmessage.Message{
		ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true,
		Questions: query.Questions,
	}
	if len(addresses) == 0 {
		reply.RCode = dnsmessage.RCodeNameError
	}
	if question.Type != dnsmessage.TypeA {
		return reply
	}
	for _, address := range addresses {
		reply.Answers = append(reply.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.AResource{A: netip.MustParseAddr(address).As4()},
		})
	}
	return reply
}
