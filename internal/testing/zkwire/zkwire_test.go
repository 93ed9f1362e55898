package zkwire

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

func TestFrames(t *testing.T) {
	const ping = "\x00\x00\x00\x01\x00\x00\x00\x0b"
	const exists = "\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00\x01/\x00"
	frames := AppendRequest(nil, 1, jute.OpPing, nil)
	frames = AppendRequest(frames, 2, jute.OpExists, &jute.PathWatch{Path: "/"})
	for name, c := range map[string]struct {
		sent  []byte
		limit uint32
		want  string
	}{
		"whole":     {frames, 100, ping + exists},
		"cut short": {frames[:len(frames)-1], 100, ping},
		"too large": {frames, uint32(len(ping)), ping},
	} {
		in := bufio.NewReader(bytes.NewReader(c.sent))
		var got []byte
		for frame, err := ReadFrame(in, nil, c.limit); err == nil; frame, err = ReadFrame(in, frame, c.limit) {
			got = append(got, frame...)
		}
		if string(got) != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
