package objectstore

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/kalda/kalda/internal/config"
)

func TestS3_AStoreThatRefusesPartsGetsWholeObjects(t *testing.T) {
	for step, isDenied := range map[string]func(*http.Request) bool{
		"begin": func(r *http.Request) bool { return r.URL.Query().Has("uploads") },
		"part":  func(r *http.Request) bool { return r.URL.Query().Has("partNumber") },
		"abort": func(r *http.Request) bool { return r.Method == http.MethodDelete },
	} {
		m := &mockUploads{refusedPart: "2"}
		var denials atomic.Int32
		serve := func(w http.ResponseWriter, r *http.Request) {
			if !isDenied(r) {
				m.serve(w, r)
				return
			}
			denials.Add(1)
			s3Error(http.StatusForbidden, "AccessDenied")(w, r)
		}
		c := clientOf(t, config.RemoteStore{Bucket: "bucket", PartBytes: 5}, serve)
		if err := put(t, c, "x", "the first"); (err != nil) != (step == "abort") {
			t.Errorf("%s: the first upload gives %v", step, err)
		}
		denials.Store(0)
		err := put(t, c, "x", "the second")
		if got, _ := m.parts.Load(""); err != nil || got != "the second" || denials.Load() > 0 {
			t.Errorf("%s: stored %q after %d denials: %v", step, got, denials.Load(), err)
		}
	}
}

func TestS3_PartsReturnIfAWholeObjectFails(t *testing.T) {
	m := &mockUploads{refusedPart: "3"}
	serve := func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodDelete:
			s3Error(http.StatusForbidden, "AccessDenied")(w, r)
		case r.Method == http.MethodPut && !r.URL.Query().Has("partNumber"):
			s3Error(http.StatusRequestEntityTooLarge, "EntityTooLarge")(w, r)
		default:
			m.serve(w, r)
		}
	}
	c := clientOf(t, config.RemoteStore{Bucket: "bucket", PartBytes: 5}, serve)
	if put(t, c, "x", "has three parts") == nil {
		t.Fatal("the refused part was stored")
	}
	_ = put(t, c, "x", "two parts") // It may try the whole object.
	if err := put(t, c, "x", "two parts"); err != nil {
		t.Error(err)
	}
}
