package kafkaquery

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

func deniedUser(name, host string) authorizer.Session {
	a := authorizer.New(acl.Policy{}, slog.New(slog.DiscardHandler))
	return a.Session(principal.User(name), netip.MustParseAddr(host))
}

func TestFallback_RemovesWhatIsDenied(t *testing.T) {
	const members = `{"Groups":[{"Members":[{"ClientID":"4242"}]}]}`
	const offsets = `{"Groups":[{"Topics":[{"Topic":"4242"}]}]}`
	for key, answer := range map[kmsg.Key]string{
		kmsg.Fetch:                     `{"Topics":[{"Topic":"4242"}]}`,
		kmsg.ListOffsets:               `{"Topics":[{"Partitions":[{"Offset":4242}]}]}`,
		kmsg.DescribeConfigs:           `{"Resources":[{"ResourceType":"BROKER","Configs":[{"Name":"4242"}]}]}`,
		kmsg.DescribeLogDirs:           `{"Dirs":[{"Dir":"4242"}]}`,
		kmsg.ListGroups:                `{"Groups":[{"Group":"4242"}]}`,
		kmsg.OffsetFetch:               offsets,
		kmsg.DescribeShareGroupOffsets: offsets,
		kmsg.DescribeGroups:            members,
		kmsg.ConsumerGroupDescribe:     members,
		kmsg.ShareGroupDescribe:        members,
		kmsg.StreamsGroupDescribe:      members,
	} {
		req, resp := key.Request(), key.Response()
		if key == kmsg.Fetch {
			req = newFetch(ident.TopicPartition{Topic: "t", Partition: 0}, 0, 1)
		}
		f := fallback{user: deniedUser("alice", "::1")}
		err := f.call(req, resp, func() error { return json.Unmarshal([]byte(answer), resp) })
		if got, _ := json.Marshal(resp); err != nil || bytes.Contains(got, []byte("4242")) {
			t.Errorf("%s: call() = %v with the response %s; want nil, and the denied 4242 removed",
				key.Name(), err, got)
		}
	}
}

func TestFallback_SendsNoOtherRequest(t *testing.T) {
	err := fallback{}.call(kmsg.Produce.Request(), kmsg.Produce.Response(), func() error {
		t.Error("the request was sent as the node")
		return nil
	})
	if err == nil {
		t.Error("the call succeeded")
	}
}

func TestPool_SharesNothingBetweenUsers(t *testing.T) {
	p := New(Config{Image: func() *meta.Image { return nil }})
	defer p.Close()
	use := func(name, host string) *Cluster {
		c, release := p.As(deniedUser(name, host))
		release()
		return c
	}
	first := use("alice", "::1")
	if use("bob", "::1") == first || use("alice", "127.0.0.1") == first || use("alice", "::1") != first {
		t.Error("connections must be reused for exactly the same user and host")
	}
	for i := range maxIdle {
		use(string(rune('a'+i)), "::1")
	}
	if use("alice", "::1") == first {
		t.Error("the pool is not bounded")
	}
}
