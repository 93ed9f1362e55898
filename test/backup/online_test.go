//go:build processes

package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/seaweedfs"
	"github.com/kalda/kalda/test/suite"
)

func TestOnlineFolder(t *testing.T) {
	e := suite.New(t)
	backUpAndRestore(t, e, "file://"+filepath.Join(e.Work, "backups"))
}

func TestOnlineS3(t *testing.T) {
	e := suite.New(t)
	backUpAndRestore(t, e, "s3://"+seaweedfs.Bucket+"/backups", "AWS_ENDPOINT_URL_S3=http://"+seaweedfs.Start(e),
		"AWS_ACCESS_KEY_ID="+seaweedfs.KeyID, "AWS_SECRET_ACCESS_KEY="+seaweedfs.Secret, "AWS_SESSION_TOKEN=")
}

// backUpAndRestore backs up three loaded brokers, destroys them, and restores onto two.
func backUpAndRestore(t *testing.T, e *suite.Env, url string, env ...string) {
	kalda := func(want string, args ...string) {
		t.Helper()
		out, err := e.Output(e.Work, env, append([]string{e.Kalda}, args...)...)
		t.Logf("kalda %s\n%s", strings.Join(args, " "), out)
		if err != nil || !strings.Contains(out, want) {
			t.Fatalf("%v; want %q", err, want)
		}
	}
	killOnce := func(name string, hasBegun func() error, args ...string) {
		p := e.NewProcess(name)
		suite.Must(t, p.Spawn(env, slices.Concat([]string{e.Kalda}, args, []string{"--throttle=100"})...))
		suite.Must(t, p.Await(hasBegun), p.Kill())
	}
	old := startSite(t, cluster.New(e, launch.Kalda), "")
	suite.Must(t, old.Await(func() error { return old.Nodes[0].WithClient(createTopics) }))
	suite.Must(t, old.Await(func() error { return old.askRegistry("/subjects/s/versions", `{"schema":"\"long\""}`, `"id":1`) }))
	old.load = startLoad(t, old.Nodes)
	old.awaitTransactions(t, 30)

	// Retention in the topic "expiring" is faster than any backup.
	backup := []string{"backup", "--bootstrap-server", old.Nodes[0].Address(), "--to", url, "--start-over", expiring}
	killOnce("backup", func() error { return e.Run(e.Work, env, e.Kalda, "backup", "list", "--from", url) }, backup...)
	kalda("4 topics", backup...)
	consumed := map[int32][]int64{}
	old.consume(t, consumed, 25)
	old.awaitTransactions(t, 30)
	required := old.load.completed()
	kalda("1 group", backup...)
	kalda("Removed 1 backup", "backup", "prune", "--from", url, "--older-than", "0s")
	kalda("1 backup intact", "backup", "verify", "--from", url)
	old.load.stop()
	suite.Must(t, launch.Each(old.Nodes, func(n *launch.Kafka) error { return errors.Join(n.Kill(), os.RemoveAll(n.Data)) }))

	smaller := cluster.NewAt(e, "new", launch.Kalda, "127.0.1")
	smaller.Nodes = smaller.Nodes[:2]
	for _, n := range smaller.Nodes {
		n.ClusterID = "b3RoZXItY2x1c3Rlci1pZA"
	}
	restored := startSite(t, smaller, "offsets.topic.replication.factor=2\n")
	restored.load = old.load
	restore := []string{"restore", "--from", url, "--bootstrap-server", restored.Nodes[0].Address()}
	killOnce("restore", func() error { return restored.Nodes[0].WithClient(hasRecords) }, restore...)
	kalda("Restored 4 topics, 1 group", restore...)
	kalda("1 topic already held", append(restore, "--topics", "complete")...)
	suite.Must(t, restored.verify(required))
	suite.Must(t, restored.Await(func() error { return restored.askRegistry("/schemas/ids/1", "", "long") }))
	restored.checkGroupResumes(t, consumed)
	suite.Must(t, restored.Await(func() error { return restored.Nodes[0].WithClient(writeToEachTopic) }))
}

// onlineSite is a cluster whose nodes run the schema registry.
type onlineSite struct {
	site
	registryPort int
}

func startSite(t *testing.T, c *cluster.Cluster, more string) *onlineSite {
	s := &onlineSite{site{Cluster: c}, c.Env.Port()}
	suite.Must(t, launch.Each(c.Nodes, func(n *launch.Kafka) error {
		registry := fmt.Sprintf("kalda.schema.registry.listener=%s:%d\n", n.Host, s.registryPort)
		return errors.Join(cluster.ConfigureKRaft(n, c.StaticQuorum()+settings+registry+more), n.Format(), n.Launch())
	}))
	suite.Must(t, s.Await(func() error { return s.askRegistry("/subjects", "", "[]") }))
	return s
}

func (s *onlineSite) askRegistry(path, body, want string) error {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	url := fmt.Sprintf("http://%s:%d%s", s.Nodes[0].Host, s.registryPort, path)
	req, _ := http.NewRequestWithContext(s.Env.Ctx, method, url, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); !strings.Contains(string(text), want) {
		return fmt.Errorf("%s: %s", path, text)
	}
	return nil
}

func (s *onlineSite) awaitTransactions(t *testing.T, more int) {
	goal := s.load.completed() + more
	suite.Must(t, s.Await(func() error {
		if n := s.load.completed(); n < goal {
			return fmt.Errorf("%d of %d transactions", n, goal)
		}
		return nil
	}))
}

func hasRecords(ctx context.Context, client *kgo.Client) error {
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, "complete")
	if ends["complete"][0].Offset <= 0 {
		return errors.Join(err, errors.New("no records yet"))
	}
	return nil
}

// consume adds the offsets of the group's next records to consumed, and commits them.
func (s *onlineSite) consume(t *testing.T, consumed map[int32][]int64, count int) {
	client, err := s.Nodes[0].NewClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("complete"),
		kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	suite.Must(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), launch.WaitLimit)
	defer cancel()
	for count > 0 {
		fetches := client.PollRecords(ctx, count)
		suite.Must(t, fetches.Err(), client.CommitRecords(ctx, fetches.Records()...))
		fetches.EachRecord(func(r *kgo.Record) { consumed[r.Partition] = append(consumed[r.Partition], r.Offset) })
		count -= fetches.NumRecords()
	}
}

// checkGroupResumes checks that the group reads each record once, counting what it read from the old cluster.
func (s *onlineSite) checkGroupResumes(t *testing.T, consumed map[int32][]int64) {
	served, _, err := s.readCommitted()
	suite.Must(t, err)
	want, left := map[int32][]int64{}, 0
	for i := range int32(cluster.Size) {
		for _, r := range served[partition{"complete", i}] {
			want[i] = append(want[i], r.Offset)
		}
		left += len(want[i]) - len(consumed[i])
	}
	s.consume(t, consumed, left)
	if left == 0 || !maps.EqualFunc(consumed, want, slices.Equal) {
		t.Fatalf("the group has read %v of %v", consumed, want)
	}
}
