package node

import (
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestControllerListener_ChangesLogLevels(t *testing.T) {
	n, _ := started(t, embedded(t, t.TempDir()))
	defer stop(t, n)
	conn, err := dialRPC(t.Context(), n.Addr("CONTROLLER").String(), "test")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.conn.Close()
	type resource = kmsg.IncrementalAlterConfigsRequestResource
	set := func(kind kmsg.ConfigResourceType, name, key, value string) resource {
		return resource{
			ResourceType: kind, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}
	}
	want := map[string]kerr.Code{"1": kerr.None, "2": kerr.InvalidRequest, "": kerr.None}
	for _, resources := range [][]resource{
		{set(kmsg.ConfigResourceTypeBrokerLogger, "1", "org.apache.kafka.raft", "ERROR")},
		{
			set(kmsg.ConfigResourceTypeBrokerLogger, "2", "raft", "WARN"),
			set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "5000"),
		},
	} {
		got := <-sent(conn, &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: resources})
		if got.err != nil {
			t.Fatal(got.err)
		}
		for _, answer := range got.resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			if code := kerr.Code(answer.ErrorCode); code == want[answer.ResourceName] {
				delete(want, answer.ResourceName)
			}
		}
	}
	if level := n.logs.Levels()["raft"]; len(want) > 0 || level != slog.LevelError {
		t.Errorf("level %v; answers that are missing or differ: %v", level, want)
	}
}
