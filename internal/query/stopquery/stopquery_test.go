package stopquery

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/canstop"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

func TestProgressBetween_NeedsANewFetchAndTheCommittedLog(t *testing.T) {
	type members = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	first := &kafkaquery.Quorum{HighWatermark: 50, CurrentVoters: members{{LastCaughtUpTimestamp: 1000}}}
	last := &kafkaquery.Quorum{
		LeaderID: 1,
		CurrentVoters: members{
			{ReplicaID: 1},
			{ReplicaID: 2, LastFetchTimestamp: 2000, LogEndOffset: 50},
			{ReplicaID: 3, LastFetchTimestamp: 2000, LogEndOffset: 49},
			{ReplicaID: 4, LastFetchTimestamp: 1500, LogEndOffset: 50}, // The leader may have held this fetch.
			{ReplicaID: 5, LastFetchTimestamp: -1},
		},
		Observers: members{{ReplicaID: 5, LastFetchTimestamp: 2000, LogEndOffset: 50}},
	}
	if got := progressBetween(first, last).Current; !maps.Equal(got, map[int64]bool{1: true, 2: true}) {
		t.Errorf("got %v", got)
	}
}

func TestHandler_AsksAnewAndNamesTopicsOnlyAfterALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var verdict canstop.Verdict
		h := NewHandler(func(context.Context) canstop.Verdict { return verdict }, func() error { return nil })
		want := func(target string, user *access.User, status int, named bool) {
			t.Helper()
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequestWithContext(access.NewContext(t.Context(), user), http.MethodGet, target, nil))
			if w.Code != status || strings.Contains(w.Body.String(), "secret") != named {
				t.Errorf("got %d, %q", w.Code, w.Body)
			}
		}
		want("/", nil, http.StatusOK, false)
		want("/?node=2", nil, http.StatusBadRequest, false)
		verdict.Restart = canstop.RestartWorks
		want("/?restart=true", nil, http.StatusOK, false)
		verdict.Restart = canstop.RestartFails
		want("/", nil, http.StatusOK, false)
		want("/?restart=true", nil, http.StatusServiceUnavailable, false)
		verdict.Obstacles = []canstop.Reason{{Partitions: []ident.TopicPartition{{Topic: "secret"}}}}
		for _, user := range []*access.User{nil, access.Unrestricted(), {Name: "without rights"}} {
			want("/", user, http.StatusServiceUnavailable, false)
		}
		want("/", &access.User{Name: "admin", Kafka: access.Unrestricted().Kafka}, http.StatusServiceUnavailable, true)
	})
}
