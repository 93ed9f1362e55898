//go:build long

package registry_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

const listener = "kalda.schema.registry.listener=:8081"

// rig is a cluster on the virtual clock, with an HTTP client.
type rig struct {
	*clustertest.Cluster
	t      *testing.T
	client *http.Client
	header http.Header
}

func run(t *testing.T, config clustertest.Config, test func(rig)) {
	factor := fmt.Sprint("offsets.topic.replication.factor=", min(config.Combined+config.Brokers, 3))
	config.Properties = append([]string{listener, factor, "log.cleaner.backoff.ms=500"}, config.Properties...)
	clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
		host := c.Net.Host(clustertest.ClientHost)
		transport := &http.Transport{
			DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				return host.Dial(ctx, addr)
			},
		}
		test(rig{c, t, &http.Client{Transport: transport, Timeout: 30 * time.Second}, http.Header{}})
	})
}

func (r rig) with(name, value string) rig {
	r.header = r.header.Clone()
	r.header.Set(name, value)
	return r
}

// call sends "METHOD PATH [BODY]" to a node. It returns "STATUS BODY", with the status 0 if there is no answer.
func (r rig) call(node int32, line string) string {
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	req, _ := http.NewRequest(method, "http://"+r.Node(node).Host+":8081"+path, strings.NewReader(body))
	req.Header = r.header
	resp, err := r.client.Do(req)
	if err != nil {
		return fmt.Sprint("0 ", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Sprint("0 ", err)
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, answer)
}

// want checks the beginning of an answer. In the pattern, * matches any text.
func (r rig) want(node int32, line, pattern string) {
	r.t.Helper()
	got := r.call(node, line)
	if !regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")).MatchString(got) {
		r.t.Errorf("node %d: %.300s\n got %.600s\nwant %s", node, line, got, pattern)
	}
}

func (r rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// fixed returns the text of an Avro schema, as a JSON string.
func fixed(name string) string {
	return strconv.Quote(`{"type":"fixed","name":"` + name + `","size":1}`)
}

func register(subject, name string) string {
	return "POST /subjects/" + subject + `/versions {"schema":` + fixed(name) + "}"
}

func (r rig) configureTopic(configs ...string) {
	r.t.Helper()
	var changes []kadm.AlterConfig
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	results, err := r.Admin().AlterTopicConfigs(r.t.Context(), changes, "_schemas")
	r.must(err)
	r.must(results[0].Err)
	time.Sleep(time.Second)
}

func (r rig) compactEagerly() {
	r.configureTopic("segment.ms=1000", "delete.retention.ms=1000", "min.cleanable.dirty.ratio=0")
}

// produce writes a record as another registry would.
func (r rig) produce(key, value string) {
	r.t.Helper()
	producer := r.Client(kgo.DisableIdempotentWrite())
	defer producer.Close()
	record := &kgo.Record{Topic: "_schemas", Key: []byte(key), Value: []byte(value)}
	r.must(producer.ProduceSync(r.t.Context(), record).FirstErr())
}

// awaitCompacted waits until the leader's log no longer holds a text.
func (r rig) awaitCompacted(text string) {
	r.t.Helper()
	leader := r.Leader("_schemas", 0)
	for range 60 {
		r.want(leader.ID, `PUT /mode {"mode":"READWRITE"}`, "200")
		time.Sleep(time.Second)
		if log, err := leader.Segments("_schemas", 0); err == nil && !strings.Contains(string(log), text) {
			return
		}
	}
	r.t.Fatalf("compaction has not removed %s", text)
}
