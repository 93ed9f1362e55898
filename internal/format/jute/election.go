package jute

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
)

const (
	electionProtocol      = -65536
	electionProtocolMulti = -65535 // the sender may have several addresses
	maxHelloSize          = 2048
	maxNotificationSize   = 512 << 10
	notificationVersion   = 2
)

// ElectionHello is what the dialing server sends first on an election connection.
type ElectionHello struct {
	Server int64
	Addrs  []string // its election addresses, as host:port
}

// Append adds the message.
func (h *ElectionHello) Append(dst []byte) []byte {
	protocol := int64(electionProtocol)
	if len(h.Addrs) > 1 {
		protocol = electionProtocolMulti
	}
	return AppendString(AppendLong(AppendLong(dst, protocol), h.Server), strings.Join(h.Addrs, "|"))
}

// ReadElectionHello reads the first message of an election connection.
func ReadElectionHello(r io.Reader) (h ElectionHello, err error) {
	b := make([]byte, 8)
	if _, err := io.ReadFull(r, b); err != nil {
		return h, err
	}
	switch first := int64(binary.BigEndian.Uint64(b)); {
	case first >= 0 && first <= 255: // ZooKeeper 3.4 sends only its id
		return ElectionHello{Server: first}, nil
	case first != electionProtocol && first != electionProtocolMulti:
		return h, fmt.Errorf("expected an election handshake, got %s: %w", describeForeign(b), ErrMalformed)
	}
	if _, err := io.ReadFull(r, b); err != nil {
		return h, err
	}
	addrs, err := readFrame(r, maxHelloSize)
	if err != nil {
		return h, err
	}
	return ElectionHello{int64(binary.BigEndian.Uint64(b)), strings.Split(string(addrs), "|")}, nil
}

func readFrame(r io.Reader, limit uint32) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n == 0 || n > limit {
		return nil, fmt.Errorf("invalid election message size of %d bytes (limit: %d): %w", n, limit, ErrMalformed)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

// PeerState is a server's state, as notifications carry it.
type PeerState int32

// The states of a server in an ensemble.
const (
	Looking PeerState = iota
	Following
	Leading
	Observing
)

// String returns the state in lower case.
func (s PeerState) String() string {
	return [...]string{"looking", "following", "leading", "observing"}[s]
}

// Vote names a candidate and says how recent its history is.
type Vote struct {
	Leader int64
	Zxid   Zxid  // the candidate's last logged transaction
	Epoch  int64 // the candidate's currentEpoch
}

// Notification is the one message of fast leader election.
type Notification struct {
	State  PeerState
	Vote   Vote
	Round  int64
	Config string // the sender's committed configuration; empty before ZooKeeper 3.5
}

// AppendFrame adds the notification with its length prefix.
func (n *Notification) AppendFrame(dst []byte) []byte {
	at := len(dst)
	dst = AppendLong(AppendInt(AppendInt(dst, 0), int32(n.State)), n.Vote.Leader)
	dst = AppendLong(AppendLong(AppendLong(dst, int64(n.Vote.Zxid)), n.Round), n.Vote.Epoch)
	dst = AppendString(AppendInt(dst, notificationVersion), n.Config)
	putInt(dst[at:], int32(len(dst)-at-4))
	return dst
}

// ReadNotification reads one notification, in the current form or one of the shorter, older ones.
func ReadNotification(r io.Reader) (n Notification, err error) {
	b, err := readFrame(r, maxNotificationSize)
	if err != nil {
		return n, err
	}
	d := NewDecoder(b, 0)
	n.State, n.Vote.Leader, n.Vote.Zxid, n.Round = PeerState(d.Int()), d.Long(), Zxid(d.Long()), d.Long()
	n.Vote.Epoch = n.Vote.Zxid.Epoch()
	if d.Remaining() > 0 {
		n.Vote.Epoch = d.Long()
	}
	if d.Remaining() > 4 && d.Int() >= notificationVersion {
		n.Config = d.String()
	}
	if d.Err() != nil || n.State < Looking || n.State > Observing {
		return Notification{}, fmt.Errorf("election notification: %w", ErrMalformed)
	}
	return n, nil
}
