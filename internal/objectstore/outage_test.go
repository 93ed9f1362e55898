package objectstore

import (
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// wantOutage checks that every call fails, and that none reports anything about its object.
func wantOutage(t *testing.T, name string, c *Client) {
	var calls sync.WaitGroup // They overlap because of the pauses between attempts.
	for operation, call := range map[string]func() error{
		"put":          func() error { return put(t, c, "a/x", "1") },
		"put in parts": func() error { return put(t, c, "a/x", "0123456789") },
		"read a range": func() error { return c.ReadRange(t.Context(), "a/x", 0, make([]byte, 1)) },
		"read":         func() error { _, err := c.ReadAll(t.Context(), "a/x", 1000); return err },
		"delete":       func() error { return c.Delete(t.Context(), "a/x") },
		"list":         func() error { return c.List(t.Context(), "a/", func(string) {}) },
	} {
		calls.Go(func() {
			if err := call(); err == nil || errors.Is(err, ErrNotFound) || errors.Is(err, ErrTooShort) {
				t.Errorf("%s: %s = %v; want an error other than ErrNotFound and ErrTooShort",
					name, operation, err)
			}
		})
	}
	calls.Wait()
}

func TestS3_DeletingAMissingKeySucceeds(t *testing.T) {
	c := clientOf(t, config.RemoteStore{Bucket: "bucket"}, s3Error(http.StatusNotFound, "NoSuchKey"))
	must(t, c.Delete(t.Context(), "x"))
}

func TestFolder_AMissingMountIsAnOutage(t *testing.T) {
	disk := vfs.NewMem()
	open := func() *Client {
		store, err := OpenFolder(disk, "/store")
		must(t, err)
		return &Client{store, time.Minute}
	}
	must(t, disk.MkdirAll("/store/a", 0o755)) // as an earlier release leaves it
	must(t, vfs.WriteFile(disk, "/store/a/x", []byte("content")))
	running := open()
	must(t, disk.Rename("/store", "/unmounted"))
	restarted := open()
	wantOutage(t, "unmounted", running)
	if err := restarted.Delete(t.Context(), "a/x"); !errors.Is(err, ErrUnusedFolder) {
		t.Errorf("a deletion after a start without the mount: %v", err)
	}
	must(t, disk.Remove("/store"))
	must(t, disk.Rename("/unmounted", "/store"))
	must(t, restarted.Delete(t.Context(), "a/x"))
	must(t, open().Delete(t.Context(), "a/x")) // The store has no objects left, but is there.
}

func TestFolder_AStoreThatAnEarlierReleaseEmptiesStaysUp(t *testing.T) {
	disk := vfs.NewMem()
	must(t, disk.MkdirAll("/store/a", 0o755))
	store, err := OpenSharedFolder(disk, "/store")
	must(t, err)
	must(t, disk.Remove("/store/a")) // Another broker deletes the last segment, and leaves no marker.
	must(t, put(t, &Client{store, time.Minute}, "b/x", "1"))
}
