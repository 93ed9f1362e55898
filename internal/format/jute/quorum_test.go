package jute

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// followerMessages returns the last captured message of each kind.
func followerMessages(t testing.TB) map[string][]byte {
	text, err := os.ReadFile("testdata/golden/quorum/follower.txt")
	if err != nil {
		t.Fatal(err)
	}
	messages := map[string][]byte{}
	for line := range strings.Lines(string(text)) {
		name, digits, _ := strings.Cut(strings.TrimSpace(line), " ")
		if messages[name], err = hex.DecodeString(digits); err != nil {
			t.Fatal(err)
		}
	}
	return messages
}

func packetReader(b []byte) *PacketReader {
	return &PacketReader{R: bufio.NewReader(bytes.NewReader(b)), Limit: 1024}
}

func TestElection_Golden(t *testing.T) {
	m := followerMessages(t)
	hello, err := ReadElectionHello(bytes.NewReader(m["hello"]))
	if want := (ElectionHello{2, []string{"127.0.0.1:3882"}}); err != nil || !reflect.DeepEqual(hello, want) ||
		!bytes.Equal(want.Append(nil), m["hello"]) {
		t.Errorf("ReadElectionHello() = %+v, %v; want %+v, which encodes to the captured bytes",
			hello, err, want)
	}
	n, err := ReadNotification(bytes.NewReader(m["vote"]))
	if err != nil || n.State != Looking || n.Vote != (Vote{Leader: 2}) || n.Round != 1 ||
		!strings.HasSuffix(n.Config, "\nversion=0") || !bytes.Equal(n.AppendFrame(nil), m["vote"]) {
		t.Errorf("ReadNotification() = %+v, %v; want a Looking vote for 2 in round 1 with version=0, which encodes to the captured bytes",
			n, err)
	}
}

func TestNotification_OlderForms(t *testing.T) {
	full := (&Notification{Leading, Vote{1, 3<<32 | 9, 4}, 5, "text"}).AppendFrame(nil)[4:]
	for size, epoch := range map[int]int64{28: 3, 40: 4} {
		n, err := ReadNotification(bytes.NewReader(AppendBuffer(nil, full[:size])))
		if want := (Notification{Leading, Vote{1, 3<<32 | 9, epoch}, 5, ""}); err != nil || n != want {
			t.Errorf("%d bytes: %+v, %v", size, n, err)
		}
	}
	for _, size := range []int{0, 27, 46} {
		if _, err := ReadNotification(bytes.NewReader(AppendBuffer(nil, full[:size]))); !errors.Is(err, ErrMalformed) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestPackets_Golden(t *testing.T) {
	m := followerMessages(t)
	session := SessionID(NewDecoder(m["PING"][packetHeaderSize:], 0).Long())
	touch := (&SessionTouch{session, 30000}).Append(nil)
	request := ForwardedRequest{session, 7, OpDelete, (&PathVersion{Path: "/a", Version: -1}).Append(nil)}
	for _, want := range []Packet{
		{Type: PacketFollowerInfo, Data: (&LearnerInfo{Server: 2, Protocol: QuorumProtocol}).Append(nil)},
		{Type: PacketAckEpoch, Data: AppendInt(nil, 0)},
		{Type: PacketAck, Zxid: 2<<32 | 1},
		{Type: PacketRequest, Zxid: -1, Data: request.Append(nil), Auth: []ID{{"ip", "127.0.0.1"}}},
		{Type: PacketPing, Zxid: 2<<32 | 1, Data: touch},
		{Type: PacketRevalidate, Zxid: -1, Data: touch},
	} {
		b := m[want.Type.String()]
		got, err := packetReader(b).Read()
		if err != nil || !reflect.DeepEqual(got, want) || !bytes.Equal(want.Append(nil), b) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		for size := range b {
			if _, err := packetReader(b[:size]).Read(); err == nil {
				t.Errorf("%d bytes passed for a %v", size, want.Type)
			}
		}
	}
}

func TestPacketReader_Limit(t *testing.T) {
	for _, p := range []Packet{
		{Type: PacketRequest, Data: make([]byte, 1025)},
		{Type: PacketRequest, Auth: make([]ID, 200)},
		{Type: PacketRequest, Data: make([]byte, 600), Auth: []ID{{ID: strings.Repeat("x", 600)}}},
	} {
		if _, err := packetReader(p.Append(nil)).Read(); !errors.Is(err, ErrMalformed) {
			t.Errorf("%d bytes and %d identities: %v", len(p.Data), len(p.Auth), err)
		}
	}
}

func FuzzQuorumMessages(f *testing.F) {
	for _, b := range followerMessages(f) {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := packetReader(b).Read(); err == nil {
			encoded := p.Append(nil)
			again, err := packetReader(encoded).Read()
			// A null string in an identity is read as an empty one, so only then may the bytes differ.
			hasEmpty := slices.ContainsFunc(p.Auth, func(id ID) bool { return id.Scheme == "" || id.ID == "" })
			if err != nil || !bytes.Equal(again.Append(nil), encoded) || !hasEmpty && !bytes.HasPrefix(b, encoded) {
				t.Errorf("%+v encodes differently: %v", p, err)
			}
		}
		if n, err := ReadNotification(bytes.NewReader(b)); err == nil {
			if again, _ := ReadNotification(bytes.NewReader(n.AppendFrame(nil))); again != n {
				t.Errorf("%+v became %+v", n, again)
			}
		}
		_, _ = ReadElectionHello(bytes.NewReader(b))
	})
}
