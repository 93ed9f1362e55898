//go:build linux

package slow

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// packetQueue is netfilter's queue 0. The kernel holds the packets and passes only their ids. Copying them, as
// a TUN device does, would take a quarter of two cores from the servers under a bulk load.
type packetQueue struct{ socket int }

// The numbers of linux/netfilter/nfnetlink_queue.h.
const (
	messagePacket       = unix.NFNL_SUBSYS_QUEUE << 8
	messageConfig       = messagePacket | 2
	messageBatchVerdict = messagePacket | 3

	attributeCommand   = 1
	attributeParams    = 2
	attributeMaxLength = 3
	attributeFlagMask  = 4
	attributeFlags     = 5
	attributeVerdict   = 2

	commandBind     = 1
	copyMetadata    = 1
	flagUnsegmented = 4
	verdictAccept   = 1

	headerBytes = unix.NLMSG_HDRLEN + 4
	packetIDAt  = headerBytes + unix.NLA_HDRLEN
)

func openPacketQueue() (packetQueue, error) {
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return packetQueue{}, err
	}
	const bufferBytes = maxDelayed << 10
	if unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, bufferBytes) != nil { // It needs root.
		err = unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUF, bufferBytes)
	}
	q := packetQueue{socket}
	return q, errors.Join(err, q.send(messageConfig, slices.Concat(
		attribute(attributeCommand, commandBind<<24),
		attribute(attributeParams, 0, copyMetadata<<24),
		attribute(attributeMaxLength, maxDelayed),
		attribute(attributeFlagMask, flagUnsegmented),
		attribute(attributeFlags, flagUnsegmented),
	)))
}

func attribute(kind uint16, words ...uint32) []byte {
	b := binary.NativeEndian.AppendUint16(nil, uint16(unix.NLA_HDRLEN+4*len(words)))
	b = binary.NativeEndian.AppendUint16(b, kind)
	for _, word := range words {
		b = binary.BigEndian.AppendUint32(b, word)
	}
	return b
}

// send does not wait for an answer. If the kernel refuses the message, receive fails.
func (q packetQueue) send(kind uint16, attributes []byte) error {
	message := slices.Concat(make([]byte, headerBytes), attributes)
	binary.NativeEndian.PutUint32(message, uint32(len(message)))
	binary.NativeEndian.PutUint16(message[4:], kind)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST)
	_, err := unix.Write(q.socket, message)
	return err
}

// acceptUpTo lets a packet and all earlier ones pass. So the next call makes up for one that fails.
func (q packetQueue) acceptUpTo(id uint32) {
	_ = q.send(messageBatchVerdict, attribute(attributeVerdict, verdictAccept, id))
}

// receive calls fn with the id of each packet, until it fails.
func (q packetQueue) receive(fn func(id uint32)) error {
	message := make([]byte, 512)
	for {
		n, err := unix.Read(q.socket, message)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return err
		case n < packetIDAt+4 || binary.NativeEndian.Uint16(message[4:]) != messagePacket:
			return fmt.Errorf("unexpected netlink message %x", message[:n])
		default:
			fn(binary.BigEndian.Uint32(message[packetIDAt:]))
		}
	}
}
