package workload

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The topic stream is written and read all the time. A record without a value ends a partition.
const (
	stream           = "stream"
	streamValueBytes = 4000
	streamChunk      = 20
)

// streamCodecs has the codec of each partition.
var streamCodecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
	kgo.ZstdCompression(),
}

func (r *run) createStream(ctx context.Context) error {
	_, err := r.admin.CreateTopic(ctx, int32(len(streamCodecs)), 1, nil, stream)
	return err
}

func (r *run) writeStream(ctx context.Context, partition int32, finished func() bool) error {
	client, err := r.newProducer(streamCodecs[partition])
	if err != nil {
		return err
	}
	defer client.Close()
	for next := int64(0); !finished(); next += streamChunk {
		records := recordsAt(stream, partition, next, streamChunk, streamValueBytes)
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := pause(ctx, pollInterval); err != nil {
			return err
		}
	}
	return client.ProduceSync(ctx, &kgo.Record{Topic: stream, Partition: partition}).FirstErr()
}

func (r *run) readStream(ctx context.Context, partition int32) error {
	offset := int64(-1)
	return r.consume(ctx, stream, partition, 0, func(rec *kgo.Record) error {
		offset++
		if rec.Value == nil && rec.Offset == offset {
			return errEnough
		}
		return checkValue(rec, offset, streamValueBytes)
	})
}
