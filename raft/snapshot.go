package raft

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/kalda/kalda/internal/quorum"
)

// The engine stores a snapshot as records. The state machine's byte stream is cut into records of this size.
const chunkBytes = 64 << 10

type writeFunc = func(io.Writer) error

// writeChunks passes the output of write to yield.
func writeChunks(ctx context.Context, write writeFunc, yield func([]byte) bool) error {
	if write == nil {
		return cmp.Or(context.Cause(ctx), errors.New("StateMachine.Snapshot returned nil"))
	}
	// A bufio.Writer keeps its first error, so Flush reports one that write has ignored.
	w := bufio.NewWriterSize(chunkWriter{ctx, yield}, chunkBytes)
	if err := write(w); err != nil {
		return err
	}
	return w.Flush()
}

type chunkWriter struct {
	ctx   context.Context
	yield func([]byte) bool
}

func (w chunkWriter) Write(b []byte) (n int, err error) {
	for chunk := range slices.Chunk(b, chunkBytes) {
		if w.ctx.Err() != nil {
			return n, context.Cause(w.ctx)
		}
		if !w.yield(slices.Clone(chunk)) {
			return n, errors.New("the snapshot file cannot be written")
		}
		n += len(chunk)
	}
	return n, nil
}

// readChunks passes the records of s to restore, as one stream.
func readChunks(ctx context.Context, s *quorum.Snapshot, restore func(io.Reader) error) error {
	next, stop := iter.Pull(s.Records)
	defer stop()
	if err := restore(&chunkReader{ctx: ctx, snapshot: s, next: next}); err != nil {
		return err
	}
	return s.Err
}

type chunkReader struct {
	ctx      context.Context
	snapshot *quorum.Snapshot
	next     func() ([]byte, bool)
	rest     []byte
}

func (r *chunkReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.ctx.Err() != nil {
			return 0, context.Cause(r.ctx)
		}
		var ok bool
		if r.rest, ok = r.next(); !ok {
			return 0, cmp.Or(r.snapshot.Err, io.EOF)
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
