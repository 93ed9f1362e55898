package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

// withACLs turns authorization on with 10,000 ACLs, of which one gives the tests' client every topic.
func withACLs(c *Config) {
	index := new(acl.Index)
	for i := range 10000 {
		b := acl.Binding{
			Resource: acl.Topic, Type: acl.Literal + acl.PatternType(i%2), Name: fmt.Sprint("t", i),
			Principal: fmt.Sprint("User:", i), Host: "*", Operation: acl.All, Permission: acl.Allow,
		}
		if i == 0 {
			b.Name, b.Principal = acl.Wildcard, "User:ANONYMOUS"
		}
		index.Add(meta.UUID{}, b)
	}
	c.Authorizer = authorizer.New(acl.Policy{}, c.Log)
	c.Authorizer.Update(index)
}

func TestRevocationReachesOpenConnections(t *testing.T) {
	f := start(t, withACLs)
	f.topic("t", 1)
	c := f.dial()
	check := func(want kerr.Code) {
		t.Helper()
		produced := roundTrip[*kmsg.ProduceResponse](c, produceTo("t", 0, 1, records(1)), 13).Topics[0].Partitions[0]
		fetched := roundTrip[*kmsg.FetchResponse](c, fetchFrom("t", 0, 0), 12).Topics[0].Partitions[0]
		listed := roundTrip[*kmsg.ListOffsetsResponse](c, listOffsetsOf(endsOf("t", 0)), 7).Topics[0].Partitions[0]
		if produced.ErrorCode != int16(want) || fetched.ErrorCode != int16(want) || listed.ErrorCode != int16(want) {
			t.Fatalf("got %d, %d and %d, want %v", produced.ErrorCode, fetched.ErrorCode, listed.ErrorCode, want)
		}
	}
	check(kerr.None)
	f.cfg.Authorizer.Update(new(acl.Index))
	for range 100 {
		check(kerr.TopicAuthorizationFailed)
	}
	if end, denials := f.Partition("t", 0).LEO(), f.cfg.Authorizer.Denials.Load(); end != 1 || denials != 300 {
		t.Errorf("the log ends at %d after %d denials", end, denials)
	}
	const line = "principal=User:ANONYMOUS host=127.0.0.1 operation=WRITE resource=TOPIC:t request=Produce"
	if n := strings.Count(f.logs.String(), line); n == 0 || n == 100 {
		t.Errorf("%d of 100 denials were logged", n)
	}
}

// BenchmarkACLs shows the cost of authorization where it is highest: on requests with one small record.
func BenchmarkACLs(b *testing.B) {
	for _, req := range []kmsg.Request{produceTo("t", 0, -1, records(1)), fetchFrom("t", 0, 0)} {
		for i, configure := range []func(*Config){func(*Config) {}, withACLs} {
			b.Run(fmt.Sprint(kmsg.NameForKey(req.Key()), "/", i*10000), func(b *testing.B) {
				f := start(b, configure)
				f.topic("t", 1)
				f.dial().produce("t", records(1), 9)
				pipeline(b, f, req, 13, 0)
			})
		}
	}
}
