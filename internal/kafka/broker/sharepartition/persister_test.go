package sharepartition

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
)

// One RPC carries one kind of request for one group, and no request overtakes another about its partition.
func TestStateRequestsAreBatchedInOrder(t *testing.T) {
	var events []string
	var queue []stateRequest
	for _, name := range []string{"write g 0", "read g 1", "write g 1", "write h 0", "write g 2", "write g 0"} {
		words := strings.Fields(name)
		key := share.Key{Group: words[1], Partition: int32(words[2][0] - '0')}
		in := share.Input(&share.Write{Key: key})
		if words[0] == "read" {
			in = &share.Read{Key: key}
		}
		queue = append(queue, stateRequest{key, in, func(a *share.Answer) {
			events = append(events, name)
			if a.Code != kerr.CoordinatorNotAvailable {
				t.Errorf("%s was not answered, yet has the code %v", name, a.Code)
			}
		}})
	}
	for len(queue) > 0 {
		queue = sendStateRequests(func(req kmsg.Request) (kmsg.Response, error) {
			events = append(events, "|")
			return req.ResponseKind(), nil
		}, queue)
	}
	const want = "| write g 0 write g 2 | read g 1 | write g 1 write g 0 | write h 0"
	if got := strings.Join(events, " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
