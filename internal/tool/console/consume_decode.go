package console

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/registry/serde"
)

const maxDecodeWarnings = 10

// decodingFormatter prints the keys and values that name a schema as JSON, and all others as they are.
type decodingFormatter struct {
	formatter
	ctx      context.Context
	decoder  *serde.Decoder
	keys     bool // whether keys are printed
	warnings io.Writer
	failures int
}

func (f *decodingFormatter) write(w io.Writer, r *kgo.Record) (err error) {
	decoded := *r
	if f.keys {
		if decoded.Key, err = f.decode(r, "key", serde.KeyHeader, r.Key); err != nil {
			return err
		}
	}
	if decoded.Value, err = f.decode(r, "value", serde.ValueHeader, r.Value); err != nil {
		return err
	}
	return f.formatter.write(w, &decoded)
}

// decode fails only if the registry does. A group then stays at the record, which a later run can decode.
func (f *decodingFormatter) decode(r *kgo.Record, part, header string, data []byte) ([]byte, error) {
	in := serde.Input{Data: data, Subject: r.Topic + "-" + part}
	for _, h := range r.Headers {
		if h.Key == header {
			in.Header = h.Value
		}
	}
	text, _, err := f.decoder.Decode(f.ctx, nil, in)
	switch {
	case err == nil:
		return text, nil
	case errors.Is(err, serde.ErrNoSchema):
		return data, nil
	case errors.Is(err, serde.ErrUnavailable) || errors.Is(err, context.Canceled):
		return nil, err
	}
	f.failures++
	if f.failures <= maxDecodeWarnings {
		fmt.Fprintf(f.warnings, "Warning: the %s at offset %d of partition %d is not decoded: %v\n",
			part, r.Offset, r.Partition, err)
	}
	if f.failures == maxDecodeWarnings {
		fmt.Fprintln(f.warnings, "Warning: further failures to decode are not reported.")
	}
	return data, nil
}
