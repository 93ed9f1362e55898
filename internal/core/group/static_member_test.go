package group

import (
	"testing"
	"time"
)

// Apache Kafka 4.4 keeps showing the client id and host with which an instance first joined.
func TestReplacedStaticMemberKeepsItsClientID(t *testing.T) {
	s := newScaleHarness(1, 1)
	member := func(client string) DescribedMember {
		s.step(&Join{
			Group: "g", Instance: new("i"), ClientID: client, ClientHost: "/" + client, SessionTimeout: time.Minute,
			RebalanceTimeout: time.Minute, ProtocolType: "other", Protocols: []Protocol{{Name: "p"}},
		})
		return s.step(&Describe{Group: "g"}).(*Described).Members[0]
	}
	first, second := member("a"), member("b")
	if second.Member == first.Member || second.ClientID != "a" || second.ClientHost != "/a" {
		t.Errorf("%+v was replaced by %+v", first, second)
	}
}
