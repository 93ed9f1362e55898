//go:build long

package objectstore

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config"
)

func TestS3_AProxysPageIsAnOutage(t *testing.T) {
	handlers := map[string]http.HandlerFunc{"no bucket": s3Error(http.StatusNotFound, "NoSuchBucket")}
	for _, status := range []int{http.StatusOK, http.StatusNotFound} {
		handlers[fmt.Sprint(status, " empty")] = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
		for kind, page := range map[string]string{
			"text/plain": "no server", "text/html": "<html><body>Back soon</body></html>", "application/json": "{}",
		} {
			handlers[fmt.Sprint(status, " ", kind)] = func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", kind)
				w.Header().Set("ETag", `"0"`)
				w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
				w.WriteHeader(status)
				fmt.Fprint(w, page)
			}
		}
	}
	var servers sync.WaitGroup
	for name, handler := range handlers {
		c := clientOf(t, config.RemoteStore{Bucket: "bucket", PartBytes: 5}, handler)
		servers.Go(func() { wantOutage(t, name, c) })
	}
	servers.Wait()
}
