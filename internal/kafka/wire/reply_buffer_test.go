package wire

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// bytesRange is a FileRange that is sent from memory.
type bytesRange struct {
	zeroRange
	content []byte
}

func (r bytesRange) Len() int { return len(r.content) }

func TestReplyKeepsTheOrderOfCopiedBorrowedAndFileBytes(t *testing.T) {
	for seed := range uint64(500) {
		random, o := rand.New(rand.NewPCG(seed, 0)), new(ReplyWriter)
		var want, got []byte
		for range 1 + random.IntN(3) { // replies in one buffer
			for range random.IntN(8) {
				part := bytes.Repeat([]byte{byte(len(want))}, 1+random.IntN(4))
				switch want = append(want, part...); random.IntN(3) {
				case 0:
					o.B = append(o.B, part...)
				case 1:
					o.AppendBorrowed(part)
				default:
					o.AppendFile(bytesRange{content: part})
				}
			}
			o.copyBorrowed()
		}
		at := 0
		for _, f := range o.files {
			got = append(append(got, o.B[at:f.position]...), f.file.(bytesRange).content...)
			at = f.position
		}
		if got = append(got, o.B[at:]...); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: the output is %v, want %v", seed, got, want)
		}
	}
}
