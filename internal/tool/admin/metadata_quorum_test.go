package admin

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// fakeLeader records the requests that change the quorum, and responds to them.
type fakeLeader struct {
	requests   []kmsg.Request
	errorCodes map[int16]int16 // the error code to return, by API key
}

func (l *fakeLeader) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	l.requests = append(l.requests, req)
	code, why := l.errorCodes[req.Key()], "rejected by the test"
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		r.ErrorCode, r.ErrorMessage = code, &why
	case *kmsg.RemoveRaftVoterResponse:
		r.ErrorCode, r.ErrorMessage = code, &why
	case *kmsg.UnregisterControllerResponse:
		r.ErrorCode, r.ErrorMessage = code, &why
	}
	return resp, nil
}

// The expected requests and output are those of Apache Kafka 4.4.0's tool.
func TestChangeVoters(t *testing.T) {
	v := &voter{id: 2, directoryID: [16]byte{15: 1}, endpoints: []kmsg.AddRaftVoterRequestListener{
		{Name: "CONTROLLER", Host: "::1", Port: 9093},
	}}
	ctx := t.Context()
	add := func(env *cli.Env, l *fakeLeader) error { return addVoter(ctx, env, l, v, 30*time.Second) }
	remove := func(env *cli.Env, l *fakeLeader) error { return removeVoter(ctx, env, l, v, false) }
	unregister := func(env *cli.Env, l *fakeLeader) error { return removeVoter(ctx, env, l, v, true) }
	const id = "AAAAAAAAAAAAAAAAAAAAAQ"
	const advice = ": rejected by the test. To unregister the controller from the cluster, run " +
		"`kafka-cluster.sh unregister-controller --id 2`."
	const removed = "Removed KRaft controller 2 with directory id " + id + "\n"
	for _, c := range []struct {
		name      string
		do        func(*cli.Env, *fakeLeader) error
		refuse    int16 // the key of the request that fails
		out, errs string
		asked     int
	}{
		{"add", add, -1, "Added controller 2 with directory id " + id + " and endpoints: CONTROLLER://[::1]:9093\n", "", 1},
		{"add fails", add, 80, "", "org.apache.kafka.common.errors.DuplicateVoterException: rejected by the test", 1},
		{"remove", remove, -1, removed, "", 1},
		{"remove fails", remove, 81, "", "org.apache.kafka.common.errors.DuplicateVoterException: rejected by the test", 1},
		{"unregister", unregister, -1, removed + "Unregistered KRaft controller 2\n", "", 2},
		{"remove fails before unregister", unregister, 81, "", "org.apache.kafka.common.errors.DuplicateVoterException: rejected by the test", 1},
		{"unregister fails", unregister, 94, removed, "Failed to unregister controller 2" + advice, 2},
	} {
		var out bytes.Buffer
		l := &fakeLeader{errorCodes: map[int16]int16{c.refuse: kerr.DuplicateVoter.Code}}
		errs := ""
		if err := c.do(&cli.Env{Out: &out}, l); err != nil {
			errs = java.Throwable(err, "")
		}
		if out.String() != c.out || errs != c.errs || len(l.requests) != c.asked {
			t.Errorf("%s: %q, %q, %d requests", c.name, &out, errs, len(l.requests))
		}
	}
	l := &fakeLeader{}
	if err := add(&cli.Env{Out: &bytes.Buffer{}}, l); err != nil {
		t.Fatal(err)
	}
	want := &kmsg.AddRaftVoterRequest{
		TimeoutMillis: 30_000, VoterID: 2, VoterDirectoryID: v.directoryID, Listeners: v.endpoints, AckWhenCommitted: true,
	}
	if diff := cmp.Diff(want, l.requests[0], cmp.AllowUnexported(kmsg.Tags{})); diff != "" {
		t.Error(diff)
	}
}

func TestRemoveVoter_AdvisesUnregisteringOnlyIfNoVoterCanBeRemoved(t *testing.T) {
	for cause, want := range map[*kerr.Error]bool{
		kerr.VoterNotFound: true, kerr.UnsupportedVersion: true,
		kerr.RequestTimedOut: false, kerr.ClusterAuthorizationFailed: false,
	} {
		leader := &fakeLeader{errorCodes: map[int16]int16{kmsg.RemoveRaftVoter.Int16(): cause.Code}}
		err := removeVoter(t.Context(), &cli.Env{Out: io.Discard}, leader, &voter{id: 2}, true)
		if err == nil || strings.Contains(err.Error(), "unregister-controller --id 2") != want {
			t.Errorf("%s: removeVoter() = %v; want an error, which advises unregister-controller: %t",
				cause.Message, err, want)
		}
	}
}

func TestCheckRemoval(t *testing.T) {
	q := new(quorumView)
	q.LeaderID, q.CurrentVoters = 1, []quorumReplica{
		{ReplicaID: 1, LastFetchTimestamp: 60_000},
		{ReplicaID: 2, LastFetchTimestamp: 59_500},
		{ReplicaID: 3, LastFetchTimestamp: -1},
	}
	for id, refused := range map[int32]bool{1: true, 2: true, 3: false, 4: false} {
		if err := q.checkMajorityWithout(&voter{id: id}); (err != nil) != refused {
			t.Errorf("removing %d: %v", id, err)
		}
	}
}
