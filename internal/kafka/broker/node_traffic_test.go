package broker

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func TestNodeTrafficNeedsTheHeaderTheListenerAndThePrincipal(t *testing.T) {
	open := start(t)
	secured := start(t, func(c *Config) {
		c.Authorizer = authorizer.New(acl.Policy{}, c.Log)
		index := new(acl.Index)
		index.Add([16]byte{1}, acl.Binding{
			Resource: acl.Cluster, Type: acl.Literal, Name: acl.ClusterName,
			Principal: "User:broker", Host: "*", Operation: acl.ClusterAction, Permission: acl.Allow,
		})
		c.Authorizer.Update(index)
	})
	const fetcher = "broker-2-fetcher-0"
	for _, c := range []struct {
		f                        *fixture
		key                      kmsg.Key
		version                  int16
		clientID, listener, user string
		want                     bool
	}{
		{open, kmsg.Fetch, 17, fetcher, "PLAINTEXT", "ANONYMOUS", true},
		{open, kmsg.Fetch, 17, fetcher, "EXTERNAL", "ANONYMOUS", false},
		{open, kmsg.Fetch, 17, "broker-monitor", "PLAINTEXT", "ANONYMOUS", false},
		{open, kmsg.Produce, 9, fetcher, "PLAINTEXT", "ANONYMOUS", false},
		{open, kmsg.WriteTxnMarkers, 1, "", "PLAINTEXT", "ANONYMOUS", true},
		{open, kmsg.AddPartitionsToTxn, 3, "", "PLAINTEXT", "ANONYMOUS", false},
		{open, kmsg.AddPartitionsToTxn, 4, "", "PLAINTEXT", "ANONYMOUS", true},
		{secured, kmsg.Fetch, 17, fetcher, "PLAINTEXT", "broker", true},
		{secured, kmsg.Fetch, 17, fetcher, "PLAINTEXT", "alice", false},
		{secured, kmsg.WriteTxnMarkers, 1, "", "PLAINTEXT", "alice", false},
	} {
		conn := &wire.Conn{Listener: c.listener, Principal: principal.User(c.user)}
		r := &wire.Request{Conn: conn, Key: int16(c.key), Version: c.version, ClientID: c.clientID}
		if got := c.f.isFromNode(r); got != c.want {
			t.Errorf("%s v%d of %s as %q on %s: %v", c.key.Name(), c.version, c.user, c.clientID, c.listener, got)
		}
	}
}

// Each reply would copy 256 KiB of small ranges, and together they would need twice the budget. All of them
// begin although none is read.
func TestUnreadFetchRepliesDoNotBlockOtherConsumers(t *testing.T) {
	const partitions, consumers, budget = 40, 32, 4 << 20
	f := start(t)
	f.topic("t", partitions)
	server, err := wire.Listen(wire.Config{
		Listeners: []wire.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1"}}, Log: f.log,
		MemoryBudget: budget, SendBuffer: 4 << 10,
	})
	if err != nil || server.Serve("PLAINTEXT", f.APITable()) != nil {
		t.Fatal("no server:", err)
	}
	defer server.Shutdown(t.Context())
	fetch, producer := fetchFrom("t", 0, 0), f.dial()
	fetch.Version, fetch.MaxBytes, fetch.Topics[0].Partitions = 11, 50<<20, nil
	for p := range int32(partitions) {
		roundTrip[*kmsg.ProduceResponse](producer, produceTo("t", p, 1, records(3000)), 9)
		fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, fetchFrom("t", p, 0).Topics[0].Partitions...)
	}
	var last net.Conn
	var size [4]byte
	for i := range consumers {
		if last, err = net.Dial("tcp", server.Addr("PLAINTEXT").String()); err != nil {
			t.Fatal(err)
		}
		defer last.Close()
		_ = last.SetDeadline(time.Now().Add(time.Minute))
		_, _ = last.Write(new(kmsg.RequestFormatter).AppendRequest(nil, fetch, 1))
		if _, err := io.ReadFull(last, size[:]); err != nil {
			t.Fatalf("consumer %d: %v", i, err)
		}
	}
	if used, open := server.MemoryUsed(), server.Connections(); used > budget/2 || open != consumers {
		t.Errorf("%d bytes are used by %d connections", used, open)
	}
	reply, resp := make([]byte, binary.BigEndian.Uint32(size[:])), kmsg.FetchResponse{Version: 11}
	if _, err := io.ReadFull(last, reply); err != nil || resp.ReadFrom(reply[4:]) != nil {
		t.Fatal("the reply without copies cannot be read:", err)
	}
	for _, p := range resp.Topics[0].Partitions {
		if got, want := len(p.RecordBatches), len(records(3000)); got != want {
			t.Errorf("partition %d has %d bytes, want %d", p.Partition, got, want)
		}
	}
}
