package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheProbeHoldsARollout(t *testing.T) {
	for name, apiErr := range map[string]error{"known": nil, "assumed": errUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			between := func(from, to time.Duration) bool { return time.Since(began) >= from && time.Since(began) < to }
			p := &probe{id: 2, pause: 10 * time.Minute}
			p.findNext = func(context.Context) (int32, bool, error) { return 1, apiErr == nil, apiErr }
			p.checkServer = func(context.Context) error {
				if between(0, 5*time.Minute) || between(30*time.Minute, 35*time.Minute) {
					return errors.New("fenced")
				}
				return nil
			}
			p.checkStop = func(_ context.Context, _ statefulSet, id int32) error {
				if id != 1 || between(14*time.Minute, 20*time.Minute) || between(25*time.Minute, time.Hour) {
					return errors.New("secret-topic is out of sync")
				}
				return nil
			}
			go p.holdRollout(t.Context(), io.Discard)
			// The server starts, the pause runs, the next pod is needed, and then only the server counts.
			for _, step := range []struct{ minute, want int }{{1, 503}, {13, 503}, {19, 503}, {21, 200}, {31, 503}, {36, 200}} {
				time.Sleep(time.Until(began.Add(time.Duration(step.minute) * time.Minute)))
				w := httptest.NewRecorder()
				p.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/health/ready", nil))
				if w.Code != step.want || strings.Contains(w.Body.String(), "secret-topic") {
					t.Errorf("%s rollout, minute %d: %d %s", name, step.minute, w.Code, w.Body)
				}
			}
		})
	}
}

func TestAnOrdinaryStartDoesNotPause(t *testing.T) {
	p := &probe{id: 2, pause: time.Hour}
	p.findNext = func(context.Context) (int32, bool, error) { return 0, false, nil }
	if err := p.checkNext(t.Context(), 0); err != nil {
		t.Error(err)
	}
}

func TestTheNextPodIsReadFromTheAPI(t *testing.T) {
	const updated = `{"metadata": {"labels": {"controller-revision-hash": "new"}}}`
	for second, want := range map[string]string{
		`{}`: "2 true <nil>", updated: "1 true <nil>",
		``: "0 false <nil>", `{"metadata": {"deletionTimestamp": "now"}}`: "0 false <nil>",
	} {
		objects := map[string]string{
			"kk":   `{"spec": {"replicas": 3, "ordinals": {"start": 1}}, "status": {"replicas": 3, "updateRevision": "new"}}`,
			"kk-1": `{}`, "kk-2": second, "kk-3": updated,
		}
		api := serveAPI(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			text := objects[path.Base(r.URL.Path)]
			if text == "" {
				w.WriteHeader(http.StatusNotFound)
			}
			io.WriteString(w, text)
		}))
		if got := fmt.Sprint(statefulSet{name: "kk"}.next(t.Context(), api, 3)); got != want {
			t.Errorf("with the second pod %s: got %s, want %s", second, got, want)
		}
	}
}
