package objectstore

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config"
)

func TestS3_TellsAShortObjectFromABrokenConnection(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		if strings.HasSuffix(r.URL.Path, "broken") {
			w.Header().Set("Content-Length", "8")
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Write([]byte("abc"))
			return
		}
		http.ServeContent(w, r, "", time.Now(), strings.NewReader("abc"))
	}))
	defer server.Close()
	store, err := OpenS3(&config.RemoteStore{Bucket: "bucket", Endpoint: server.URL, KeyID: "id", SecretKey: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	client := Client{Store: store, Timeout: time.Minute}
	for key, position := range map[string]int64{"ends-inside": 1, "ends-before": 5, "broken": 0} {
		err := client.ReadRange(t.Context(), key, position, make([]byte, 8))
		if err == nil || errors.Is(err, ErrTooShort) != (key != "broken") {
			t.Errorf("ReadRange(%s) = %v; want an error, which is ErrTooShort: %t", key, err, key != "broken")
		}
	}
}
