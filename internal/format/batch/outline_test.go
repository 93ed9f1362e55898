package batch

import (
	"bytes"
	"testing"
)

// retainOdd keeps every second record. It returns the header from the attributes on, and the records as
// Java's consumer would decode them.
func retainOdd(v View, d *Decompressor, horizon int64) ([]byte, error) {
	r, err := v.Keys(d)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var kept []Span
	for s := (Span{}); r.NextSpan(&s); {
		if s.OffsetDelta%2 == 1 {
			kept = append(kept, s)
		}
	}
	if r.Err() != nil || len(kept) == 0 {
		return nil, r.Err()
	}
	out, err := r.AppendRetained(nil, kept, horizon)
	if err != nil {
		return nil, err
	}
	return defaultDecompressor.decode(bytes.Clone(out[posAttributes:HeaderSize]), v.Codec(), out[HeaderSize:], strict)
}

func largeRecords() []Record {
	records := make([]Record, 40)
	for i := range records {
		records[i] = Record{OffsetDelta: int32(i), TimestampDelta: int64(i * 100)}
		if i%3 > 0 {
			records[i].Key, records[i].Headers = []byte{byte(i)}, []Header{{Key: "h", Value: []byte("v")}}
		}
		if i%5 > 0 {
			records[i].Value = bytes.Repeat([]byte{byte(i)}, 500*i)
		}
	}
	return records
}

func TestOutline_RetainsTheSameRecords(t *testing.T) {
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		for _, horizon := range []int64{NoHorizon, 1 << 40} {
			for _, appendTime := range []bool{false, true} {
				v, _ := Build(nil, Meta{Codec: codec, BaseTimestamp: 1000, LogAppendTime: appendTime}, largeRecords())
				want, _ := retainOdd(v, nil, horizon)
				got, err := retainOdd(v, &Decompressor{MaxBytes: 1000}, horizon)
				if err != nil || len(want) == 0 || !bytes.Equal(got, want) {
					t.Errorf("%v, horizon %d: %d bytes, want %d: %v", codec, horizon, len(got), len(want), err)
				}
			}
		}
	}
}

func FuzzOutline(f *testing.F) {
	plain, _ := Build(nil, Meta{}, largeRecords()[:4])
	compressed, _ := Build(nil, Meta{Codec: Snappy}, largeRecords()[:4])
	f.Add(plain[HeaderSize:])
	f.Add(plain[HeaderSize : len(plain)-10])
	f.Fuzz(func(_ *testing.T, records []byte) {
		v := compressSnappy(bytes.Clone(compressed[:HeaderSize]), records)
		retainOdd(v, &Decompressor{MaxBytes: 100}, NoHorizon)
	})
}
