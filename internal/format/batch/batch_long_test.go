//go:build long

package batch

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestDecompressionBombsAreRefused(t *testing.T) {
	for _, c := range codecs[1:] {
		v := build(t, meta(c), []Record{{Value: make([]byte, 32<<20)}})
		d := &Decompressor{MaxBytes: 1 << 20}
		r := rules()
		r.MaxBytes = 64 << 20
		if _, rej := Check(v, 1000, &r, d); rej == nil || rej.Code != kerr.MessageTooLarge {
			t.Errorf("codec %d: %+v", c, rej)
		}
		if _, err := v.Records(d); !errors.Is(err, ErrTooBig) {
			t.Errorf("codec %d: %v", c, err)
		}
	}
}
