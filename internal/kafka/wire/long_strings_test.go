package wire

import (
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestReply_CutsAStringThatIsTooLong(t *testing.T) {
	f := startServer(t, Config{})
	c := f.dial()
	c.send(frame(keyHandOver, 0, 1, nil))
	message := strings.Repeat("é", 20_000)
	sent := &kmsg.AlterConfigsResponse{
		Resources: []kmsg.AlterConfigsResponseResource{{ErrorMessage: &message, ResourceName: "t"}},
	}
	(<-f.unanswered).Reply(sent)

	var got kmsg.AlterConfigsResponse
	if err := got.ReadFrom(c.readReply(1)); err != nil {
		t.Fatal(err)
	}
	want := message[:math.MaxInt16-1] // The limit falls within a character.
	if r := got.Resources[0]; *r.ErrorMessage != want || r.ResourceName != "t" {
		t.Errorf("the reply has a message of %d bytes for %q; want %d bytes for t",
			len(*r.ErrorMessage), r.ResourceName, len(want))
	}
	if n := len(*sent.Resources[0].ErrorMessage); n != 40_000 {
		t.Errorf("Reply() left %d bytes of the handler's message; want all 40000", n)
	}
}

func TestDecode_RefusesAStringThatIsTooLong(t *testing.T) {
	metadataRequest := func(nameBytes int) []byte {
		body := binary.AppendUvarint([]byte{2}, uint64(nameBytes+1)) // one topic
		body = append(body, strings.Repeat("x", nameBytes)...)
		return frame(3, 9, 1, append(body, 0, 0, 0, 0, 0)) // its tags, three flags, and the request's tags
	}
	f := startServer(t, Config{})
	c := f.dial()
	c.send(metadataRequest(math.MaxInt16))
	c.readReply(1)
	c.send(metadataRequest(math.MaxInt16 + 1))
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Fatal("the request was answered; want a closed connection")
	}
	f.wantClosed(c, "longer than 32767 bytes")
}
