package batches

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/pierrec/lz4/v4"
)

// LZ4 makes a compressed batch of count records. Their values are different texts like JSON,
// because neither random bytes nor one repeated value would give the decompressor any work.
func LZ4(count, size int) ([]byte, error) {
	const codecLZ4 = 3
	random := rand.New(rand.NewPCG(1, 1))
	values := make([][]byte, count)
	for i := range values {
		var text []byte
		for len(text) < size {
			text = fmt.Appendf(text, `{"user":%d,"page":"/items/%x","status":200}`, random.IntN(1e6), random.Uint32())
		}
		values[i] = text[:size]
	}
	batch := New(values)
	var compressed bytes.Buffer
	w := lz4.NewWriter(&compressed)
	errOptions := w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)) // as Java's producer
	_, errWrite := w.Write(batch.Records)
	if err := errors.Join(errOptions, errWrite, w.Close()); err != nil {
		return nil, err
	}
	batch.Attributes, batch.Records = codecLZ4, compressed.Bytes()
	return Seal(batch), nil
}
