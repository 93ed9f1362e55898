package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/kalda/kalda/internal/core/rollout"
)

// fakeCluster is an API server with one StatefulSet, and a brokerAdmin that records its calls.
type fakeCluster struct {
	mu      sync.Mutex
	set     object // absent if it has no replicas
	calls   []string
	failing string
}

func (c *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.set.Spec.Replicas == 0 {
		http.NotFound(w, r)
		return
	}
	json.NewDecoder(r.Body).Decode(&c.set) // This merges a patch, with "" for null.
	json.NewEncoder(w).Encode(c.set)
}

func (c *fakeCluster) record(call string, ids []int32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, fmt.Sprint(call, ids))
	annotations := c.set.Metadata.Annotations
	if call != "check" && (annotations[drainedAnnotation] != "" || annotations[leavingAnnotation] == "") {
		c.calls = append(c.calls, "(unsafe if interrupted)")
	}
	if call == c.failing {
		return errors.New("failed")
	}
	return nil
}

func (c *fakeCluster) checkRemoval(_ context.Context, ids []int32) error {
	return c.record("check", ids)
}
func (c *fakeCluster) drain(_ context.Context, ids []int32) error { return c.record("drain", ids) }
func (c *fakeCluster) uncordon(_ context.Context, ids []int32) error {
	return c.record("uncordon", ids)
}

func (c *fakeCluster) unregister(_ context.Context, ids []int32) error {
	return c.record("unregister", ids)
}

func (c *fakeCluster) storeMinISR(_ context.Context, change rollout.MinISR) error {
	c.calls = append(c.calls, fmt.Sprint("minISR", change))
	return nil
}

func serveAPI(t *testing.T, handler http.Handler) *apiClient {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	api := &apiClient{url: server.URL, http: server.Client(), tokenFile: filepath.Join(t.TempDir(), "token")}
	replaceFile(api.tokenFile, "token")
	return api
}

func TestTheHookAsksBeforeTheFirstStop(t *testing.T) {
	const live = `{"metadata": {"annotations": {"kalda/pods": "old"}}, "status": {"readyReplicas": %d},
		"spec": {"replicas": 3, "template": {"spec": {"containers": [{"args": ["min.insync.replicas=1"]}]}}}}`
	raised := rollout.MinISR{New: 2}
	for name, tt := range map[string]struct {
		upgrade
		ready        int
		needed, want string // a pod that must not stop, and the calls
	}{
		"healthy":         {upgrade{pods: "new", minISR: raised}, 3, "", "kk-2 minISR{1 2 false false}"},
		"a pod is down":   {upgrade{pods: "new", minISR: raised}, 2, "kk-2", "kk-2"},
		"all are down":    {upgrade{pods: "new", minISR: raised, lastController: 1002}, 0, "", ""},
		"the same pods":   {upgrade{pods: "old"}, 2, "", ""},
		"an older chart":  {upgrade{}, 2, "", ""},
		"two sets":        {upgrade{pods: "new", lastController: 1002}, 3, "", "kk-controller-1002 kk-2"},
		"a voter is down": {upgrade{pods: "new", lastController: 1002}, 3, "kk-controller-1002", "kk-controller-1002"},
	} {
		c, u := new(fakeCluster), tt.upgrade
		json.Unmarshal(fmt.Appendf(nil, live, tt.ready), &c.set)
		u.api, u.brokers, u.out, u.set.name, u.replicas = serveAPI(t, c), c, io.Discard, "kk", 3
		u.checkStop = func(_ context.Context, set statefulSet, id int32) error {
			c.calls = append(c.calls, set.pod(id))
			if set.pod(id) == tt.needed {
				return errors.New("the quorum would be lost")
			}
			return nil
		}
		err := u.before(t.Context())
		if got := strings.Join(c.calls, " "); got != tt.want || (err != nil) != (tt.needed != "") {
			t.Errorf("%s: got %q and error %v, want %q", name, got, err, tt.want)
		}
	}
}

func TestHooks(t *testing.T) {
	before, after := (*upgrade).before, (*upgrade).after
	for name, tt := range map[string]struct {
		hook           func(*upgrade, context.Context) error
		live, wanted   int32
		drained        bool // from 5 to 3, by an earlier hook
		fixed, failing string
		want           string // calls|leaving|drained
	}{
		"first installation": {hook: before, wanted: 3, want: "||"},
		"same size":          {hook: before, live: 3, wanted: 3, want: "||"},
		"growth":             {hook: before, live: 3, wanted: 5, want: "||"},
		"fixed value":        {hook: before, live: 5, wanted: 3, fixed: "other", want: "||"},
		"drain":              {hook: before, live: 5, wanted: 3, want: "check[3 4] drain[3 4]|[3,4]|5 to 3"},
		"too few remain":     {hook: before, live: 3, wanted: 2, failing: "check", want: "check[2]||"},
		"failed drain":       {hook: before, live: 4, wanted: 3, failing: "drain", want: "check[3] drain[3] uncordon[3]||"},
		"repeated":           {hook: before, live: 5, wanted: 3, drained: true, want: "check[3 4] drain[3 4]|[3,4]|5 to 3"},
		"fewer leave":        {hook: before, live: 5, wanted: 4, drained: true, want: "uncordon[3] check[4] drain[4]|[4]|5 to 4"},
		"more leave":         {hook: before, live: 3, wanted: 2, drained: true, want: "check[2] drain[2]|[2,3,4]|3 to 2"},
		"nobody left":        {hook: after, live: 3, wanted: 3, want: "||"},
		"removed":            {hook: after, live: 3, wanted: 3, drained: true, want: "unregister[3 4]||"},
		"abandoned":          {hook: after, live: 5, wanted: 5, drained: true, want: "uncordon[3 4]||"},
		"one is back":        {hook: after, live: 4, wanted: 4, drained: true, want: "uncordon[3] unregister[4]||"},
		"not applied yet":    {hook: after, live: 5, wanted: 3, drained: true, want: "|[3,4]|5 to 3"},
		"failed uncordon":    {hook: after, live: 5, wanted: 5, drained: true, failing: "uncordon", want: "uncordon[3 4]|[3,4]|"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &fakeCluster{failing: tt.failing}
			annotations := map[string]string{}
			if tt.drained {
				annotations = map[string]string{leavingAnnotation: "[3,4]", drainedAnnotation: "5 to 3"}
			}
			c.set.Spec.Replicas, c.set.Metadata.Annotations = tt.live, annotations
			server := httptest.NewServer(c)
			api := &apiClient{url: server.URL, http: server.Client(), tokenFile: filepath.Join(t.TempDir(), "token")}
			replaceFile(api.tokenFile, "token")
			err := tt.hook(&upgrade{api: api, brokers: c, replicas: tt.wanted, fixed: tt.fixed}, t.Context())
			server.Close()
			got := strings.Join(c.calls, " ") + "|" + annotations[leavingAnnotation] + "|" + annotations[drainedAnnotation]
			if wantErr := tt.failing != "" || tt.fixed != ""; got != tt.want || (err != nil) != wantErr {
				t.Errorf("got %q and error %v, want %q", got, err, tt.want)
			}
		})
	}
}
