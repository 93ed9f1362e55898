package node

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestDeleteTopics_DisabledIsACodeThatTheVersionKnows(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), "delete.topic.enable=false")
	defer r.end()
	for version, want := range map[int16]kerr.Code{2: kerr.InvalidRequest, 3: kerr.TopicDeletionDisabled} {
		req := &kmsg.DeleteTopicsRequest{Version: version, TopicNames: []string{"t"}, TimeoutMillis: 30_000}
		resp, err := ask[*kmsg.DeleteTopicsResponse](r, req)
		if err != nil || kerr.Code(resp.Topics[0].ErrorCode) != want {
			t.Errorf("version %d: %+v, %v; want %v", version, resp, err, want)
		}
	}
}
