package batch

import (
	"fmt"
	"testing"
)

func TestNextPackedAgreesWithNext(t *testing.T) {
	// One record with the key "k", a null value, and the headers a=b and ""=null.
	whole := []byte{26, 0, 2, 4, 2, 'k', 1, 4, 2, 'a', 2, 'b', 0, 1}
	for position := range whole {
		for value := range 256 {
			raw := append([]byte{}, whole...)
			raw[position] = byte(value)
			plain, packed := Reader{b: raw, remaining: 1}, Reader{b: raw, remaining: 1}
			var want, got Record
			var headers PackedHeaders
			ok := plain.Next(&want)
			if packed.NextPacked(&got, &headers) != ok || !ok && value == int(whole[position]) {
				t.Fatalf("%v: %v, and packed %v", raw, plain.Err(), packed.Err())
			}
			for _, h := range headers.All() {
				got.Headers = append(got.Headers, h)
			}
			if ok && (fmt.Sprint(got) != fmt.Sprint(want) || headers.Len() != len(want.Headers)) {
				t.Fatalf("%v: got %v, want %v", raw, got, want)
			}
		}
	}
}
