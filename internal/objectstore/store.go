// Package objectstore reads and writes whole objects in S3 or in a folder.
package objectstore

import (
	"context"
	"errors"
	"io"
)

// ErrNotFound is returned for a key that has no object.
var ErrNotFound = errors.New("no such object")

// ErrArchived means that an object exists, but in a storage class from which it cannot be read at once.
var ErrArchived = errors.New("the object is archived")

// ErrTooShort is returned for a range beyond the end of its object, but not for a broken connection.
var ErrTooShort = errors.New("the object is too short")

// ToEnd is the length of a range that reaches the end of its object.
const ToEnd = -1

// Store holds objects under keys that look like relative paths. Its calls end when their context does.
type Store interface {
	// Put creates or replaces an object. When it returns nil, the object is durable. After an error the object
	// may be absent, incomplete or whole.
	Put(ctx context.Context, key string, body *Body) error
	// Get opens n bytes of an object from position pos on.
	Get(ctx context.Context, key string, pos, n int64) (io.ReadCloser, error)
	// Delete removes an object. It also succeeds if the store is there, and has no such object.
	Delete(ctx context.Context, key string) error
	// List calls fn with the key of each object in a folder, whose name ends in a slash.
	List(ctx context.Context, folder string, fn func(key string)) error
}

// Body is the content of an upload.
type Body struct {
	// ReaderAt delivers the content for sending. It is paced, and its reads count as progress.
	io.ReaderAt
	// Local delivers the same content at full speed, for computing a checksum.
	Local io.ReaderAt
	Size  int64
}
