package wirecodec

import (
	"encoding/binary"
	"math"
	"testing"
)

func TestReader_RefusesAStringThatIsTooLong(t *testing.T) {
	for size, wantFailed := range map[int]bool{math.MaxInt16: false, math.MaxInt16 + 1: true} {
		encoded := append(binary.AppendUvarint(nil, uint64(size+1)), make([]byte, size)...)
		r := Reader{Rest: encoded, Flexible: true}
		r.StringBytes()
		if r.Failed != wantFailed {
			t.Errorf("Failed = %t after a string of %d bytes; want %t", r.Failed, size, wantFailed)
		}
	}
}
